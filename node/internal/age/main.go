// Command age applies past traffic to the data directories of a stopped cluster, so that a
// benchmark need not wait for weeks. The traffic ends now.
//
//	age -budget users -users 100000 -days 62 -hours 48 -last-hour 720 DIR...
//
// Every user makes one request on each of the days, one in each of the last hours, and the given
// number in the last hour.
package main

import (
	"errors"
	"flag"
	"fmt"
	"log"
	"slices"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/internal/direct"
	"github.com/leased-io/leased/node/internal/raftfsm"
	"github.com/leased-io/leased/node/internal/raftio"
)

// maxBatch is the number of decisions in an entry, unless they would span more than maxSpan.
const maxBatch, maxSpan = 250, fsm.SessionTTL / 2

// phase is a period in which every user makes the same number of evenly spaced requests.
type phase struct {
	length   time.Duration
	requests int
}

// callers are the keys of a budget.
type callers struct {
	budget, keyFormat string
	n                 int
}

func main() {
	name := flag.String("budget", "users", "a keyed budget")
	key := flag.String("key", "user-%d", "the format of a key, given its number")
	users := flag.Int("users", 100_000, "the number of keys")
	days := flag.Int("days", 62, "days with one request of each key")
	hours := flag.Int("hours", 48, "later hours with one request of each key")
	lastHour := flag.Int("last-hour", 720, "requests of each key in the last hour")
	flag.Parse()
	if flag.NArg() == 0 || min(*users, *days, *hours, *lastHour) < 1 {
		log.Fatal("want data directories, and numbers of at least 1")
	}
	if err := age(flag.Args(), callers{*name, *key, *users}, []phase{
		{time.Duration(*days) * 24 * time.Hour, *days}, {time.Duration(*hours) * time.Hour, *hours},
		{time.Hour, *lastHour},
	}); err != nil {
		log.Fatal(err)
	}
}

// age continues the log of the first directory, and replaces the logs of all with one snapshot.
func age(dirs []string, users callers, phases []phase) (err error) {
	r := replica{FSM: fsm.NewFSM(nil)}
	adapter := raftfsm.Adapter{FSM: r.FSM}
	if r.end, err = raftio.ReplayStopped(dirs[0], adapter, hclog.NewNullLogger()); err != nil {
		return err
	}
	start := time.Now()
	for _, p := range phases {
		start = start.Add(-p.length)
	}
	r.View(func(s *fsm.State) {
		r.next = fsm.Entry{Epoch: s.Epoch(), Stamp: s.T(), Wall: budget.CalendarOf(start)}
	})
	for _, p := range phases {
		if err := r.play(users, p); err != nil {
			return err
		}
	}
	for _, dir := range dirs {
		stores, err := raftio.OpenStores(dir, "", hclog.NewNullLogger())
		if err != nil {
			return err
		}
		if err = stores.WriteSnapshot(adapter, r.end); err == nil {
			err = stores.DeleteLog()
		}
		if err := errors.Join(err, stores.Close()); err != nil {
			return err
		}
	}
	return nil
}

// replica is a state machine without Raft.
type replica struct {
	*fsm.FSM
	end  raftio.LogEnd
	next fsm.Entry // without commands
}

func (r *replica) play(users callers, p phase) error {
	open := &fsm.OpenSession{Budget: users.budget, Parent: true}
	opened, err := r.commit(fsm.Command{OpenSession: open})
	if err != nil {
		return err
	}
	batch := direct.Batch{TTL: direct.BucketTTL,
		Sessions: []direct.Session{{ID: opened.Session, Revision: opened.Revision}}}
	cost, total := slices.Repeat([]budget.Credits{1}, len(opened.Limits)), users.n*p.requests
	gap := p.length / time.Duration(total)
	if gap > maxSpan {
		return fmt.Errorf("users: is %d, which is too few to keep a session open", users.n)
	}
	for sent := 0; sent < total && err == nil; {
		batch.Serial, batch.Floor, batch.Items = batch.Serial+1, batch.Serial+1, batch.Items[:0]
		for range min(maxBatch, int(maxSpan/gap), total-sent) {
			key := fmt.Sprintf(users.keyFormat, sent%users.n)
			batch.Items = direct.AppendItem(batch.Items, direct.Part{Key: key, Cost: cost})
			sent, r.next.Stamp = sent+1, r.next.Stamp.Add(gap)
		}
		_, err = r.commit(fsm.Command{Decide: &batch})
	}
	return err
}

func (r *replica) commit(c fsm.Command) (fsm.Result, error) {
	entry := r.next
	entry.Commands, r.next.Wall = []fsm.Command{c}, 0
	data, err := fsm.EncodeEntry(entry)
	if err != nil {
		return fsm.Result{}, err
	}
	r.end.Index++
	applied := r.Apply(r.end.Index, r.end.Term, data)
	if applied.Err != nil {
		return fsm.Result{}, applied.Err
	}
	res := applied.Results[0]
	if res.Code != fsm.CodeDone {
		err = fmt.Errorf("entry %d: %s: %s", r.end.Index, res.Code, res.Detail)
	}
	return res, err
}
