package keylookup

import (
	"context"
	"errors"
	"slices"

	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/core/budget"
)

const (
	// maxReads bounds the optional reads of one command. A new key takes about 20.
	maxReads = 1000
	// maxListed bounds the keys that are read for one prefix.
	maxListed = 5000
)

// evidence reads what the cluster knows about keys.
type evidence struct {
	client   *admin.Client
	progress func()
	budgets  map[string]budget.Budget
	listed   map[[2]string][]string // by budget and prefix
	reads    int
}

func (e *evidence) budget(ctx context.Context, name string) (budget.Budget, error) {
	if b, ok := e.budgets[name]; ok {
		return b, nil
	}
	status, err := e.client.GetBudget(ctx, name, "")
	if err == nil {
		e.budgets[name] = status.Budget
	}
	return status.Budget, err
}

// try makes an optional read. Each denied read is logged by the node, so the first is the last.
func (e *evidence) try(read func() error) {
	if e.reads++; e.reads > maxReads {
		return
	}
	switch err := read(); {
	case err == nil:
		e.progress()
	case errors.Is(err, admin.ErrInvalid), errors.Is(err, admin.ErrUnknownBudget): // only this read
	default:
		e.reads = maxReads
	}
}

// isUsed reports whether a key has usage, in a current window or in the history.
func (e *evidence) isUsed(ctx context.Context, name, key string) (used bool) {
	e.try(func() error {
		status, err := e.client.GetBudget(ctx, name, key)
		used = slices.ContainsFunc(status.Limits, func(u admin.LimitUsage) bool { return u.Used > 0 })
		if used || err != nil {
			return err
		}
		e.reads++
		page, err := e.client.Usage(ctx, name, admin.UsageQuery{KeyFilter: admin.KeyFilter{Key: key}})
		used = len(page.Rows) > 0
		return err
	})
	return used
}

// used returns those of the keys that have usage.
func (e *evidence) used(ctx context.Context, b budget.Budget, keys []string) []string {
	return slices.DeleteFunc(slices.Clone(keys),
		func(key string) bool { return !fits(b, key) || !e.isUsed(ctx, b.Name, key) })
}

func (e *evidence) hasSettings(ctx context.Context, name, key string) (has bool) {
	e.try(func() error {
		settings, err := e.client.GetKey(ctx, name, key)
		has = err == nil && !settings.Empty()
		return err
	})
	return has
}

func (e *evidence) isKnown(ctx context.Context, name, key string) bool {
	return e.hasSettings(ctx, name, key) || e.isUsed(ctx, name, key)
}

// list returns the first keys with a prefix that have an account, settings or usage today.
func (e *evidence) list(ctx context.Context, name, prefix string) []string {
	keys, ok := e.listed[[2]string{name, prefix}]
	if ok {
		return keys
	}
	e.try(func() error {
		page, err := e.client.Accounts(ctx, name,
			admin.AccountQuery{KeyFilter: admin.KeyFilter{Prefix: prefix}, PageSize: maxListed})
		for _, a := range page.Accounts {
			keys = append(keys, a.Key)
		}
		return err
	})
	e.listed[[2]string{name, prefix}] = keys
	return keys
}

// hasInClearText reports whether a secret is among the first keys of a budget. It sends no part of
// the secret.
func (e *evidence) hasInClearText(ctx context.Context, name, secret string) bool {
	return len(secret) <= budget.MaxKeyLen && slices.Contains(e.list(ctx, name, ""), secret)
}
