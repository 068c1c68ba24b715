package inline

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
)

const (
	// maxReads bounds the budgets per amount that one request reads. If more of them have the same
	// successor, it reads only the one with its own amount.
	maxReads = 4
	// maxCounts bounds the cached counts. A full cache is emptied.
	maxCounts = 16_384
	// rereadAfter is how long a count is cached.
	rereadAfter = time.Second
)

// Carried is what a key has left behind in the budgets per amount that a shared budget replaces.
type Carried struct {
	// Used is what still counts there, and Reset the time until none of it does.
	Used  budget.Credits
	Reset time.Duration
	// Governed says that an operator has blocked or overridden the key in the budget with the
	// request's amount. Its requests then stay in that budget.
	Governed bool
}

// countCache has the latest reads of accounts in budgets per amount.
type countCache struct {
	mu        sync.Mutex
	byAccount map[account]count
	// err is that of the latest read that timed out, and stands for all reads until retryAt.
	err     error
	retryAt time.Time
}

type account struct{ budget, key string }

type count struct {
	Carried
	readAt time.Time
}

// Replaced returns the names of the budgets per amount that may have counts for a request with the
// given shared budget and amount. Shares must have returned true.
func (d *Directory) Replaced(shared string, amount budget.Credits) (names []string) {
	for _, b := range d.replaced(shared, amount) {
		names = append(names, b.name)
	}
	return names
}

func (d *Directory) replaced(shared string, amount budget.Credits) []replacedBudget {
	all := d.current.Load().replaced[shared]
	if len(all) <= maxReads {
		return all
	}
	if i := slices.IndexFunc(all, func(b replacedBudget) bool { return b.amount == amount }); i >= 0 {
		return all[i : i+1]
	}
	return nil
}

// Carried returns what a valid key carries into a shared budget. It reads the cluster only while
// that budget replaces others that are not idle. Shares must have returned true.
func (d *Directory) Carried(
	ctx context.Context, shared string, amount budget.Credits, key string,
) (sum Carried, err error) {
	for _, b := range d.replaced(shared, amount) {
		c, err := d.count(ctx, account{b.name, key}, b.amount)
		if err != nil {
			return Carried{}, err
		}
		sum.Used, sum.Reset = sum.Used+c.Used, max(sum.Reset, c.Reset)
		sum.Governed = sum.Governed || c.Governed && b.amount == amount
	}
	return sum, nil
}

// Forget drops the cached count of a key in a budget per amount, which was just reset.
func (d *Directory) Forget(name, key string) {
	d.counts.mu.Lock()
	defer d.counts.mu.Unlock()
	delete(d.counts.byAccount, account{name, key})
}

// count returns the count of an account in a budget with an amount. If the cluster does not
// respond, it falls back to an outdated one, which can only be too high.
func (d *Directory) count(ctx context.Context, a account, amount budget.Credits) (Carried, error) {
	c, now := &d.counts, time.Now()
	c.mu.Lock()
	old, found := c.byAccount[a]
	failed, err := now.Before(c.retryAt), c.err
	c.mu.Unlock()
	age := now.Sub(old.readAt)
	isFresh := age < rereadAfter && (old.Used == 0 || age < old.Reset)
	if !isFresh && !failed {
		var read Carried
		if read, err = d.readCount(ctx, a, amount); err == nil {
			c.put(a, count{read, time.Now()})
			return read, nil
		}
	}
	if !found {
		return Carried{}, err
	}
	if old.Reset -= age; old.Reset <= 0 {
		old.Used, old.Reset = 0, 0
	}
	return old.Carried, nil
}

func (d *Directory) readCount(
	ctx context.Context, a account, amount budget.Credits,
) (Carried, error) {
	reading, stop := d.client.UntilOutage(ctx)
	defer stop()
	reading, cancel := context.WithTimeout(reading, callTimeout)
	defer cancel()
	b, err := d.client.Admin().Exact().GetBudget(reading, a.budget, a.key)
	switch {
	case err == nil:
		return carriedFrom(b, amount), nil
	case errors.Is(err, client.ErrUnknownBudget):
		return Carried{}, nil
	case errors.Is(err, client.ErrUnavailable) && ctx.Err() == nil && d.client.Outage() == 0:
		d.counts.mu.Lock()
		defer d.counts.mu.Unlock()
		d.counts.err, d.counts.retryAt = err, time.Now().Add(retryAfter)
	}
	return Carried{}, err
}

func carriedFrom(b admin.BudgetStatus, amount budget.Credits) (c Carried) {
	for _, u := range b.Limits {
		if c.Governed = c.Governed || u.Limit.InForce() != amount; u.Used > c.Used {
			c.Used, c.Reset = u.Used, u.OpensIn
		}
	}
	return c
}

func (c *countCache) put(a account, n count) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.byAccount == nil || len(c.byAccount) >= maxCounts {
		c.byAccount = map[account]count{}
	}
	c.byAccount[a] = n
}
