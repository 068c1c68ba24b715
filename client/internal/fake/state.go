package fake

import (
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/transport/leasedv1"
)

// This file reads and changes the state machine directly, without a request to record or intercept.

// PutBudget creates or replaces a budget, and returns its revision. An invalid budget fails the
// test.
func (c *Cluster) PutBudget(b budget.Budget) (revision uint64) {
	c.t.Helper()
	revision, err := c.machine.Put(b)
	if err != nil {
		c.t.Error(err)
	}
	return revision
}

// Put is PutBudget for a budget that has only limits.
func (c *Cluster) Put(name string, limits ...budget.Limit) (revision uint64) {
	c.t.Helper()
	return c.PutBudget(budget.Budget{Name: name, Limits: limits})
}

// PutKeyed is Put for a keyed budget.
func (c *Cluster) PutKeyed(name string, limits ...budget.Limit) {
	c.t.Helper()
	c.PutBudget(budget.Budget{Name: name, Keyed: true, Limits: limits})
}

// SetRules replaces the rules of an existing budget.
func (c *Cluster) SetRules(name string, rules budget.Rules) {
	c.t.Helper()
	var status fsm.BudgetStatus
	c.machine.View(func(s *fsm.State) { status, _ = s.Budget(name, "") })
	status.Budget.Rules = rules
	c.PutBudget(status.Budget)
}

// Delete deletes a budget.
func (c *Cluster) Delete(name string) {
	c.machine.Commit(fsm.Command{DeleteBudget: &fsm.DeleteBudget{Name: name}})
}

// Reset resets the account of a key, as an operator does. A rejection fails the test.
func (c *Cluster) Reset(name, key string) {
	c.t.Helper()
	reset := &fsm.Credit{ID: fmt.Sprint(c.machine.Commands()), Budget: name, Key: key, Reset: true}
	if res := c.machine.Commit(fsm.Command{Credit: reset})[0]; res.Code != fsm.CodeDone {
		c.t.Errorf("reset of %q: got %v: %s", key, res.Code, res.Detail)
	}
}

// Used returns the credits or slots that count against one limit of a key's account.
func (c *Cluster) Used(name, key string, limit int) budget.Credits {
	var limits []fsm.LimitStatus
	c.machine.View(func(s *fsm.State) { limits, _ = s.Use(name, key, c.machine.Now()) })
	return limits[limit].Used
}

// Recorded returns the total of a budget's usage history.
func (c *Cluster) Recorded(name string) (used budget.Credits) {
	var rows []fsm.UsageRow
	c.machine.View(func(s *fsm.State) { rows, _ = s.Usage(fsm.UsageQuery{Budget: name, Sum: true}) })
	for _, row := range rows {
		used += row.Used
	}
	return used
}

// ExpireSessions ends every session. Its leases stay charged.
func (c *Cluster) ExpireSessions() {
	for id := range c.sessionKeys() {
		c.machine.Commit(fsm.Command{Return: &fsm.Return{Session: id, Close: true}})
	}
}

// CloneSessions sends a request with a high sequence number in every session, as a clone of its
// process would. The holder's next request is then stale.
func (c *Cluster) CloneSessions() {
	for id := range c.sessionKeys() {
		c.machine.Commit(fsm.Command{Acquire: &lease.Request{Session: id, Seq: 1 << 32}})
	}
}

// Sessions counts the open sessions.
func (c *Cluster) Sessions() int { return len(c.sessionKeys()) }

// SessionsOf counts the open sessions of a key.
func (c *Cluster) SessionsOf(key string) (n int) {
	for _, k := range c.sessionKeys() {
		if k == key {
			n++
		}
	}
	return n
}

// sessionKeys returns the key of each open session.
func (c *Cluster) sessionKeys() map[lease.SessionID]string {
	keys := make(map[lease.SessionID]string)
	c.machine.View(func(s *fsm.State) {
		for id := range s.Last().Session + 1 {
			if session, open := s.UseOf(id); open {
				keys[id], _ = session.Labels.Get("key")
			}
		}
	})
	return keys
}

// rewrite returns a copy of req to which Grant and NoDeduplication are applied.
func (c *Cluster) rewrite(req *leasedv1.AcquireRequest) *leasedv1.AcquireRequest {
	req = proto.CloneOf(req)
	if c.NoDeduplication {
		req.Seq = c.seq.Add(1)
	}
	if c.Grant == nil {
		return req
	}
	var limits []fsm.LimitStatus
	c.machine.View(func(s *fsm.State) {
		session, _ := s.UseOf(lease.SessionID(req.GetSession()))
		key, _ := session.Labels.Get("key")
		limits, _ = s.Use(session.Budget, key, c.machine.Now())
	})
	for _, ask := range req.GetAsks() {
		need, i := max(1, budget.Credits(ask.GetNeed())), int(ask.GetLimit())
		if i < len(limits) && limits[i].Left >= need {
			ask.Need = int64(max(need, c.Grant(need, limits[i].Left)))
			ask.Want, ask.Due = ask.Need, 0
		}
	}
	return req
}
