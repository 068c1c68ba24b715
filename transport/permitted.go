package transport

import (
	"context"
	"fmt"
	"slices"
	"time"

	"google.golang.org/grpc/peer"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/internal/certs"
	"github.com/leased-io/leased/lease"
)

// permitted is a Coordinator that does for each caller what it may do. All that changes anything
// goes through it, so a command that it does not know is for operators alone.
//
// It costs next to nothing while no rights are in force. Nobody is refused by what a leader
// believes that may be one no more: a state that is confirmed has the last word.
type permitted struct {
	Coordinator
	cluster Cluster         // for the time of changes
	log     *certs.QuietLog // nil: nobody is told

	rejections *rejections
}

// finding is what keeps a caller from something. The zero finding is nothing.
type finding struct {
	// what says what the caller may not do. Where it is told, its words do not depend on whether
	// anything exists.
	what string
	// permission, if set, is the missing permission as access files name it, and what is its object.
	permission string
	// unknown says that the answer is that there is no such session. Then what is for the log, and
	// empty if that is so.
	unknown bool
	// session is the index of that session in a batch of direct decisions.
	session int
	// token says that nobody has the token that was shown.
	token bool
}

// Propose implements Coordinator.
func (p permitted) Propose(ctx context.Context, cmd fsm.Command) (fsm.Result, error) {
	cmds := [1]fsm.Command{cmd}
	if p.mayRefuse(ctx, cmds[:]) {
		refused, err := p.judge(ctx, cmds[:])
		if err != nil {
			return fsm.Result{}, err
		}
		if refused[0] != (finding{}) {
			return p.refuse(ctx, refused[0])
		}
	}
	return p.Coordinator.Propose(ctx, p.withActor(ctx, cmd))
}

// ProposeAll implements Coordinator. What its caller may not do keeps no other command back.
func (p permitted) ProposeAll(ctx context.Context, cmds []fsm.Command) []Proposed {
	if !p.mayRefuse(ctx, cmds) {
		return p.Coordinator.ProposeAll(ctx, p.withActors(ctx, cmds))
	}
	all := make([]Proposed, len(cmds))
	refused, err := p.judge(ctx, cmds)
	var may []fsm.Command
	var places []int
	for i := range cmds {
		switch {
		case refused[i] == finding{}:
			may, places = append(may, cmds[i]), append(places, i)
		case err != nil:
			all[i].Err = err
		default:
			all[i].Result, all[i].Err = p.refuse(ctx, refused[i])
		}
	}
	if len(may) > 0 {
		for i, one := range p.Coordinator.ProposeAll(ctx, p.withActors(ctx, may)) {
			all[places[i]] = one
		}
	}
	return all
}

// mayRefuse reports whether the commands have to be judged: rights are in force, or one of them
// uses the session of another program.
func (p permitted) mayRefuse(ctx context.Context, cmds []fsm.Command) (may bool) {
	if p.Rights() != nil || provenOf(ctx).TokenOnly {
		return true
	}
	by := CallerOf(ctx)
	if by.Process == "" {
		return false
	}
	client := by.Number()
	p.View(func(st *fsm.State) {
		for i := range cmds {
			switch c := &cmds[i]; {
			case c.Acquire != nil:
				may = may || !st.MayUse(client, fsm.SessionOf(c.Acquire))
			case c.Return != nil:
				may = may || !st.MayUse(client, c.Return.Session)
			case c.Decide != nil:
				for _, session := range c.Decide.Sessions {
					may = may || !st.MayUse(client, session.ID)
				}
			}
		}
	})
	return may
}

// judge returns what keeps the caller from each command. The error says that this could not be
// found out of those for which something does. It also marks the forbidden items of batches.
func (p permitted) judge(ctx context.Context, cmds []fsm.Command) ([]finding, error) {
	refused, found := make([]finding, len(cmds)), false
	var grants access.Grants
	var restricted restrictedSessions
	look := func(st *fsm.State) {
		var known bool
		grants, known = st.Rights().Of(provenOf(ctx))
		found, restricted = false, findRestricted(grants, st, cmds)
		for i := range cmds {
			if refused[i] = (finding{token: true}); known {
				refused[i] = findingOf(grants, CallerOf(ctx), st, &cmds[i])
			}
			found = found || refused[i] != finding{}
		}
	}
	p.View(look)
	var err error
	if found {
		err = p.Read(ctx, func(st *fsm.State, _ budget.Instant) { look(st) })
	}
	// Forbidden items need no confirmed read: only a leader can commit their batch.
	for i := range cmds {
		if b := cmds[i].Decide; b != nil && restricted != nil && refused[i] == (finding{}) {
			p.warn(ctx, restricted.forbid(grants, b))
		}
		if b := cmds[i].Decide; b != nil && b.Updates != nil && refused[i] == (finding{}) {
			var f finding
			p.View(func(st *fsm.State) { f = voidForbiddenUpdates(grants, st, b.Updates) })
			p.warn(ctx, f)
		}
		if r := cmds[i].Shadow; r != nil && refused[i] == (finding{}) {
			p.warn(ctx, dropForbiddenEntries(grants, r))
		}
		if r := cmds[i].Spend; r != nil && refused[i] == (finding{}) {
			var f finding
			p.View(func(st *fsm.State) { f = forbidSpend(grants, st, r) })
			p.warn(ctx, f)
		}
	}
	return refused, err
}

// findingOf returns what keeps a caller from a command, and notes in it whose a new session is.
func findingOf(g access.Grants, by Caller, st *fsm.State, cmd *fsm.Command) finding {
	if cmd.Decide != nil {
		return batchFinding(g, by, st, cmd.Decide)
	}
	if g.Operates() && cmd.OpenSession == nil && cmd.Acquire == nil && cmd.Return == nil {
		return finding{}
	}
	mayNot := func(allowed bool, permission, name string) finding {
		if allowed {
			return finding{}
		}
		return lacks(permission, name)
	}
	switch {
	case cmd.OpenSession != nil:
		c := cmd.OpenSession
		c.Owner = g.Name
		if c.Parent { // each of its keys is checked when it is used
			return mayNot(g.MayLeaseSome(c.Budget, nil), "lease", c.Budget)
		}
		return mayNot(g.MayLease(c.Budget, labelsOf(c.Key, c.Labels)), "lease", c.Budget)
	case cmd.Acquire != nil:
		return acquireFinding(g, by, st, cmd.Acquire)
	case cmd.Return != nil: // who may lease no more still gives back
		_, refused := useOf(g, by, st, cmd.Return.Session)
		return refused
	case cmd.Reserve != nil:
		c := &cmd.Reserve.Whom
		return mayNot(g.MayLease(c.Budget, labelsOf(c.Key, c.Labels)), "lease", c.Budget)
	case cmd.Credit != nil:
		c := cmd.Credit
		return mayNot(g.MayCredit(c.Budget, labelsOf(c.Key, c.Labels)), "credit", c.Budget)
	case (cmd.Spend != nil || cmd.Shadow != nil) && g.MaySeeAny(): // judge checks each account
		return finding{}
	case cmd.Shadow != nil:
		return finding{what: "report shadow traffic of any budget"}
	case cmd.Spend != nil:
		return finding{what: "spend money from any budget"}
	case cmd.Settle != nil: // whoever knows the secret id, but a hold also needs the permission
		u, isHold := st.UseOfHold([16]byte(cmd.Settle.ID))
		return mayNot(!isHold || g.MayLease(u.Budget, u.Labels), "lease", u.Budget)
	case cmd.PutBudget != nil:
		b := cmd.PutBudget.Budget
		if f := mayNot(g.MayChange(b.Name, ""), "change", b.Name); f != (finding{}) {
			return f
		}
		// What its sessions lease is charged to the parent as well.
		mayDraw := b.Parent == "" || g.MayLease(b.Parent, nil) || st.ParentOf(b.Name) == b.Parent
		return mayNot(mayDraw, "lease", b.Parent)
	case cmd.DeleteBudget != nil:
		return mayNot(g.MayChange(cmd.DeleteBudget.Name, ""), "change", cmd.DeleteBudget.Name)
	case cmd.SetKeys != nil:
		c := cmd.SetKeys
		forbidden := func(key string) bool { return !g.MayChange(c.Budget, key) }
		return mayNot(!slices.ContainsFunc(c.KeyNames(), forbidden), "change", c.Budget)
	case cmd.CreateVirtualKeys != nil, cmd.RevokeVirtualKeys != nil:
		return virtualKeysFinding(g, st, cmd)
	case cmd.AddObjectSecret != nil: // the server has generated it
		return mayNot(g.MayReadObjectSecrets(), "read", access.VirtualKeys)
	case cmd.SetObjectOwners != nil:
		return objectOwnersFinding(g)
	case cmd.SetLimit != nil:
		return mayNot(g.MayChange(cmd.SetLimit.Budget, cmd.SetLimit.Key), "change", cmd.SetLimit.Budget)
	}
	return finding{what: "operate the cluster"}
}

// acquireFinding returns what keeps a caller from an Acquire. A session that its owner may use no
// more counts as unknown.
func acquireFinding(g access.Grants, by Caller, st *fsm.State, r *lease.Request) finding {
	u, refused := useOf(g, by, st, fsm.SessionOf(r))
	switch o := r.Open; {
	case refused != finding{}:
		return refused
	case o == nil && !g.MayLease(u.Budget, u.Labels), o != nil && !g.MayLeaseSome(u.Budget, nil):
		return finding{unknown: true, what: fmt.Sprintf("lease from budget %q anymore", u.Budget)}
	}
	return finding{}
}

// useOf returns what a session is of, or what keeps the caller from using it. To others than its
// owner, and than the program that has opened it, it does not exist. Programs that do not say who
// they are may call from any host, so nobody can tell whose their sessions are.
func useOf(
	g access.Grants, by Caller, st *fsm.State, id lease.SessionID,
) (fsm.SessionUse, finding) {
	u, known := st.UseOf(id)
	switch {
	case !known:
		return u, finding{unknown: true}
	case by.Process != "" && !st.MayUse(by.Number(), id):
		return u, finding{unknown: true, what: fmt.Sprintf("use session %d, which another program has "+
			"opened", id)}
	case u.Owner != "" && u.Owner != g.Name && !g.Operates():
		return u, finding{unknown: true, what: fmt.Sprintf("use session %d, which belongs to client %q",
			id, u.Owner)}
	}
	return u, finding{}
}

// labelsOf returns the labels of a session that is opened, of which a key is one.
func labelsOf(key string, labels budget.Labels) budget.Labels {
	if key != "" {
		return budget.Labels{{Name: "key", Value: key}}
	}
	return labels
}

// refuse says in the log who may not do what, and returns the answer.
func (p permitted) refuse(ctx context.Context, f finding) (fsm.Result, error) {
	p.warn(ctx, f)
	if f.unknown {
		return fsm.Result{Code: fsm.CodeUnknownSession, Limit: f.session}, nil
	}
	return fsm.Result{}, f.err(provenOf(ctx), p.Rights())
}

// warn logs and counts who may not do what. A session that does not exist is ignored.
func (p permitted) warn(ctx context.Context, f finding) {
	from, remote := peer.FromContext(ctx)
	if !remote || f.what == "" && !f.token {
		return
	}
	err := f.err(provenOf(ctx), p.Rights())
	p.rejections.add(err, time.Now())
	if p.log != nil {
		p.log.Warn("request rejected", "", from.Addr, err)
	}
}

// MayLook returns what a caller may see of what a node shows, or why that is nothing: an error that
// matches ErrUnknownToken or ErrNotAllowed.
func MayLook(rights *access.Rights, by access.Caller) (access.Grants, error) {
	switch g, known := rights.Of(by); {
	case !known:
		return g, finding{token: true}.err(by, rights)
	case !g.MaySeeAny():
		return g, finding{what: seeAny}.err(by, rights)
	default:
		return g, nil
	}
}

const needsRights = "a client without a certificate is accepted only while access control is " +
	"enabled: run 'leased access apply' with a certificate"

// err says who may not do what.
func (f finding) err(by access.Caller, rights *access.Rights) error {
	switch {
	case f.token && by.TokenOnly && !by.HasToken:
		return notAllowed{ErrUnknownToken, "a client without a certificate needs a token"}
	case f.token && by.TokenOnly && rights == nil:
		return notAllowed{ErrUnknownToken, needsRights}
	case f.token:
		return notAllowed{ErrUnknownToken, "the token is not known: it was replaced, or belongs to " +
			"another cluster"}
	}
	who := "a client without certificate or token"
	if g, _ := rights.Of(by); g.Name != "" {
		who = fmt.Sprintf("client %q", g.Name)
	}
	if f.permission != "" {
		return notAllowed{ErrNotAllowed, who + " lacks the " + f.permission + " permission on " + f.what}
	}
	return notAllowed{ErrNotAllowed, who + " lacks the permission to " + f.what}
}

// lacks returns the finding for a missing permission on a budget.
func lacks(permission, name string) finding {
	return finding{permission: permission, what: fmt.Sprintf("budget %q", name)}
}

// notAllowed is a refusal in words of its own, which matches is.
type notAllowed struct {
	is  error
	why string
}

func (n notAllowed) Error() string { return n.why }
func (n notAllowed) Unwrap() error { return n.is }
