package keymatch

import (
	"slices"
	"testing"
	"time"

	"github.com/leased-io/leased/core/budget"
)

func TestNameIsTheInverseOfAccounts(t *testing.T) {
	for _, tt := range []struct{ template, name, account string }{
		{"{key}", "192.0.2.1", "%2:192.0.2.1"},
		{"ip-{key}", "ip-192.0.2.1", "ip-%9:192.0.2.1"},
		{"{org}/{user}", "acme/192.0.2.1", "acme/%252%3A192.0.2.1"},
		{"{org}/{user}", "acme/a%252%3Ab", "acme/a%252%3Ab"},
	} {
		template, err := budget.ParseTemplate(tt.template)
		if err != nil {
			t.Fatal(err)
		}
		if got := Name(template, tt.account); got != tt.name ||
			!slices.Contains(Accounts(template, tt.name), tt.account) {
			t.Errorf("%+v: got the name %q and the accounts %q", tt, got, Accounts(template, tt.name))
		}
	}
}

func TestResolve(t *testing.T) {
	r := NewResolver(budget.Budget{Keyed: true}, []budget.KeySettings{
		{Key: "ann", Plan: "pro", Blocked: true, BlockedFor: time.Hour},
		{Key: "%2:ann", Plan: "own", Blocked: true, BlockedFor: time.Minute},
		{Key: "2001:db8::2", Plan: "second", Blocked: true}, {Key: "2001:db8::1", Plan: "first"},
		{Key: "::ffff:192.0.2.1", Plan: "mapped"},
		{Key: "10.1.2.3/8", Plan: "network", Blocked: true}, {Key: "10.0.0.1", Plan: "pro"},
	})
	for _, want := range []budget.KeySettings{
		{Key: "%2:ann", Plan: "own", Blocked: true, BlockedFor: time.Hour},
		{Key: "%3:ann", Plan: "pro", Blocked: true, BlockedFor: time.Hour},
		{Key: "%2:2001:db8::/64", Plan: "first", Blocked: true},
		{Key: "2001:db8::1/128", Plan: "first"}, {Key: "2001:db8:0:1::/64"},
		{Key: "192.0.2.1", Plan: "mapped"}, {Key: "header:10.0.0.1"},
		{Key: "10.0.0.1", Plan: "pro", Blocked: true}, {Key: "%2:10.0.0.2", Blocked: true},
	} {
		if got, _ := r.Resolve(want.Key); !got.Equal(want) {
			t.Errorf("got %+v, want %+v", got, want)
		}
	}
}

func TestIndexForgetsRemovedKeys(t *testing.T) {
	var x Index
	for _, present := range []bool{true, false} {
		x.Set("2001:db8::/64", Block, present)
		x.Set("2001:db8::1", Plan, present)
	}
	if len(x.contained)+len(x.blocked)+slices.Max(x.lengths) > 0 {
		t.Errorf("got %+v, want an empty index", x)
	}
}
