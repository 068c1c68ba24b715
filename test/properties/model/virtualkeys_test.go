package model

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/client/admin"
)

// This file has the gateway's virtual keys. Their rules come from docs/llm/teams-and-spend.md.

// keyCopy follows the virtual keys as a gateway does, across restarts and restores.
type keyCopy struct {
	cursor admin.VirtualKeyCursor
	keys   map[uint64]access.VirtualKey
}

func (w *world) createVirtualKey(s step) {
	w.startNodes()
	name, as := s.get("key"), s.get("as")
	k := access.VirtualKey{Name: name, Hash: access.HashToken(fmt.Sprint(len(w.Transcript))),
		Labels: map[string]string{"team": s.get("client")}}
	if lasts := s.duration("for"); lasts > 0 {
		k.ExpiresUnix = w.clock.now().Add(lasts).Unix()
	}
	var want error
	if _, exists := w.virtualKeys[name]; as != "operator" {
		want = admin.ErrNotAllowed
	} else if exists {
		want = admin.ErrConflict
	} else {
		w.virtualKeys[name] = k
	}
	w.changeVirtualKeys(as, want, want == nil, func(ctx context.Context, c *admin.Client) error {
		return c.CreateVirtualKeys(ctx, []access.VirtualKey{k}, nil)
	})
}

func (w *world) revokeVirtualKey(s step) {
	w.startNodes()
	name, as := s.get("key"), s.get("as")
	k, exists := w.virtualKeys[name]
	found, err := w.operator().FindVirtualKeys(w.t.Context(), []string{name}, nil)
	if w.check(err); exists != (len(found) == 1) {
		w.violate("report", nil, "found %+v, want %+v", found, k)
	}
	want := admin.ErrNotAllowed
	if as == "operator" {
		want = nil
		delete(w.virtualKeys, name)
	}
	w.changeVirtualKeys(as, want, exists && want == nil,
		func(ctx context.Context, c *admin.Client) error { return c.RevokeVirtualKeys(ctx, k.Hash) })
}

// changeVirtualKeys makes a change, and repeats it, which must change nothing.
func (w *world) changeVirtualKeys(
	as string, want error, changes bool, do func(context.Context, *admin.Client) error,
) {
	for _, changed := range []bool{changes, false} {
		err := w.change("", as, func(ctx context.Context) (bool, error) {
			return changed, do(ctx, w.operators[as].Admin())
		})
		if !errors.Is(err, want) {
			w.violate("refusal", nil, "got %v, want %v", err, want)
		}
	}
	w.verifyVirtualKeys()
}

// verifyVirtualKeys compares the model with a new listing, and with the copy after its next page.
func (w *world) verifyVirtualKeys() {
	listed, err := w.operator().VirtualKeys(w.t.Context(), nil)
	w.check(err)
	page, err := w.operator().SyncVirtualKeys(w.t.Context(), w.keyCopy.cursor)
	w.check(err)
	if w.keyCopy.cursor = page.Next; page.Restart {
		w.keyCopy.keys = map[uint64]access.VirtualKey{}
	}
	for _, serial := range page.Revoked {
		delete(w.keyCopy.keys, serial)
	}
	maps.Copy(w.keyCopy.keys, page.Created)
	verify := func(property string, keys []access.VirtualKey) {
		differs := len(keys) != len(w.virtualKeys)
		for _, k := range keys {
			want := w.virtualKeys[k.Name]
			differs = differs || !k.Equal(&want)
		}
		if differs {
			w.violate(property, nil, "got virtual keys %+v, want %+v", keys, w.virtualKeys)
		}
	}
	verify("persistence", listed)
	verify("report", slices.Collect(maps.Values(w.keyCopy.keys)))
}
