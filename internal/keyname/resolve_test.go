package keyname

import (
	"slices"
	"strings"
	"testing"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/accountkey"
)

func TestResolve(t *testing.T) {
	hash, bearer := accountkey.Secret("t0ken"), accountkey.Bearer("t0ken")
	const ip, network = "2001%3Adb8%3A%3A1", "2001%3Adb8%3A%3A%2F64" // among several labels
	for _, c := range []struct {
		what, template, name, stored, past, settings, want string
		operator, unused                                   bool
	}{
		{what: "no usage", name: "192.0.2.1", stored: "192.0.2.2 192.0.2.0/24 header:192.0.2.1",
			want: "192.0.2.1", unused: true},
		{what: "an address in each alternative", name: "192.0.2.1",
			stored: "%9:192.0.2.1 192.0.2.1", want: "192.0.2.1 %9:192.0.2.1"},
		{what: "a stored key", name: "%2:192.0.2.1", stored: "192.0.2.1 %2:192.0.2.1",
			want: "%2:192.0.2.1"},
		{what: "an idle stored key", name: "%2:192.0.2.1", stored: "192.0.2.1", want: "%2:192.0.2.1",
			unused: true},
		{what: "another spelling", name: "::ffff:192.0.2.1", stored: "192.0.2.1", want: "192.0.2.1"},
		{what: "a secret that looks like the address", name: "192.0.2.1",
			stored: accountkey.Secret("192.0.2.1"), want: "192.0.2.1", unused: true},
		{what: "the smallest network", name: "2001:DB8::1", stored: "2001:db8::/48 %2:2001:db8::/61",
			want: "%2:2001:db8::/61"},
		{what: "a rule's wider prefix", name: "2001:db8::1", stored: "2001:db8::/48",
			past: "2001:db8::/64", want: "2001:db8::/48"},
		{what: "an idle network", name: "2001:db8::1", past: "2001:db8::/56", want: "2001:db8::/56"},
		{what: "an application's own key", name: "2001:db8::1", stored: "2001:db8::/64 2001:db8::1",
			want: "2001:db8::1"},
		{what: "neighbors", name: "2001:db8::1", stored: "2001:db8::2 2001:db8:0:1::/64",
			settings: "2001:db8::1 2001:db8::/32", want: "2001:db8::/64", unused: true},
		{what: "a network", name: "2001:db8::/64", stored: "2001:db8::/48 2001:db8::1",
			want: "2001:db8::/64", unused: true},
		{what: "an earlier rule", name: "192.0.2.1", stored: "%2:192.0.2.1", past: "192.0.2.1",
			want: "%2:192.0.2.1"},
		{what: "a user and a header", name: "ann", stored: "ann %2:ann", operator: true, want: "ann"},
		{what: "a new user and a header", name: "ann", stored: "%2:ann", want: "ann", unused: true},
		{what: "a later alternative", name: "ann", stored: "%3:ann %4:ann", operator: true,
			want: "%3:ann"},
		{what: "a hash", name: hash, stored: hash + " %2:" + hash, want: hash + " %2:" + hash},
		{what: "a secret", name: "t0ken", stored: "%2:" + hash, want: "%2:" + hash},
		{what: "a blocked secret", name: "t0ken", settings: bearer, want: bearer, unused: true},
		{what: "an unused credential", name: "Bearer t0ken", want: bearer, unused: true},
		{what: "a concealed secret", name: Conceal("t0ken"), stored: hash, want: hash},
		{what: "one label", template: "ip:{ip}", name: "ip:2001:db8::1", stored: "ip:2001:db8::/64",
			want: "ip:2001:db8::/64"},
		{what: "several labels", template: "{org}/{ip}", name: "acme/192.0.2.1",
			stored: "acme/%252%3A192.0.2.1 other/192.0.2.1", want: "acme/%252%3A192.0.2.1"},
		{what: "a network among labels", template: "{org}/{team}/{ip}", name: "a/b/" + ip,
			stored: "a/b/" + network, want: "a/b/" + network},
		{what: "a network and a hash", template: "{token}/{ip}", name: "t0ken/" + ip,
			stored: "%25" + bearer[1:] + "/" + network, want: "%25" + bearer[1:] + "/" + network},
		{what: "another template", template: "{org}/{ip}", name: "acme", unused: true},
	} {
		in := func(keys string) func(string) bool {
			return func(key string) bool { return slices.Contains(strings.Fields(keys), key) }
		}
		got, counted := Resolve(Query{Budget: "api", Name: c.name, AnyAlternative: c.operator,
			Template:   budget.Budget{Keyed: true, Template: c.template}.KeyTemplate(),
			HasAccount: in(c.stored), HasHistory: in(c.past), HasSettings: in(c.settings)})
		if strings.Join(got, " ") != c.want || counted == c.unused {
			t.Errorf("%s: got %q, %v for %s, want %q", c.what, got, counted, c.name, c.want)
		}
	}
}

func TestResolveBoundsItsLookups(t *testing.T) {
	lookups, never := 0, func(string) bool { return false }
	Resolve(Query{Budget: "api", Name: "%3A%3A1/%3A%3A2/%3A%3A3",
		Template:   budget.Budget{Keyed: true, Template: "{a}/{b}/{c}"}.KeyTemplate(),
		HasAccount: func(string) bool { lookups++; return false },
		HasHistory: never, HasSettings: never})
	if lookups < maxLookups || lookups > maxLookups+3*maxAlternative {
		t.Errorf("got %d lookups, want about %d", lookups, maxLookups)
	}
}

// An IPv6 address without usage has the most candidates.
func BenchmarkResolve(b *testing.B) {
	template, unused := budget.Budget{Keyed: true}.KeyTemplate(), func(string) bool { return false }
	for _, name := range []string{"ann", "192.0.2.1", "2001:db8::1"} {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				Resolve(Query{Budget: "api", Template: template, Name: name,
					HasAccount: unused, HasHistory: unused, HasSettings: unused})
			}
		})
	}
}
