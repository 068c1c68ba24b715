//go:build linux

package process

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/leased-io/leased/client"
)

// The faults of guests: servers that are none of the cluster's, though they have a member's name. A
// guest is at a site where clients look for a server, and must count for nothing.
//
// It stays when all else is healed, until another guest comes, or somebody else who is new: a
// server without state, or a client, belongs to the first cluster that it hears of.

const (
	// bait is how many times the cluster's limit a stranger's is.
	bait = 100
	// cloneLife is how long a copy of a data directory runs: long enough to stand for election.
	cloneLife = 2 * time.Second
	// stays is the outcome of a fault whose guest goes on.
	stays = "it stays until somebody else comes"
)

// guest is one that runs.
type guest struct {
	*member
	name     string
	stranger bool // it is a cluster of its own
}

// invite makes a guest with the name of a member, and no data. It returns nil if there is no site.
func (s *stage) invite(like *member) *guest {
	s.dismiss()
	i := slices.IndexFunc(s.sites, s.empty)
	if i < 0 {
		return nil
	}
	s.guests++
	name := fmt.Sprintf("guest-%d", s.guests)
	g := &guest{name: name, member: &member{id: like.id, real: true}}
	g.script = NodeScript{
		ID: like.id, DataDir: filepath.Join(s.o.Scratch, name), LogStore: like.script.LogStore,
		TraceDir: filepath.Join(s.traces(), name), Run: name,
	}
	g.settle(s.sites[i], s.sites)
	return g
}

// enter starts a guest.
func (s *stage) enter(g *guest) error {
	argv, err := g.argv(s.o)
	if err = errors.Join(err, os.MkdirAll(g.script.TraceDir, 0o755)); err != nil {
		return err
	}
	s.guest = g
	g.life++
	g.proc, err = startProc(g.host, s.logs(), fmt.Sprintf("%s-%d", g.name, g.life), argv)
	return err
}

// dismiss ends the guest, if there is one. Nobody may have used a stranger's grants.
func (s *stage) dismiss() {
	g := s.guest
	if g == nil {
		return
	}
	s.guest = nil
	if g.proc.died() {
		s.fail(judgeProcesses, "%s, named %s, ended by itself: %v", g.name, g.id, g.proc.err)
	}
	g.proc.kill()
	if err := g.erase(); err != nil {
		s.fail(judgeHarness, "%v", err)
	}
	if !g.stranger {
		return
	}
	found, err := readRecords(g.script.TraceDir)
	if err != nil {
		s.fail(judgeHarness, "the trace of %s: %v", g.name, err)
	} else if len(found.grants) > 0 {
		s.fail(judgeGuests, "%s, which is another cluster, granted credits in %d log entries",
			g.name, len(found.grants))
	}
}

// stranger has a cluster of one server take the address of a member, which comes back at another
// one. It has the member's name, and a budget of the same name with a larger limit, and calls the
// members.
func (s *stage) stranger(d time.Duration) (string, *active) {
	m := s.someNode()
	if !s.mayHurt(m) {
		return "", nil
	}
	g := s.invite(m)
	if g == nil || !m.voter && s.listsMemberAt(g.site) { // see vacant
		return "", nil
	}
	if err := s.estrange(g); err != nil {
		s.fail(judgeHarness, "a stranger: %v", err)
		return "", nil
	}
	target, a := s.killNode(m, d)
	free := g.site
	g.settle(m.site, s.sites)
	s.move(m, free)
	if err := s.enter(g); err != nil {
		s.fail(judgeHarness, "a stranger: %v", err)
	}
	return target, a
}

// estrange has a guest found a cluster of its own, with a budget that the fleet would like better.
// It has ended then.
func (s *stage) estrange(g *guest) error {
	g.stranger = true
	join := g.script.Join
	g.script.Join, g.script.Expect = nil, 1
	if err := s.enter(g); err != nil {
		return err
	}
	c, err := client.New([]string{g.api()})
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(s.ctx, foundBound)
	defer cancel()
	_, err = c.Admin().PutBudget(ctx, s.w.Budget(bait*s.w.Amount))
	g.script.Join, g.script.Expect = join, 0
	return errors.Join(err, c.Close(ctx), g.proc.end(stopBound))
}

// copyConfiguration starts a server as a member was, on an empty directory, while the member runs.
// Nobody joins meanwhile: of two newcomers with one name, the first is the member.
func (s *stage) copyConfiguration(time.Duration) (string, *active) {
	m := s.someNode()
	if m == nil || !s.changeable() {
		return "", nil
	}
	g := s.invite(m)
	if g == nil {
		return "", nil
	}
	g.script.Expect = s.o.Nodes
	if err := s.enter(g); err != nil {
		s.fail(judgeHarness, "a copied configuration: %v", err)
	}
	return m.id, &active{over: true, outcome: stays}
}

// cloneDirectory starts a server on a copy of a member's data, while the member runs. It is over
// when it returns: if the member could not be asked meanwhile, the copy would rightly take its
// place.
func (s *stage) cloneDirectory(time.Duration) (string, *active) {
	m := s.someNode()
	if !s.calm() || !s.mayHurt(m) {
		return "", nil
	}
	g := s.invite(m)
	if g == nil {
		return "", nil
	}
	m.proc.signal(syscall.SIGSTOP) // its files are as after a crash
	err := os.CopyFS(g.script.DataDir, os.DirFS(m.script.DataDir))
	m.proc.signal(syscall.SIGCONT)
	if err == nil {
		err = s.enter(g)
	}
	if err != nil {
		s.fail(judgeHarness, "a copy of a data directory: %v", err)
	}
	pause(s.ctx, cloneLife)
	s.dismiss()
	return m.id, &active{over: true}
}

// calm reports whether nothing is broken.
func (s *stage) calm() bool {
	ok, _ := s.whole()
	return ok && len(s.active) == 0
}
