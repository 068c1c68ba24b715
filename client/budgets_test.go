package client

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/client/internal/fake"
	"github.com/leased-io/leased/transport/leasedv1"
)

func TestBudgetsArePutReadAndDeleted(t *testing.T) {
	bubble(t, 3, func(t *testing.T, f *fake.Cluster, c *Client) {
		ctx := within(t, time.Minute)
		llm := budget.Budget{Name: "llm", Limits: []budget.Limit{
			perMinute("requests", 10), perMinute("tokens", 1000),
		}}
		for _, want := range []admin.PutResult{
			{Revision: 1, Created: true, Changed: true}, {Revision: 1},
		} {
			got, err := c.Admin().PutBudget(ctx, llm)
			if err != nil || got != want {
				t.Fatalf("put: got %+v, %v; want %+v", got, err, want)
			}
		}
		l := open(t, c, "llm")
		want(t, l.AllowCost(Cost{"requests": 1, "tokens": 1}), Allowed)
		got, err := c.Admin().GetBudget(ctx, "llm", "")
		if err != nil {
			t.Fatal(err)
		}
		if got.Budget.Name != "llm" || !slices.Equal(got.Budget.Limits, llm.Limits) {
			t.Errorf("got %+v, want %+v", got.Budget, llm)
		}
		if u := got.Limits[1]; u.Limit != llm.Limits[1] || u.Used < 1 || u.EndsIn > time.Minute {
			t.Errorf("got usage %+v", u)
		}
		all, err := c.Admin().Budgets(ctx)
		if err != nil || len(all) != 1 || all[0].Revision != 1 {
			t.Errorf("list: got %+v, %v", all, err)
		}
		if err := c.Admin().DeleteBudget(ctx, "llm"); err != nil {
			t.Fatal(err)
		}
		wantErr(t, c.Admin().DeleteBudget(ctx, "llm"), ErrUnknownBudget)
		_, err = c.Admin().GetBudget(ctx, "llm", "")
		wantErr(t, err, ErrUnknownBudget)
		_, err = c.Admin().PutBudget(ctx, budget.Budget{Name: "none"})
		wantErr(t, err, ErrInvalid)
	})
}

func TestDeleteWithUnknownOutcomeIsDone(t *testing.T) {
	bubble(t, 3, func(t *testing.T, f *fake.Cluster, c *Client) {
		f.Put("llm", perMinute("requests", 10))
		var lost atomic.Bool
		f.Intercept(func(_ context.Context, _ any, decide func() (any, error)) (any, error) {
			resp, err := decide()
			if !lost.Swap(true) {
				return nil, fake.Lost()
			}
			return resp, err
		})
		if err := c.Admin().DeleteBudget(within(t, time.Minute), "llm"); err != nil {
			t.Errorf("got %v, want none: the first attempt did it", err)
		}
	})
}

func TestAdminEndsWithItsContext(t *testing.T) {
	bubble(t, 3, func(t *testing.T, f *fake.Cluster, c *Client) {
		f.Lead("")
		start := time.Now()
		_, err := c.Admin().PutBudget(within(t, 7*time.Second), budgetOf(10))
		wantErr(t, err, ErrUnavailable, context.DeadlineExceeded)
		if took := time.Since(start); took > 7*time.Second {
			t.Errorf("took %s, want 7s", took)
		}
	})
}

func budgetOf(amount budget.Credits) budget.Budget {
	return budget.Budget{Name: "llm", Limits: []budget.Limit{perMinute("requests", amount)}}
}

// wantConflict wants a refusal that tells the revision in force.
func wantConflict(t *testing.T, err error, revision uint64, unknown bool) {
	t.Helper()
	conflict, ok := errors.AsType[*admin.ConflictError](err)
	if !ok || !errors.Is(err, ErrConflict) || conflict.Revision != revision ||
		conflict.Unknown != unknown || errors.Is(err, ErrUnavailable) != unknown {
		t.Errorf("got %v, want a conflict with revision %d, unknown %t", err, revision, unknown)
	}
}

func TestChangesOnCondition(t *testing.T) {
	bubble(t, 3, func(t *testing.T, _ *fake.Cluster, c *Client) {
		ctx := within(t, time.Minute)
		_, err := c.Admin().PutBudget(ctx, budgetOf(10), admin.IfRevision(3))
		wantConflict(t, err, 0, false)
		if _, err := c.Admin().PutBudget(ctx, budgetOf(10), admin.IfAbsent()); err != nil {
			t.Fatal(err)
		}
		_, err = c.Admin().PutBudget(ctx, budgetOf(20), admin.IfAbsent())
		wantConflict(t, err, 1, false)
		got, err := c.Admin().PutBudget(ctx, budgetOf(20), admin.IfRevision(1))
		if err != nil || got.Revision != 2 {
			t.Errorf("got %+v %v", got, err)
		}
		set := admin.LimitSetting{Metric: "requests", Amount: 5}
		_, err = c.Admin().SetLimit(ctx, "llm", set, admin.IfRevision(1))
		wantConflict(t, err, 2, false)
		got, err = c.Admin().SetLimit(ctx, "llm", set, admin.IfRevision(2))
		if err != nil || got != (admin.PutResult{Revision: 3, Changed: true, Complies: time.Minute}) {
			t.Errorf("got %+v %v", got, err)
		}
		_, err = c.Admin().SetLimit(ctx, "none", set)
		wantErr(t, err, ErrUnknownBudget)
		wantConflict(t, c.Admin().DeleteBudget(ctx, "llm", admin.IfRevision(2)), 3, false)
		if err := c.Admin().DeleteBudget(ctx, "llm", admin.IfRevision(3)); err != nil {
			t.Error(err)
		}
	})
}

// interceptPuts passes the response to each PutBudget through edit. The first one has nth 1.
func interceptPuts(f *fake.Cluster, edit func(nth int64, resp any, err error) (any, error)) {
	var puts atomic.Int64
	f.Intercept(func(_ context.Context, req any, decide func() (any, error)) (any, error) {
		if _, is := req.(*leasedv1.PutBudgetRequest); !is {
			return decide()
		}
		nth := puts.Add(1)
		resp, err := decide()
		return edit(nth, resp, err)
	})
}

// TestAnUnknownOutcomeIsNoConflict: a put whose answer was lost finds its own work; if somebody
// else has changed that, nobody can tell.
func TestAnUnknownOutcomeIsNoConflict(t *testing.T) {
	bubble(t, 3, func(t *testing.T, f *fake.Cluster, c *Client) {
		f.Put("llm", perMinute("requests", 10))
		somebody := false
		interceptPuts(f, func(nth int64, resp any, err error) (any, error) {
			if nth%2 == 0 {
				return resp, err
			}
			if somebody {
				f.Put("llm", perMinute("requests", 77))
			}
			return nil, fake.Lost()
		})
		got, err := c.Admin().PutBudget(within(t, time.Minute), budgetOf(20), admin.IfRevision(1))
		if err != nil || got.Revision != 2 || got.Changed {
			t.Errorf("got %+v %v, want its own work", got, err)
		}
		somebody = true
		_, err = c.Admin().PutBudget(within(t, time.Minute), budgetOf(30), admin.IfRevision(2))
		wantConflict(t, err, 4, true)
	})
}

// TestPatchesAreNotLost: what somebody else changes between the reading and the writing of a patch
// stays, and a patch that never comes through says so.
func TestPatchesAreNotLost(t *testing.T) {
	bubble(t, 3, func(t *testing.T, f *fake.Cluster, c *Client) {
		f.Put("llm", perMinute("requests", 10))
		ctx := within(t, time.Hour)
		more := func(b *budget.Budget) error {
			b.Limits[0].Amount++
			return nil
		}
		tried := 0
		got, err := c.Admin().PatchBudget(ctx, "llm", func(b *budget.Budget) error {
			if tried++; tried <= 3 {
				f.Put("llm", perMinute("requests", budget.Credits(100*tried)))
			}
			return more(b)
		})
		if err != nil || !got.Changed || tried != 4 {
			t.Errorf("got %+v %v after %d tries", got, err, tried)
		}
		st, err := c.Admin().GetBudget(ctx, "llm", "")
		if err != nil || st.Budget.Limits[0].Amount != 301 {
			t.Errorf("got %+v %v, want 301", st, err)
		}
		tried = 0
		_, err = c.Admin().PatchBudget(ctx, "llm", func(b *budget.Budget) error {
			tried++
			f.Put("llm", perMinute("requests", budget.Credits(1000*tried)))
			return more(b)
		})
		if wantErr(t, err, ErrConflict); tried != 16 {
			t.Errorf("tried %d times, want 16", tried)
		}
		sorry := errors.New("sorry")
		_, err = c.Admin().PatchBudget(ctx, "llm", func(*budget.Budget) error { return sorry })
		wantErr(t, err, sorry)
		_, err = c.Admin().PatchBudget(ctx, "none", more)
		wantErr(t, err, ErrUnknownBudget)
	})
}

// TestAPatchWithUnknownOutcomeIsMadeOnce: it is not made again of its own result.
func TestAPatchWithUnknownOutcomeIsMadeOnce(t *testing.T) {
	bubble(t, 3, func(t *testing.T, f *fake.Cluster, c *Client) {
		f.Put("llm", perMinute("requests", 10))
		interceptPuts(f, func(nth int64, resp any, err error) (any, error) {
			if nth > 1 {
				return resp, err
			}
			f.Put("llm", perMinute("requests", 77)) // somebody else, after it took effect
			return nil, fake.Lost()
		})
		made := 0
		_, err := c.Admin().PatchBudget(within(t, time.Minute), "llm", func(b *budget.Budget) error {
			made++
			b.Limits[0].Amount++
			return nil
		})
		if wantConflict(t, err, 3, true); made != 1 {
			t.Errorf("made %d times, want once", made)
		}
	})
}
