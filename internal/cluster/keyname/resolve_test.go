package keyname

import (
	"slices"
	"strings"
	"testing"

	"github.com/leased-io/leased/core/budget"
	"github.com/leased-io/leased/internal/cluster/accountkey"
)

func TestResolve(t *testing.T) {
	hash := accountkey.Secret("t0ken")
	for _, c := range []struct{ what, template, name, current, past, want string }{
		{what: "no usage", name: "192.0.2.1", current: "192.0.2.2 192.0.2.0/24 header:192.0.2.1"},
		{what: "an address in each alternative", name: "192.0.2.1",
			current: "%9:192.0.2.1 192.0.2.1", want: "192.0.2.1 %9:192.0.2.1"},
		{what: "a stored key", name: "%2:192.0.2.1", current: "192.0.2.1 %2:192.0.2.1",
			want: "%2:192.0.2.1"},
		{what: "an idle stored key", name: "%2:192.0.2.1", current: "192.0.2.1"},
		{what: "another spelling", name: "::ffff:192.0.2.1", current: "192.0.2.1", want: "192.0.2.1"},
		{what: "a secret that looks like the address", name: "192.0.2.1",
			current: accountkey.Secret("192.0.2.1")},
		{what: "the smallest network", name: "2001:DB8::1", current: "2001:db8::/48 %2:2001:db8::/61",
			want: "%2:2001:db8::/61"},
		{what: "an application's own key", name: "2001:db8::1", current: "2001:db8::/64 2001:db8::1",
			want: "2001:db8::1"},
		{what: "neighbors", name: "2001:db8::1", current: "2001:db8::2 2001:db8:0:1::/64"},
		{what: "a network", name: "2001:db8::/64", current: "2001:db8::/48 2001:db8::1"},
		{what: "current usage first", name: "192.0.2.1", current: "%2:192.0.2.1", past: "192.0.2.1",
			want: "%2:192.0.2.1"},
		{what: "history", name: "2001:db8::1", past: "2001:db8::/56", want: "2001:db8::/56"},
		{what: "a user and a header", name: "ann", current: "ann %2:ann", want: "ann"},
		{what: "an idle user and a header", name: "ann", current: "%2:ann", past: "ann", want: "ann"},
		{what: "a later alternative", name: "ann", current: "%3:ann", want: "%3:ann"},
		{what: "a hash", name: hash, current: hash + " %2:" + hash, want: hash + " %2:" + hash},
		{what: "a secret", name: "t0ken", current: "%2:" + hash, want: "%2:" + hash},
		{what: "a concealed secret", name: Conceal("t0ken"), current: hash, want: hash},
		{what: "one label", template: "{ip}", name: "2001:db8::1", current: "2001:db8::/64",
			want: "2001:db8::/64"},
		{what: "several labels", template: "{org}/{ip}", name: "acme/192.0.2.1",
			current: "acme/%252%3A192.0.2.1 other/192.0.2.1", want: "acme/%252%3A192.0.2.1"},
	} {
		in := func(keys string) func(string) bool {
			return func(key string) bool { return slices.Contains(strings.Fields(keys), key) }
		}
		template := budget.Budget{Keyed: true, Template: c.template}.KeyTemplate()
		got := Resolve("api", template, c.name, Usage{Current: in(c.current), Past: in(c.past)})
		if strings.Join(got, " ") != c.want {
			t.Errorf("%s: got %q for %s, want %q", c.what, got, c.name, c.want)
		}
	}
}

// An IPv6 address without usage has the most candidates.
func BenchmarkResolve(b *testing.B) {
	template, unused := budget.Budget{Keyed: true}.KeyTemplate(), func(string) bool { return false }
	for _, name := range []string{"ann", "192.0.2.1", "2001:db8::1"} {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				Resolve("api", template, name, Usage{Current: unused, Past: unused})
			}
		})
	}
}
