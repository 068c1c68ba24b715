package model

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admin"
)

// This file has the operations on plans and key settings. Their rules come from
// docs/guides/keys.md.

// keySettings are the settings of a key that belong to no single limit.
type keySettings struct {
	plan      string
	blocked   bool
	blockedBy string    // the source of the block
	ends      time.Time // of the block; zero: never
}

// plansField returns the plans of a step's budget file. The plan pro sets the first limit, and the
// plan free sets the second, with the default burst.
func plansField(s step) string {
	if s.get("plans") == "none" || !isKeyed(s) {
		return ""
	}
	kind, per, amount := s.get("kind"), s.get("per"), s.get("planned")
	if kind == "aligned" {
		kind, per = "window", "1m"
	} else if kind == "firsthit" {
		kind = "window"
	} else if kind == "bucket" && amount != "0" {
		amount += ", burst: " + amount
	}
	const format = "{metric: %s, kind: %s, per: %s, amount: %s}"
	plans := "pro: [" + fmt.Sprintf(format, "req", kind, per, amount) + "]"
	switch {
	case s.get("plans") == "pro":
	case s.get("kind2") == "none" || s.get("amount2") == "0":
		plans += ", free: []"
	default:
		plans += ", free: [" +
			fmt.Sprintf(format, s.get("metric2"), s.get("kind2"), s.get("per2"), "3") + "]"
	}
	return ", plans: {" + plans + "}"
}

// planned returns what the plan of a key sets the limit to.
func (l *limit) planned(key string) (o override, ok bool) {
	plan, _ := l.policy.Plan(l.policy.settingsOf(key).plan)
	for _, a := range plan.Limits {
		if a.Selector().Matches(l.ID()) {
			if l.isBucket() && a.Burst == 0 && a.Amount > 0 {
				a.Burst = max(1, l.Burst*a.Amount/l.Amount)
			}
			return override{amount: a.Amount, burst: a.Burst}, true
		}
	}
	return o, false
}

// keyOperation returns an operation that replaces some fields of a key's settings.
func keyOperation(name string, weight int, params string, fields budget.KeyFields) operation {
	return operation{name, weight, "budget key as " + params, func(w *world, s step) {
		p := w.policies[s.get("budget")]
		if p == nil || !p.Keyed {
			return
		}
		k := budget.KeySettings{Key: accountKey(p.Budget, s.get("key"))}
		if s.get("plan") != "none" && name != "clear-key" {
			k.Plan = s.get("plan")
		}
		switch name {
		case "block-key":
			k.Blocked, k.BlockedFor = true, s.duration("for")
		case "set-key":
			k.Overrides = []budget.KeyOverride{
				p.limitOf(s).keyOverride(budget.Credits(s.number("amount")), s.duration("for"))}
		}
		w.startNodes()
		w.setKeys(p, s.get("as"), fields, k)
		w.changed()
	}, ""}
}

func (p *policy) limitOf(s step) *limit { return p.limits[int(s.number("limit"))%len(p.limits)] }

func (l *limit) keyOverride(amount budget.Credits, lasts time.Duration) budget.KeyOverride {
	a := budget.LimitAmount{Metric: l.Metric, Per: l.Per, Kind: l.Kind, Amount: amount,
		Zone: l.ExactSelector(l.policy.Limits).Zone}
	if l.isBucket() {
		a.Burst = amount
	}
	return budget.KeyOverride{LimitAmount: a, For: lasts}
}

// setKeys makes a dry run, sets the keys, and compares the two.
func (w *world) setKeys(
	p *policy, as string, fields budget.KeyFields, keys ...budget.KeySettings,
) (ok bool) {
	c := w.operators[as].Admin()
	before, changed := w.latestRecord(p.Name).ID, 0
	err := w.change(p.Name, as, func(ctx context.Context) (_ bool, err error) {
		predicted, dryErr := c.SetKeys(ctx, p.Name, keys,
			admin.SetKeysOptions{Fields: fields, DryRun: true})
		changed, err = c.SetKeys(ctx, p.Name, keys, admin.SetKeysOptions{Fields: fields})
		if predicted != changed || (dryErr == nil) != (err == nil) {
			w.violate("dry-run", nil, "predicted %d changed keys (%v), but got %d (%v)",
				predicted, dryErr, changed, err)
		}
		return changed > 0, err
	})
	if err != nil {
		return false
	}
	w.checkKeysAudited(p.Name, before, changed)
	for _, k := range keys {
		w.recordKeyCommand(p.Name, fields, k)
		w.setKey(p, k.Key, w.settingsOf(p, k.Key), w.step.duration("for"))
		if fields&budget.KeyOverrides != 0 && len(k.Overrides) == 0 {
			p.dormant = slices.DeleteFunc(p.dormant, func(o savedOverride) bool { return o.key == k.Key })
		}
		for _, l := range p.limits {
			if fields&budget.KeyOverrides == 0 {
				continue
			}
			if i := slices.IndexFunc(k.Overrides, l.isNamedBy); i >= 0 {
				w.setOverride(l, k.Key, k.Overrides[i])
			} else {
				delete(l.overrides, k.Key)
			}
		}
	}
	return true
}

// setKey puts a key's plan and block into the model. The change may end by itself after some time.
func (w *world) setKey(p *policy, key string, k keySettings, lasts time.Duration) {
	for _, l := range p.limits {
		l.resize(key, w.now(), l.longestLease(), lasts)
	}
	p.keys[key] = k
}

func (l *limit) isNamedBy(o budget.KeyOverride) bool { return o.Selector().Matches(l.ID()) }

// longestLease returns how long a lease of the limit can be valid.
func (l *limit) longestLease() time.Duration { return l.horizon() + l.horizon()/100 }

// importOverrides gives more keys an override than one batch has and one GetBudget lists.
func (w *world) importOverrides(s step) {
	p := w.policies[s.get("budget")]
	if p == nil || !p.Keyed {
		return
	}
	w.startNodes()
	keys := make([]budget.KeySettings, 1024)
	for i := range keys {
		keys[i] = budget.KeySettings{Key: accountKey(p.Budget, fmt.Sprint("c", i)),
			Overrides: []budget.KeyOverride{p.limits[0].keyOverride(7, 0)}}
	}
	last := admin.LimitSetting{Key: accountKey(p.Budget, "last"), Amount: 7}
	if w.setKeys(p, "operator", budget.KeyOverrides, keys...) && !w.setLimitOf(p, p.limits[0], last) {
		w.violate("refusal", nil, "the override after %d others was refused", len(keys))
	}
	w.changed()
}

// expireBlocks ends the blocks of keys whose time is over.
func (w *world) expireBlocks(p *policy, now instant) {
	for key, k := range p.keys {
		for ; !k.ends.IsZero() && !k.ends.After(now.Time) && !w.down; k = p.keys[key] {
			for _, l := range p.limits {
				l.retire(k.ends)
			}
			p.keys[key] = w.expireBlock(p, key)
			w.expiries++
			w.unsyncAll(k.ends.Add(notifyTime))
		}
	}
}

// listKeys reads the settings of all keys of a budget.
func (w *world) listKeys(p *policy) map[string]budget.KeySettings {
	listed := map[string]budget.KeySettings{}
	if p.Keyed {
		for k, err := range w.operator().Keys(w.t.Context(), p.Name) {
			w.check(err)
			listed[k.Key] = k
		}
	}
	return listed
}

// sameSettings compares two readings of a key's settings, between which a moment may have passed.
func sameSettings(got, want budget.KeySettings) bool {
	align := func(d *time.Duration, to time.Duration) {
		if (*d-to).Abs() <= reportError && *d != 0 && to != 0 {
			*d = to
		}
	}
	align(&got.BlockedFor, want.BlockedFor)
	got.Overrides = slices.Clone(got.Overrides)
	for i := range min(len(got.Overrides), len(want.Overrides)) {
		align(&got.Overrides[i].For, want.Overrides[i].For)
	}
	return got.Equal(want)
}

// listAccounts compares all ways to read a budget's keys with the model and with each other.
//
// Exemption: a pending call or a limiter's background lease may change an account between two
// reads, so they are repeated once if a call is pending or an account has changed.
func (w *world) listAccounts(s step) {
	p := w.policies[s.get("budget")]
	if p == nil || !p.Keyed {
		return
	}
	w.startNodes()
	pending := slices.ContainsFunc(w.requests, func(r *request) bool { return !r.judged })
	accounts := w.readAccounts(p)
	err := w.compareAccounts(p, accounts)
	sameUsage := func(a, b admin.Account) bool { return slices.Equal(a.Limits, b.Limits) }
	if err != nil && (pending || !maps.EqualFunc(accounts, w.readAccounts(p), sameUsage)) {
		w.sleep(prompt)
		err = w.compareAccounts(p, w.readAccounts(p))
	}
	if err != nil {
		w.violate("report", nil, "%v", err)
	}
}

// readAccounts returns a budget's accounts by key. It reads them in several pages.
func (w *world) readAccounts(p *policy) map[string]admin.Account {
	accounts := map[string]admin.Account{}
	for q := (admin.AccountQuery{PageSize: 2 + len(p.keys)/2}); ; {
		page, err := w.operator().Accounts(w.t.Context(), p.Name, q)
		w.check(err)
		for _, a := range page.Accounts {
			accounts[a.Key] = a
		}
		if q.Cursor = page.Next; q.Cursor == "" {
			return accounts
		}
	}
}

// compareAccounts returns the first difference that listAccounts looks for.
func (w *world) compareAccounts(p *policy, accounts map[string]admin.Account) error {
	ctx, listed := w.t.Context(), w.listKeys(p)
	all := w.listDormant(p)
	maps.Copy(all, listed)
	if counts, err := w.operator().KeyCounts(ctx, p.Name); counts.Keys != len(all) {
		return fmt.Errorf("counted %d keys (%w), but listed %d", counts.Keys, err, len(all))
	}
	for _, caller := range parameters["key"] {
		key, status := accountKey(p.Budget, caller), w.getBudget(p, caller)
		want := listed[key]
		want.Key = key
		if got, err := w.operator().GetKey(ctx, p.Name, key); !sameSettings(got, want) {
			return fmt.Errorf("got the key %+v (%w), but listed %+v", got, err, want)
		}
		a, found := accounts[key]
		used := slices.ContainsFunc(status.Limits, func(u admin.LimitUsage) bool { return u.Used > 0 })
		if !found && (!want.Empty() || used) || a.Plan != want.Plan || a.Blocked != want.Blocked {
			return fmt.Errorf("got the account %+v for %+v with %+v", a, want, status.Limits)
		}
		for i, got := range a.Limits {
			s := p.limits[i].setting(key)
			if p.limits[i].isBucket() { // a paced bucket is reported with its capacity
				s.burst = s.capacity()
			}
			left := status.Limits[i].Left
			if got.Amount < s.burst && p.limits[i].wasAskedFor(key, got.Amount) {
				s.burst, left = got.Amount, max(0, left-(s.burst-got.Amount))
			}
			if got.Amount != s.burst || got.Left != left {
				return fmt.Errorf("key %q: got %+v, want an amount of %d with %d left",
					key, got, s.burst, left)
			}
		}
	}
	return nil
}
