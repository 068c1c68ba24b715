package fsm

import (
	"fmt"
	"slices"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/ledger"
	"github.com/leased-io/leased/internal/direct"
)

// batchSession maps the parts of a batch that refer to one session to their accounts. It only reads
// the state, and is valid until the state changes.
type batchSession struct {
	*session
	// scope, key and labels are those of the part that resolve has accepted last.
	scope  scope
	key    string
	labels budget.Labels
	// needsLease is true if a limit makes no direct decisions.
	needsLease bool
	// plainKeys is true if no budget of the hierarchy has a key template or tenants.
	plainKeys bool
}

// newBatchSession returns the batchSession of a session whose budget exists.
func newBatchSession(ss *session, sc *scope) batchSession {
	return batchSession{session: ss, scope: *sc, key: ss.Key, labels: ss.Labels,
		needsLease: slices.ContainsFunc(sc.states, (*ledger.Limit).NeedsLease),
		plainKeys: !slices.ContainsFunc(sc.policies,
			func(p *policy) bool { return p.Template != "" || p.Sharing != nil })}
}

// resolve sets the keys of the scope to those of a part. It returns why the part is invalid, or "".
func (bs *batchSession) resolve(p *direct.Part) string {
	if len(p.Cost) != len(bs.scope.limits) {
		return fmt.Sprintf("cost: has %d entries, must have one for each of the %d limits",
			len(p.Cost), len(bs.scope.limits))
	}
	for i, amount := range p.Amounts {
		if l := &bs.scope.limits[i]; amount > 0 && l.Lasts() {
			return fmt.Sprintf("amounts[%d]: is %d, must be 0 for a limit of kind %s", i, amount, l.Kind)
		}
	}
	return bs.resolveKey(p.Key)
}

// amountOf returns the amount of a part for limit i: the smaller of its own and its session's. It
// is 0 if neither has one.
func (bs *batchSession) amountOf(p *direct.Part, i int) budget.Credits {
	amount := bs.scope.amountOf(i)
	if len(p.Amounts) > 0 && p.Amounts[i] != 0 && (amount == 0 || p.Amounts[i] < amount) {
		return p.Amounts[i]
	}
	return amount
}

// requester returns who requests the part that was resolved last, or nil if limit i is not shared.
func (bs *batchSession) requester(i int) *budget.Requester {
	if bs.plainKeys {
		return nil
	}
	named := session{Key: bs.key, Labels: bs.labels, Client: bs.Client, Priority: bs.Priority}
	return named.requester(bs.scope.states[i])
}

// resolveKey is resolve for a direct.Part.Key alone.
func (bs *batchSession) resolveKey(key string) string {
	switch {
	case bs.Family == nil && key == "":
		return ""
	case bs.Family == nil:
		return "key: is " + budget.Quote(key) + ", must be empty under the session of one account"
	case !bs.plainKeys || direct.HasLabels(key):
		return bs.resolveLabels(key)
	}
	if err := budget.ValidateKey(true, key); err != nil {
		return oneLine(err)
	}
	for i, p := range bs.scope.policies {
		if p.Keyed {
			bs.scope.keys[i] = key
		}
	}
	bs.key, bs.labels = key, nil
	return ""
}

// resolveLabels is the general case of resolveKey under a parent session. It accepts exactly the
// keys and labels that an OpenSession accepts.
func (bs *batchSession) resolveLabels(key string) string {
	open := OpenSession{Key: key}
	if direct.HasLabels(key) {
		labels, ok := direct.AppendLabels(nil, key)
		if !ok {
			return "labels: are truncated, must be whole names and values"
		}
		open = OpenSession{Labels: labels}
	}
	if reason := open.invalidReason(); reason != "" {
		return reason
	}
	var named session
	named.setKey(open.Key, open.Labels)
	p := bs.scope.policies[0]
	if !named.fits(p) {
		return named.keyProblem(p)
	}
	sc, err := named.scope(p)
	bs.scope.keys, bs.key, bs.labels = sc.keys, named.Key, named.Labels
	return oneLine(err)
}
