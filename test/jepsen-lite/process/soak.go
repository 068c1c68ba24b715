//go:build linux

package process

import (
	"context"
	"fmt"
	"path/filepath"
	"time"
)

const (
	// restartEvery is how often the nodes are restarted in a soak, at first at its beginning. A
	// process must live long to show that it grows slowly.
	restartEvery = 20 * time.Minute
	// leastApart and mostApart bound the pause between two turns.
	leastApart = 5 * time.Second
	mostApart  = 30 * time.Second
	// turnsIn is how many pauses a soak has at least, if they may be short enough.
	turnsIn = 60
	// spreads is the time for all processes to reload their certificates (docs/operations/tls.md).
	spreads = 10 * time.Second
)

// turn is what an operator does to a cluster that serves. Nobody of the fleet may notice.
type turn struct {
	name string
	do   func(*stage) (target string, err error)
}

var turns = []turn{
	{"renew-certificates", func(s *stage) (string, error) {
		return "all certificates", s.certs.renew()
	}},
	{"change-budget", (*stage).changeOne},
	{"edit-key", (*stage).editTenant},
	{"rotate-virtual-key", (*stage).rotateVirtualKey},
	{"change-ca", func(s *stage) (string, error) {
		return "all certificates", s.certs.changeAuthority(func() error {
			pause(s.ctx, spreads)
			return s.ctx.Err()
		})
	}},
	{"back-up", func(s *stage) (string, error) {
		file := filepath.Join(s.logs(), fmt.Sprintf("backup-%d.json", len(s.out.result.Faults)))
		return file, s.command("backup", file)
	}},
	{"replace-member", (*stage).replaceNewest},
	{"look", func(s *stage) (string, error) {
		_, err := s.leased("top")
		return "leased top", err
	}},
}

// restart is the turn that ends a life of all nodes.
var restart = turn{"restart-rolling", func(s *stage) (string, error) {
	var target string
	var a *active
	// The restart does not begin while a node's status is late, as when the browser has just started.
	err := s.await(s.ctx, s.o.elect(), "the restart to begin", func() (bool, string) {
		target, a = s.restartRolling(0)
		return a != nil, "the cluster is not whole"
	})
	if err == nil && a.outcome != "" {
		err = fmt.Errorf("process: the restart %s", a.outcome)
	}
	return target, err
}}

// betweenTurns is how long a soak pauses between two turns.
func (s *stage) betweenTurns() time.Duration {
	return min(max(s.o.Duration/turnsIn, leastApart), mostApart)
}

// soak takes turns until the campaign's time is over, each at a cluster that is whole.
func (s *stage) soak(ctx context.Context) {
	begin := time.Now()
	s.openPage()
	for n, due := 0, begin; time.Since(begin) < s.o.Duration && ctx.Err() == nil; {
		if time.Now().After(due) {
			s.take(restart)
			due = due.Add(restartEvery)
		} else {
			s.take(turns[n%len(turns)])
			n++
		}
		s.bury()
		if err := s.await(ctx, s.o.elect(), "the cluster to be whole", s.wholeVoters); err != nil {
			s.fail(judgeLiveness, "%v", err)
		}
		s.lookAtPage()
		s.progress()
		pause(ctx, s.betweenTurns())
	}
	s.closePage()
	s.demand(ctx)
}

// take takes one turn.
func (s *stage) take(t turn) {
	at := now()
	target, err := t.do(s)
	entry := s.out.fault(t.name, target, at)
	s.out.over(entry, "")
	if err != nil {
		s.fail(judgeLiveness, "%s: %v", t.name, err)
	}
	s.say("%s: %s, %.1f s", t.name, target, time.Duration(now()-at).Seconds())
}

// changeOne raises one of the budgets, or brings it back to what it was.
func (s *stage) changeOne() (string, error) {
	w := soakWorkloads[s.rng.IntN(len(soakWorkloads))]
	amount := w.Amount + s.rng.Int64N(2)*w.Amount/2
	return fmt.Sprintf("%s: %d", w.Name, amount), s.putBudget(s.ctx, w, amount)
}

// replaceNewest has a new server at another address take the place of the newest one, so that the
// others live on and see many come and go.
func (s *stage) replaceNewest() (string, error) {
	old := s.nodes[len(s.nodes)-1]
	if err := s.join(); err != nil {
		return old.id, err
	}
	if err := s.remove(old); err != nil {
		return old.id, err
	}
	s.retire(old)
	return old.id + " by " + s.nodes[len(s.nodes)-1].id, nil
}
