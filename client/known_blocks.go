package client

import (
	"math"
	"slices"
	"strings"

	"github.com/leased-io/leased/client/internal/denials"
	"github.com/leased-io/leased/core/budget"
	"github.com/leased-io/leased/internal/cluster/blocks"
	"github.com/leased-io/leased/internal/cluster/direct"
	"github.com/leased-io/leased/lease"
)

// A session or a direct answer shows all blocked limits of a key. The client remembers them by the
// budget that defines them and by its key there, so the budget and all its descendants share them.

// blockedLevel has the limits of one budget that are blocked for a key.
type blockedLevel struct {
	limits []budget.Limit  // never modified
	seenBy denials.Account // whose response has shown them
	denied bool            // one of them has denied a request
}

// knownBlocks is a blockedLevel in the client's table. It has no end if Guess is set.
type knownBlocks = denials.Denial[blockedLevel]

// levelAt returns the end of the level that begins at limit from, and the account in that level.
func (y *layout) levelAt(from int, of denials.Account) (to int, _ denials.Account) {
	level, _ := y.Levels().Of(from)
	if of.Budget = y.Owner(from, of.Budget); level.Limits == 0 {
		return len(y.Limits()), of
	}
	if direct.HasLabels(of.Key) && len(level.KeyLabels) > 0 {
		labels, _ := direct.AppendLabels(make(budget.Labels, 0, budget.MaxLabels), of.Key)
		of.Key = idOf(slices.DeleteFunc(labels,
			func(l budget.Label) bool { return !slices.Contains(level.KeyLabels, l.Name) }))
	}
	return from + level.Limits, of
}

// rememberBlocks takes the limits of y as a response has shown them for a key. d has the time of
// the response, and its denial if it has one.
func (s *setup) rememberBlocks(key string, y *layout, limits []budget.Limit, d knownDenial) {
	of, table := s.accountOf(key), s.client.blocks
	s.client.denials.EndIf(of, func(old knownDenial) bool {
		replaced := old.Blocked && d.At >= old.At
		if replaced && d.Limit == nil && (old.Guess || d.At < old.Until) { // it has the block's end
			d.Limit, d.Until, d.Guess = old.Limit, old.Until, old.Guess
		}
		return replaced
	})
	for from := 0; from < len(limits); {
		to, account := y.levelAt(from, of)
		known := knownBlocks{Limit: blockedLevel{seenBy: of}, At: d.At, Guess: true, Blocked: true}
		if !slices.ContainsFunc(limits[from:to], func(l budget.Limit) bool { return !l.Blocked }) {
			known.Until = math.MaxInt64 // a full table displaces it last
		}
		for ; from < to; from++ {
			if l := limits[from]; l.KeyBlocked || l.Blocked && !s.blocksAllKeys(account.Budget, l) {
				known.Limit.limits = append(known.Limit.limits, l)
			}
		}
		if by := d.Limit; by != nil && by.Blocked && by.LimitOf == account.Budget {
			if known.Limit.denied = true; !d.Guess {
				known.Until, known.Guess = d.Until, false
			}
		}
		switch old, found := table.Get(account, d.At); {
		case known.Limit.limits == nil:
			table.EndIf(account, func(old knownBlocks) bool { return d.At >= old.At })
		case known.Limit.denied, !found, !slices.Equal(old.Limit.limits, known.Limit.limits):
			known.Limit.seenBy.Key = strings.Clone(of.Key) // it may be part of a large string
			table.Put(account, known, 0)
		}
	}
}

// blocksAllKeys reports whether the terms of a KeyedLimiter have a limit's block. They do for as
// long as it lasts, so it is not remembered for each key.
func (s *setup) blocksAllKeys(owner string, limit budget.Limit) bool {
	if s.keys == nil {
		return false
	}
	shared := s.keys.parent.terms.Load().layout
	i := shared.indexOf(&Decider{LimitOf: owner, limit: &limit}, s.budget)
	return i >= 0 && shared.Limits()[i].Blocked
}

// withKnownBlocks returns the limits of y with the remembered blocks of a key, and the table's
// entry for each of those. It returns nil if there are none.
func (s *setup) withKnownBlocks(
	key string, y *layout, now lease.Reading,
) (limits []budget.Limit, entries []knownBlocks) {
	for from := 0; from < len(y.Limits()) && !s.client.blocks.IsEmpty(); {
		to, account := y.levelAt(from, s.accountOf(key))
		known, found := s.client.blocks.Get(account, now.Mono)
		for i := from; found && i < to; i++ {
			at := slices.IndexFunc(known.Limit.limits, y.Limits()[i].Same)
			if at < 0 || y.IsShadow(i) && !known.Limit.limits[at].KeyBlocked {
				continue
			}
			if limits == nil {
				limits, entries = slices.Clone(y.Limits()), make([]knownBlocks, len(y.Limits()))
			}
			limits[i], entries[i] = known.Limit.limits[at], known
		}
		from = to
	}
	return limits, entries
}

// knownBlock returns the denial that the remembered blocks of a key cause for a cost. An empty cost
// stands for the one that was denied.
func (s *setup) knownBlock(
	key string, y *layout, now lease.Reading, cost lease.Cost,
) (Decision, bool) {
	limits, entries := s.withKnownBlocks(key, y, now)
	if limits == nil {
		return Decision{}, false
	}
	drawn := make(lease.Cost, len(limits))
	for i := copy(drawn, cost); i < len(drawn); i++ {
		if entries[i].Limit.denied {
			drawn[i] = 1
		}
	}
	y.DrawOnBlock(drawn, limits, false) // the caller applies shadow mode
	i := blocks.KeyBlock(limits, drawn)
	for j := 0; i < 0 && j < len(drawn); j++ {
		if drawn[j] > 0 && entries[j].Blocked {
			i = j
		}
	}
	if i < 0 {
		return Decision{}, false
	}
	by := y.describe(i, s.budget)
	by.limit, by.Amount, by.Blocked = &limits[i], limits[i].Bound(), true
	by.shadow = by.shadow && !limits[i].KeyBlocked
	return decisionOfKnown(knownDenial{Limit: &by, Until: entries[i].Until,
		Guess: entries[i].Guess || !entries[i].Blocked}, now), true
}

// recheckGranted asks about a key if a remembered block would have denied a cost that the cluster
// has granted without showing the key's limits.
func (k *KeyedLimiter) recheckGranted(key string, granted Cost) {
	y := k.parent.terms.Load().layout
	cost := make(lease.Cost, len(y.Limits()))
	if y.Resolve(cost, granted) != nil {
		return
	}
	if _, blocked := k.knownBlock(key, y, k.clock.now(), cost); blocked {
		k.recheck([]string{key})
	}
}

// recheckBlocks asks about the remembered blocks of keys whose settings have changed. Their ends
// may have changed too.
func (k *KeyedLimiter) recheckBlocks(keys []budget.Labels) {
	y, table, now := k.parent.terms.Load().layout, k.client.blocks, k.clock.now()
	var ids []string
	for from := 0; from < len(y.Limits()); {
		to, level := y.levelAt(from, denials.Account{Budget: k.budget})
		for _, level.Key = range table.Changed(level.Budget, keys) {
			if known, found := table.Get(level, now.Mono); found && known.Limit.seenBy.Budget == k.budget {
				known.Guess = true
				table.Put(level, known, 0)
				ids = append(ids, known.Limit.seenBy.Key)
			}
		}
		from = to
	}
	k.recheck(ids)
}

// KeyBlocked reports whether the cluster has last shown the limiter's key as blocked in every limit
// of the budget or of a parent, which denies every cost. It does not ask the cluster.
func (l *Limiter) KeyBlocked() bool {
	return l.setup != nil && l.isKnownAsBlocked("", l.declared.Load())
}

// KeyBlocked is Limiter.KeyBlocked for the key. It does not open the key.
func (k Key) KeyBlocked() bool {
	return k.of.opens() && k.of.isKnownAsBlocked(k.id, k.of.parent.terms.Load().layout)
}

func (s *setup) isKnownAsBlocked(key string, y *layout) bool {
	limits, _ := s.withKnownBlocks(key, y, s.clock.now())
	from, to := blocks.Level(limits, y.Levels())
	return from < to
}
