package listenpolicy

import (
	"context"
	"errors"
	"net/netip"
	"testing"
)

func TestIsLocal(t *testing.T) {
	ip := netip.MustParseAddr
	hosts := map[string][]netip.Addr{
		"local": {ip("127.0.1.1"), ip("::1")}, "remote": {ip("192.0.2.1")},
		"both": {ip("127.0.0.1"), ip("192.0.2.1")}, "0": {ip("0.0.0.0")},
	}
	lookup := func(_ context.Context, _, host string) ([]netip.Addr, error) {
		if hosts[host] == nil {
			return nil, errors.New("no such host")
		}
		return hosts[host], nil
	}
	for address, want := range map[string]bool{
		"127.0.0.1:1": true, "127.8.9.1:0": true, "[::1]:1": true, "[::ffff:127.0.0.1]:1": true,
		"local:1": true, "unix:/run/a.sock": true,
		":1": false, "0.0.0.0:1": false, "[::]:1": false, "[::ffff:0.0.0.0]:1": false, "0:1": false,
		"192.0.2.1:1": false, "[fe80::1%lo]:1": false, "remote:1": false, "both:1": false,
		"unknown:1": false, "127.0.0.1": false, "": false,
	} {
		if got := isLocal(t.Context(), address, lookup); got != want {
			t.Errorf("%q: got %t, want %t", address, got, want)
		}
	}
}

func TestCheck(t *testing.T) {
	listeners := []Listener{
		{Name: "--off"}, {Name: "--local", Address: "127.0.0.1:1"},
		{Name: "--closed", Address: ":2", Authenticated: true},
		{Name: "--open", Address: ":3", Remedy: "set --auth"},
	}
	const want = `--open is ":3", which is not a loopback address and has no authentication: ` +
		"set --auth, or set --insecure to serve anyone who can connect"
	p := Policy{InsecureName: "--insecure"}
	if err := p.Check(t.Context(), listeners...); err == nil || err.Error() != want {
		t.Errorf("got %v, want %s", err, want)
	}
	p.Insecure = true
	if err := p.Check(t.Context(), listeners...); err != nil {
		t.Errorf("insecure: got %v", err)
	}
}
