package fsm

import (
	"fmt"
	"reflect"
	"slices"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/lease"
)

// PutAccess replaces who may do what.
type PutAccess struct {
	Clients []access.Client `cbor:"1,keyasint,omitempty"`
	// Expect is the revision that is replaced, which is 0 before the first.
	Expect uint64 `cbor:"2,keyasint,omitempty"`
	// Open says that it is meant if nobody operates the cluster any more, so that everybody may do
	// everything.
	Open bool `cbor:"3,keyasint,omitempty"`
}

// accessItem is who may do what, as it is in snapshots. What it refers to never changes.
type accessItem struct {
	Revision uint64          `cbor:"1,keyasint"` // counts the changes
	Clients  []access.Client `cbor:"2,keyasint,omitempty"`

	rights *access.Rights
}

func newAccessItem(revision uint64, clients []access.Client) accessItem {
	clients = access.Canonical(clients)
	return accessItem{revision, clients, access.NewRights(clients)}
}

// putAccess changes who may do what. Whoever asks for it is judged before it is proposed.
func (s *State) putAccess(c *PutAccess) Result {
	next := newAccessItem(s.access.Revision+1, c.Clients)
	switch {
	case reflect.DeepEqual(next.Clients, s.access.Clients): // a retry finds its own work
		return Result{Code: CodeDone, Revision: s.access.Revision}
	case c.Expect != s.access.Revision:
		return Result{Code: CodeConflict, Revision: s.access.Revision}
	case s.access.rights != nil && next.rights == nil && !c.Open:
		return Result{Code: CodeInvalid, Detail: "clients: none of them operates the cluster, so that " +
			"everybody could do everything: say so if it is meant"}
	}
	s.access = next
	return Result{Code: CodeDone, Revision: next.Revision, Changed: true}
}

// Rights returns who may do what. They are nil while everybody may do everything, and never change.
func (s *State) Rights() *access.Rights { return s.access.rights }

// Access returns what Rights are made of, and its revision. The clients are read-only.
func (s *State) Access() (clients []access.Client, revision uint64) {
	return s.access.Clients, s.access.Revision
}

// SessionUse is who uses what by a session.
type SessionUse struct {
	Owner  string // nobody else may use it; empty: it is nobody's
	Budget string
	Labels budget.Labels
	Parent bool // it is a parent session, which stands for all keys of the budget
}

// UseOf returns who uses what by a session, or false if there is no such session.
func (s *State) UseOf(id lease.SessionID) (SessionUse, bool) {
	ss := s.sessions[id]
	if ss == nil {
		return SessionUse{}, false
	}
	return SessionUse{ss.Owner, ss.Budget, ss.labels(), ss.Family != nil}, true
}

// Below returns the names of a budget and of all below it.
func (s *State) Below(name string) []string { return s.descendants(name) }

// ParentOf returns the name of the budget above another one, or "" if there is none.
func (s *State) ParentOf(name string) string {
	if p := s.budgets[name]; p != nil {
		return p.Parent
	}
	return ""
}

func hasBackupPermission(clients []access.Client) bool {
	return slices.ContainsFunc(clients, func(c access.Client) bool { return c.Backup })
}

// accessOK: rights are valid and came with their version, and so did the owners of sessions.
func accessOK(s *State) error {
	if !s.version.has(featureAccessControl) && s.access.Revision > 0 {
		return fmt.Errorf("there are rights at version %d", s.version)
	}
	if !s.version.has(featureBackupPermission) && hasBackupPermission(s.access.Clients) {
		return fmt.Errorf("a client has the backup permission at version %d", s.version)
	}
	if err := access.Validate(s.access.Clients); err != nil {
		return err
	}
	if s.access.Revision == 0 && len(s.access.Clients) > 0 {
		return fmt.Errorf("%d clients have rights at revision 0", len(s.access.Clients))
	}
	for id, ss := range s.sessions {
		if ss.Owner != "" && !s.version.has(featureAccessControl) {
			return fmt.Errorf("session %d is %q's at version %d", id, ss.Owner, s.version)
		}
	}
	return nil
}
