package main

import (
	"errors"
	"fmt"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/transport/leasedv1"
)

// kinds has every kind of limit, with its period before the edits and after each of the two. The
// periods are so long that nothing expires or refills during a recording.
var kinds = []struct {
	name, fields string
	periods      [3]string
}{
	{"window", "kind: window", [3]string{"per: 10d", "per: 20d", "per: 5d"}},
	{"quota", "zone: Europe/Berlin", [3]string{"align: week", "align: month", "align: day"}},
	{"sliding", "kind: sliding", [3]string{"per: 10d", "per: 20d", "per: 5d"}},
	{"bucket", "kind: bucket", [3]string{"per: 10d", "per: 20d", "per: 5d"}},
	{"first-hit", "first_hit: true", [3]string{"per: 10d", "per: 20d", "per: 5d"}},
	{"slots", "kind: slots", [3]string{"per: 4m", "per: 5m", "per: 3m"}},
}

var edits = []string{"amount", "period", "kind", "template"}

// editedNames returns the budgets of this file. Each has one initial kind and one sort of edit.
func editedNames() (all []string) {
	for _, kind := range kinds {
		for _, edit := range edits {
			all = append(all, kind.name+"-"+edit)
		}
	}
	return all
}

// editAccounts gives each budget new accounts, and then edits it. The accounts of the early round
// go through two edits, and those of the late round through one. The key "both" gets its credit,
// reservation and debt after the edit, on top of the usage from before.
func (state *version9State) editAccounts(s *steps, api leasedv1.LeasesClient, round string) error {
	done, h := map[string]int{"early": 0, "late": 1}[round], &holders{api: api}
	for i, name := range editedNames() {
		kind, edit := i/len(edits), edits[i%len(edits)]
		labelsOf, slots := putEdited(s, name, kind, edit, done)
		labels := func(key string) names { return labelsOf(key + "-" + round) }
		use := func(key string, reserved, used int64) {
			s.settle(s.reserve(name, reserved, client.WithLabels(labels(key))), used)
		}
		hold := func(key string) {
			state.Reservations = append(state.Reservations, s.reserve(name, 20,
				client.WithLabels(labels(key)), client.ReservationLifetime(time.Hour)))
		}
		credit := func(key string, n budget.Credits) {
			_, err := s.c.Admin().CreditAccount(s.ctx, name, admin.CreditTarget{Labels: labels(key)}, n)
			s.note(err)
		}
		if err := h.acquire(s.ctx, name, "", labels("open"), []int64{7}); err != nil {
			return errors.Join(s.err, fmt.Errorf("%s: %w", name, err))
		}
		if !slots { // a concurrency limit has neither reservations nor credits
			hold("open")
			use("debt", 10, 450)
			use("both", 30, 30)
			use("credited", 40, 40)
			credit("credited", 60)
		}
		if labelsOf, slots = putEdited(s, name, kind, edit, done+1); !slots {
			credit("both", 15)
			hold("both")
			use("both", 10, 450)
		}
	}
	state.Leases = append(state.Leases, h.out...)
	return s.err
}

// putEdited stores a budget as it is after n edits. It returns the labels of a key there, and
// whether the limit is a concurrency limit.
func putEdited(s *steps, name string, kind int, edit string, n int) (func(string) names, bool) {
	step := map[string]int{edit: n} // 0 for what the edit leaves alone
	k := kinds[(kind+step["kind"])%len(kinds)]
	s.note(putAll(s.ctx, s.c, fmt.Sprintf(
		"budgets: [{name: %s, key: %q, limits: [{metric: tokens, amount: %d, %s, %s}]}]", name,
		[]string{"{key}", "{user}/{model}", "{user}"}[step["template"]],
		[]int{100, 300, 80}[step["amount"]], k.fields, k.periods[step["period"]])))
	return func(key string) names {
		return []names{{"key": key}, {"user": key, "model": "small"}, {"user": key}}[step["template"]]
	}, k.name == "slots"
}
