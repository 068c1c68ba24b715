package fsm_test

import (
	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/fsm"
)

func init() {
	register(
		generator{"put access", 2, (*world).putAccess},
		generator{"virtual keys", 3, (*world).changeVirtualKeys},
		generator{"object secrets", 1, (*world).addObjectSecret},
	)
}

// operatorToken is the token with which backups are taken and restored.
const operatorToken = "token-of-the-operator"

// clients returns an access policy, which may be empty.
func (w *world) clients() []access.Client {
	scopes := func() []access.Scope {
		return pick(w, nil, []access.Scope{{Budget: "*"}},
			[]access.Scope{{Budget: childBudget, Labels: map[string]string{"key": "k*"}}})
	}
	ops := access.Client{Name: "ops", Operate: true,
		Tokens: []access.TokenHash{access.HashToken(operatorToken)}}
	app := access.Client{Name: "app", Tokens: []access.TokenHash{access.HashToken("app")},
		Lease: scopes(), Change: scopes(), Read: scopes(), Credit: scopes(), Backup: w.oneIn(3)}
	return pick(w, nil, []access.Client{ops}, []access.Client{ops, app}, []access.Client{app, ops})
}

func (w *world) putAccess() {
	_, revision := w.state.Access()
	w.batch(fsm.Command{PutAccess: &fsm.PutAccess{Clients: w.clients(), Expect: w.expect(revision),
		Open: w.oneIn(2)}})
}

func (w *world) changeVirtualKeys() {
	name := pick(w, keyNames...)
	k := access.VirtualKey{Name: name, Hash: access.HashToken(name)}
	if w.state.VirtualKeyByName(name) != nil && !w.oneIn(4) {
		w.batch(fsm.Command{RevokeVirtualKeys: &fsm.RevokeVirtualKeys{
			Hashes: []access.TokenHash{k.Hash, access.HashToken("unknown")}}})
		return
	}
	if w.oneIn(2) {
		k.Labels, k.Models = map[string]string{"team": "a"}, []string{"model-*"}
		k.CreatedUnix, k.ExpiresUnix = startOfTest.Unix(), startOfTest.Unix()+3600
		k.LowPriority, k.AllowFiles, k.AllowBatches = true, true, true
	}
	w.batch(fsm.Command{CreateVirtualKeys: &fsm.CreateVirtualKeys{Keys: []access.VirtualKey{k}}})
}

func (w *world) addObjectSecret() {
	secret := access.HashToken(pick(w, keyNames...))
	w.batch(fsm.Command{AddObjectSecret: &fsm.AddObjectSecret{Secret: secret[:], IfNone: w.oneIn(2),
		SinceUnix: pick[int64](w, 0, 20, 30)}})
	change := &access.ObjectIndex{SinceUnix: pick[int64](w, 0, 10, 40)}
	for range 3 {
		change.Owners = append(change.Owners, access.ObjectOwner{
			Object: pick[uint64](w, 0, 1, 1<<20, 1<<63), Owner: pick[uint64](w, 0, 1, 1<<63), Home: 7})
	}
	w.batch(fsm.Command{SetObjectOwners: change})
}
