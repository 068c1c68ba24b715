package objects

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/client/llm/dialect"
)

// maxPresented bounds the IDs of a request whose form a scope remembers for the response.
const maxPresented = 4096

// Policy has the operator's settings.
type Policy struct {
	// LegacyTeams are patterns of the teams that may use objects without an owner.
	LegacyTeams []string
	// IsProviderHost reports whether the URLs of a lower-case host name may name stored objects.
	IsProviderHost func(host string) bool
}

// Scope translates the IDs of one request or WebSocket. It is not safe for concurrent use.
type Scope struct {
	secrets []access.ObjectSecret // the last one encrypts
	caller  Caller
	route   Route
	policy  Policy
	// lookUp is Index.lookUp for the duration of the request.
	lookUp func(limit time.Duration, ids ...string) (map[string]access.ObjectOwner, error)
	// onRootID, if set, gets the provider's ID of the response's object once.
	onRootID    func(id string)
	parsedInput bool // the request uploads an input file, all of whose IDs are checked

	owners     []*owner          // see owner
	presented  map[string]string // the caller's form of known IDs, by the provider's form
	translates bool              // the two forms of such an ID differ
	path       object            // the object in the path
	ownsPath   bool
	claims     []claim         // those that are not checked yet
	denial     *dialect.Denial // the first since TakeDenial
	required   Home
	preferred  Home
}

// NewScope returns the scope of a request. Without secrets it encrypts nothing, and no object has
// an owner.
func (x *Index) NewScope(
	ctx context.Context, secrets []access.ObjectSecret, c Caller, route Route, p Policy,
) *Scope {
	return &Scope{secrets: secrets, caller: c, route: route, policy: p,
		lookUp: func(limit time.Duration, ids ...string) (map[string]access.ObjectOwner, error) {
			return x.lookUp(ctx, limit, ids...)
		}}
}

// Lists reports whether the request is for a provider account's list, which needs a List.
func (s *Scope) Lists() bool { return s.route.lists }

// Homes returns the home of the first stored object that the request names, and that of the last
// item that it repeats. An item may carry its content, so other deployments may accept it too.
func (s *Scope) Homes() (required, preferred Home) { return s.required, s.preferred }

// TakeDenial returns a denial if an ID since the last call was not the owner's, or nil. It waits
// for the cluster if it needs an index entry that is not cached.
func (s *Scope) TakeDenial() *dialect.Denial {
	s.checkClaims()
	denial := s.denial
	s.denial = nil
	return denial
}

func (s *Scope) deny(reason dialect.Reason, format string, args ...any) {
	if s.denial == nil {
		s.denial = &dialect.Denial{Reason: reason, Message: fmt.Sprintf(format, args...)}
	}
}

// denyID gives the same denial for an object of another owner and for one without an owner.
func (s *Scope) denyID(id string) {
	if len(s.secrets) == 0 {
		s.deny(dialect.Unavailable, "the gateway cannot check the owner of object %.200q: it has not "+
			"loaded the cluster's secret", id)
		return
	}
	s.deny(dialect.NotFound, "object %.200q was not found: virtual key %q can use only the objects "+
		"that its team has created through the gateway, and older ones if legacy_object_teams names "+
		"the team", id, s.caller.Key.Name)
}

// decrypt returns the provider's form of the owner's ID, and any other word unchanged.
func (s *Scope) decrypt(id string, isItem bool) string {
	if !isEncrypted(id) {
		return id
	}
	o, ok := s.decryptObject(id)
	if !ok {
		s.denyID(id)
		return id
	}
	s.use(o, id, isItem)
	return o.id
}

// decryptObject tries each owner and secret, unless the request is denied already.
func (s *Scope) decryptObject(id string) (object, bool) {
	for i := 0; s.denial == nil && s.owner(i) != nil; i++ {
		for _, c := range slices.Backward(s.ciphers(s.owners[i])) {
			if o, ok := c.decrypt(id); ok {
				o.owner = i
				return o, true
			}
		}
	}
	return object{}, false
}

// use notes that the request names one of the owner's objects or items by an ID.
func (s *Scope) use(o object, id string, isItem bool) {
	if id == o.id {
		s.presentAs(id, s.callerID(o))
	} else {
		s.presentAs(o.id, id)
	}
	if isItem {
		s.preferred = o.home
		return
	}
	s.required = cmp.Or(s.required, o.home)
	if id == s.route.id {
		s.path, s.ownsPath = o, true
	}
}

// present fixes the caller's form of an object's ID for the rest of the request.
func (s *Scope) present(o object) { s.presentAs(o.id, s.callerID(o)) }

func (s *Scope) presentAs(providerID, callerID string) {
	if s.presented == nil || len(s.presented) == maxPresented {
		s.presented = map[string]string{} // a WebSocket needs its latest IDs
	}
	s.presented[providerID] = callerID
	s.translates = s.translates || providerID != callerID
}

// encrypt returns the caller's form of a provider's ID.
func (s *Scope) encrypt(o object) string {
	if id, found := s.presented[o.id]; found {
		return id
	}
	return s.callerID(o)
}

func (s *Scope) callerID(o object) string {
	if o.plain || o.id == "" || isEncrypted(o.id) {
		return o.id
	}
	return s.ciphers(s.owner(o.owner))[len(s.secrets)-1].encrypt(o)
}

// parent returns the object from which the parts in a deployment's response inherit their home and
// owner: the one in the path, or else a new one. The parts of an object without an owner have none.
func (s *Scope) parent(home Home) object {
	return object{home: cmp.Or(s.path.home, home), owner: s.path.owner,
		plain: s.route.id != "" && !s.ownsPath}
}

// asPresented returns the caller's form of an ID of the request, and any other word unchanged.
func (s *Scope) asPresented(_, word string) string { return cmp.Or(s.presented[word], word) }
