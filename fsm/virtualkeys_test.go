package fsm

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/fsm/internal/virtualkeys"
)

// createKeys creates virtual keys whose tokens are their names.
func createKeys(names ...string) Command {
	c := &CreateVirtualKeys{}
	for _, name := range names {
		c.Keys = append(c.Keys, access.VirtualKey{Name: name, Hash: access.HashToken(name),
			Labels: map[string]string{"team": "a", "org": "o"}, Models: []string{"gpt-*"}})
	}
	return Command{CreateVirtualKeys: c}
}

func revokeKeys(names ...string) Command {
	c := &RevokeVirtualKeys{}
	for _, name := range names {
		c.Hashes = append(c.Hashes, access.HashToken(name))
	}
	return Command{RevokeVirtualKeys: c}
}

func virtualKeyNames(from, n int) (names []string) {
	for i := range n {
		names = append(names, fmt.Sprint("k", from+i))
	}
	return names
}

func TestVirtualKeyCommands(t *testing.T) {
	edited := func(name string, edit func(*access.VirtualKey)) Command {
		c := createKeys("new", name)
		edit(&c.CreateVirtualKeys.Keys[1])
		return c
	}
	r := openReplicas(t)
	r.at(t, 0, upgradeTo(LatestVersion))
	for i, tt := range []struct {
		command Command
		want    string // code, changed, keys
	}{
		{createKeys("a", "b", "c"), "done true [a b c]"},
		{createKeys("a", "b"), "done false [a b c]"},
		{edited("a", func(k *access.VirtualKey) { k.Hash[0]++ }), "conflict false [a b c]"},
		{edited("a", func(k *access.VirtualKey) { k.Name = "d" }), "conflict false [a b c]"},
		{edited("a", func(k *access.VirtualKey) { k.AllowFiles = true }), "conflict false [a b c]"},
		{edited("d", func(k *access.VirtualKey) { k.Labels["key"] = "x" }), "invalid false [a b c]"},
		{createKeys("d", "d"), "invalid false [a b c]"},
		{createKeys(), "invalid false [a b c]"},
		{revokeKeys(), "invalid false [a b c]"},
		{revokeKeys("c", "x", "a", "c"), "done true [b]"},
		{revokeKeys("a"), "done false [b]"},
		{createKeys("a"), "done true [b a]"},
	} {
		res := r.at(t, 0, tt.command)[0]
		var names []string
		for _, k := range r.a.VirtualKeys().Keys {
			names = append(names, k.Key.Name)
		}
		if got := fmt.Sprint(res.Code, res.Changed, names); got != tt.want {
			t.Errorf("command %d: got %s (%s), want %s", i, got, res.Detail, tt.want)
		}
	}
}

// TestVirtualKeysAreBounded fills the table with keys that share one long list of models.
func TestVirtualKeysAreBounded(t *testing.T) {
	s := newState(upgradeTo(LatestVersion))
	c := createKeys(virtualKeyNames(0, 2)...).CreateVirtualKeys
	models := slices.Repeat([]string{strings.Repeat("m", 1<<10)}, virtualkeys.MaxBytes>>11)
	c.Keys[0].Models, c.Keys[1].Models = models, models
	const full = "virtual keys: the maximum is 200000 keys or 67108864 bytes: " +
		"revoke expired or unused keys"
	if res := s.createVirtualKeys(c); res.Code != CodeFull || res.Detail != full {
		t.Errorf("got %+v, want the table to be full", res)
	}
	if res := s.applyAt(0, createKeys("a", "c"))[0]; res.Code != CodeDone || res.Revision != 2 {
		t.Errorf("got %+v, want two keys", res)
	}
}

func TestInvalidVirtualKeyBreaksTheInvariant(t *testing.T) {
	s := newState(upgradeTo(LatestVersion))
	s.createVirtualKeys(&CreateVirtualKeys{Keys: []access.VirtualKey{{Name: "a", ExpiresUnix: -1}}})
	if checkVirtualKeys(s) == nil {
		t.Error("the key is not detected")
	}
}

func TestFrozenVirtualKeysDoNotChange(t *testing.T) {
	s := newState(upgradeTo(LatestVersion), createKeys("a", "b", "c"), revokeKeys("b"))
	want, image := snapshotOf(t, s), s.Freeze()
	s.applyAt(0, createKeys("d"), revokeKeys("a"), createKeys("e"))
	var got bytes.Buffer
	if err := image.Write(&got); err != nil || !bytes.Equal(got.Bytes(), want) {
		t.Errorf("the image changed with the state: %v", err)
	}
}

func TestVirtualKeysAreAudited(t *testing.T) {
	s := newState(upgradeTo(LatestVersion), createKeys("a"), createKeys("a"), revokeKeys("a", "a"),
		createKeys(virtualKeyNames(0, 100)...))
	var got []string
	for _, r := range s.Audit(AuditQuery{Action: "virtualkey"}) {
		got = append(got, fmt.Sprint(r.Action, " ", r.Target, ": ", r.Changes[0], ", ", r.Omitted))
	}
	want := `virtualkey.create : count: (none) -> 100, 0
virtualkey.revoke a: labels: org="o",team="a" -> (none), 0
virtualkey.create a: labels: (none) -> org="o",team="a", 0`
	if strings.Join(got, "\n") != want {
		t.Errorf("got\n%s\nwant\n%s", strings.Join(got, "\n"), want)
	}
}
