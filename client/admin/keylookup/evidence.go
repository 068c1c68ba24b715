package keylookup

import (
	"context"
	"errors"
	"slices"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/internal/keyname"
)

const (
	// maxReads bounds the optional reads of one command. A new key takes about 10.
	maxReads = 1000
	// maxListed bounds the keys that are read for one prefix.
	maxListed = 5000
)

// evidence reads what the cluster knows about keys.
type evidence struct {
	client   *admin.Client
	warn     func(string)
	progress func()
	budgets  map[string]budget.Budget
	listed   map[[2]string]listing // by budget and prefix
	reads    int
	// failed ends all reads, and listDenied those of list: a client may read its own keys only.
	failed, listDenied bool
}

// listing has the first keys with a prefix that have an account, settings or usage today.
type listing struct {
	keys []string
	// active omits the idle keys with a plan or a block, which may never have matched a request.
	active []string
	// inUse has the keys that have usage in a current window.
	inUse []string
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
	if e.failed {
		return
	}
	if e.reads++; e.reads > maxReads {
		e.failed = true
		e.warn("there are too many names to look up, so some may match no request: give fewer at a " +
			"time, or use --exact")
		return
	}
	switch err := read(); {
	case err == nil:
		e.progress()
	case errors.Is(err, admin.ErrInvalid), errors.Is(err, admin.ErrUnknownBudget): // only this read
	default:
		e.failed = true
	}
}

// isUsed reports whether a key has usage, in a current window or in the history.
func (e *evidence) isUsed(ctx context.Context, name, key string) (used bool) {
	e.try(func() error {
		status, err := e.client.Exact().GetBudget(ctx, name, key)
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

// accounts returns the stored keys of a caller's accounts, and whether the budget has counted it.
func (e *evidence) accounts(
	ctx context.Context, b budget.Budget, text string,
) (keys []string, counted bool) {
	e.try(func() error {
		found, err := e.client.AnyAlternative().FindAccounts(ctx, b.Name, text, nil)
		if errors.Is(err, admin.ErrUnsupported) { // the leader is not upgraded yet
			keys, err = e.used(ctx, b, keyname.Parse(b.Name, text).Keys), nil
		}
		for _, account := range found {
			keys = append(keys, account.Key)
		}
		counted = len(keys) > 0 && (len(found) == 0 || !found[0].Unused)
		return err
	})
	return keys, counted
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

func (e *evidence) list(ctx context.Context, name, prefix string) listing {
	found, ok := e.listed[[2]string{name, prefix}]
	if ok || e.listDenied {
		return found
	}
	inUse := func(l admin.AccountLimit) bool { return l.Spent+l.Leased > 0 }
	e.try(func() error {
		page, err := e.client.Accounts(ctx, name,
			admin.AccountQuery{KeyFilter: admin.KeyFilter{Prefix: prefix}, PageSize: maxListed})
		if e.listDenied = errors.Is(err, admin.ErrNotAllowed); e.listDenied {
			return nil
		}
		for _, a := range page.Accounts {
			found.keys = append(found.keys, a.Key)
			used := slices.ContainsFunc(a.Limits, inUse)
			if used {
				found.inUse = append(found.inUse, a.Key)
			}
			if used || a.Plan == "" && !a.Blocked {
				found.active = append(found.active, a.Key)
			}
		}
		return err
	})
	e.listed[[2]string{name, prefix}] = found
	return found
}

// hasInClearText reports whether a secret is among the first keys of a budget. It sends no part of
// the secret.
func (e *evidence) hasInClearText(ctx context.Context, name, secret string) bool {
	return len(secret) <= budget.MaxKeyLen && slices.Contains(e.list(ctx, name, "").keys, secret)
}
