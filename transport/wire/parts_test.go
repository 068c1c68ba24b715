package wire

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/lease/parts"
	"github.com/leased-io/leased/transport/leasedv1"
)

func TestPartsRoundTrip(t *testing.T) {
	r := lease.Request{Session: 1, Seq: 1, Asks: []lease.Ask{{Want: 1}},
		Parts: []parts.Ask{{Limit: 7, Keep: 1, Need: 2, Want: 3, Spent: 4},
			{Limit: 8, Cooldown: parts.Cooldown{0: 5, 31: 6}}}}
	if got, err := DecodeRequest(EncodeRequest(r)); err != nil || !slices.Equal(got.Parts, r.Parts) {
		t.Errorf("got %+v, %v", got, err)
	}
	a := lease.Answer{Denial: &lease.Denial{}, Rules: budget.Rules{Unlimited: []string{"hits"}},
		Parts: []parts.Grant{{Limit: 7, Size: 2, Period: time.Second, TTL: -1, Target: 3}, {Limit: 8}}}
	for _, a.Outcome = range []lease.Outcome{
		lease.Granted, lease.Denied, lease.TooLarge, lease.Changed, lease.UnknownBudget,
	} {
		if got, err := DecodeAnswer(EncodeAnswer(a), r); err != nil || !slices.Equal(got.Parts, a.Parts) {
			t.Errorf("got %+v, %v", got, err)
		}
	}
}

func TestInvalidParts(t *testing.T) {
	wantError := func(err error, prefix string) {
		t.Helper()
		if err == nil || !strings.HasPrefix(err.Error(), prefix) {
			t.Errorf("got %v, want %q", err, prefix)
		}
	}
	for want, asks := range map[string][]parts.Ask{
		"parts: ":           make([]parts.Ask, parts.MaxAsks+1),
		"parts[1].life":     {{Limit: 1}, {Limit: 1}},
		"parts[0].keep":     {{Keep: -1}},
		"parts[0].cooldown": {{Cooldown: parts.Cooldown{7: -1}}},
		"parts[0].need":     {{Need: -1}},
		"parts[0].want":     {{Need: 2, Want: 1}},
		"parts[0].spent":    {{Spent: budget.MaxAmount + 1}},
	} {
		_, err := DecodeRequest(EncodeRequest(lease.Request{Session: 1, Seq: 1, Parts: asks}))
		wantError(err, want)
	}
	r := lease.Request{Parts: []parts.Ask{{Limit: 1}, {Limit: 2}}}
	for want, grants := range map[string][]parts.Grant{
		"parts: ":         make([]parts.Grant, 3),
		"parts[0].life":   {{Limit: 3}},
		"parts[1].life":   {{Limit: 1}, {Limit: 1}},
		"parts[0].size":   {{Limit: 1, Size: -1}},
		"parts[0].target": {{Limit: 1, Target: -1}},
		"parts[0].period": {{Limit: 1, Size: 1}},
		"parts[0].ttl":    {{Limit: 1, TTL: budget.MaxRegionalLease + 1}},
	} {
		_, err := DecodeAnswer(EncodeAnswer(lease.Answer{Outcome: lease.Granted, Parts: grants}), r)
		wantError(err, want)
	}
	r.Open = &lease.Open{Parent: 1}
	_, err := DecodeRequest(EncodeRequest(r))
	wantError(err, "asks and parts: must be empty")
	_, err = DecodePut(&leasedv1.Budget{Name: "b",
		Rules: &leasedv1.Rules{Unlimited: []string{"hits"}, Regional: &leasedv1.Regional{}}})
	wantError(err, "budget: regional.survive: 0s")
}
