package transport

import (
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/lease"
)

// TestSessionsOfOthers: a program that asked in the name of a session that was not its own, or
// closed it, once had that done to whoever owned it. Now it is told that there is no such session.
func TestSessionsOfOthers(t *testing.T) {
	node := newFakeNode()
	p := permitted{Coordinator: node, cluster: node}
	owner := Caller{Name: "h", Process: "owner"}
	own := WithCaller(t.Context(), owner)
	other := WithCaller(t.Context(), Caller{Name: "h", Process: "other"})
	var opened fsm.Result
	for _, cmd := range []fsm.Command{
		{PutBudget: &fsm.PutBudget{Budget: budget.Budget{Name: "b", Limits: []budget.Limit{
			{Metric: "requests", Amount: 9, Per: time.Minute}}}}},
		{OpenSession: &fsm.OpenSession{Budget: "b", Client: owner.Number()}},
	} {
		var err error
		if opened, err = p.Propose(own, cmd); err != nil || opened.Code != fsm.CodeDone {
			t.Fatal(opened, err)
		}
	}
	uses := []fsm.Command{
		{Acquire: &lease.Request{Session: opened.Session, Seq: 1, Revision: opened.Revision}},
		{Return: &fsm.Return{Session: opened.Session, Close: true}},
	}
	for _, one := range p.ProposeAll(other, uses) {
		if one.Err != nil || one.Result.Code != fsm.CodeUnknownSession {
			t.Errorf("another program: got %+v, want that it knows no such session", one)
		}
	}
	if r, err := p.Propose(other, uses[1]); err != nil || r.Code != fsm.CodeUnknownSession {
		t.Errorf("another program, alone: got %+v, %v", r, err)
	}
	for _, one := range p.ProposeAll(own, uses) {
		if one.Err != nil || one.Result.Code != fsm.CodeDone {
			t.Errorf("the owner: got %+v", one)
		}
	}
}
