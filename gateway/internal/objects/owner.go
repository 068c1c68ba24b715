package objects

import (
	"fmt"
	"slices"
	"strings"

	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/gateway/internal/virtualkey"
	"github.com/leased-io/leased/internal/wildcard"
)

// TeamLabel is the label of a virtual key that names the owner of its objects.
const TeamLabel = "team"

// Caller identifies the owner of a request's objects.
type Caller struct {
	Key *virtualkey.Key
	// Qualifiers are the labels before TeamLabel in the limits' key templates, such as "org".
	Qualifiers []string
	// HasOldToken is set for a key without labels whose objects once belonged to its name.
	HasOldToken bool
	// Host is the gateway's host name, as the caller has addressed it.
	Host string
}

// Owner returns the owner of a key's new objects: its team with the qualifiers, or else the set of
// its labels, or else the key itself. The result is part of every encrypted ID, so its format must
// not change.
func Owner(key *virtualkey.Key, qualifiers []string) string {
	switch team := key.Labels[TeamLabel]; {
	case team != "" && len(qualifiers) == 0:
		return "team " + team
	case team != "":
		labels := map[string]string{TeamLabel: team}
		for _, name := range qualifiers {
			labels[name] = key.Labels[name]
		}
		return fmt.Sprintf("tenant %q", labels) // in the order of their names
	case len(key.Labels) > 0:
		return fmt.Sprintf("labels %q", key.Labels)
	}
	return fmt.Sprintf("token %x", key.Hash[:]) // another caller may get the name later
}

// isLegacy reports whether the caller may use objects that have no owner.
func (s *Scope) isLegacy() bool {
	labels, teams := s.caller.Key.Labels, s.policy.LegacyTeams
	var path []string
	for _, name := range s.caller.Qualifiers {
		path = append(path, labels[name])
	}
	return wildcard.MatchAny(teams, labels[TeamLabel]) ||
		wildcard.MatchAny(teams, strings.Join(append(path, labels[TeamLabel]), "/"))
}

// owner is the caller's current owner, or one under which it may have created objects earlier.
type owner struct {
	name       string
	qualifiers []string
	ciphers    []idCipher // one for each secret; derived on first use
}

// owner returns the caller's current owner for 0, and then the earlier ones, or nil after the
// last. Key templates change, so any subset of a key's labels may have been its qualifiers.
func (s *Scope) owner(i int) *owner {
	c := &s.caller
	if s.owners == nil {
		s.owners = []*owner{{name: Owner(c.Key, c.Qualifiers)}}
	}
	if i > 0 && len(s.owners) == 1 {
		if c.HasOldToken {
			s.owners = append(s.owners, &owner{name: "key " + c.Key.Name})
		}
		subsets := [][]string{nil} // at most 32, by access.MaxVirtualKeyLabels
		for name := range c.Key.Labels {
			for _, subset := range subsets {
				if name != TeamLabel && c.Key.Labels[TeamLabel] != "" {
					subsets = append(subsets, append(slices.Clip(subset), name))
				}
			}
		}
		for _, subset := range subsets {
			s.owners = append(s.owners, &owner{name: Owner(c.Key, subset), qualifiers: subset})
		}
	}
	if i >= len(s.owners) {
		return nil
	}
	return s.owners[i]
}

func (s *Scope) ciphers(o *owner) []idCipher {
	if o.ciphers == nil {
		for _, secret := range s.secrets {
			o.ciphers = append(o.ciphers, newIDCipher(secret, o.name))
		}
	}
	return o.ciphers
}

// hash returns the owner's form in the index, whose lowest bit is free.
func (o *owner) hash() uint64 { return indexHash(o.name) << 1 }

// owned returns the object of an index entry, and whether the entry gives it to the caller. An
// earlier owner that lacks a current qualifier may have been another tenant, so its entries are
// only for legacy teams.
func (s *Scope) owned(id string, e access.ObjectOwner) (object, bool) {
	o := objectOf(id, e)
	for i := 0; e.Owner > deletedOwner && s.owner(i) != nil; i++ {
		if candidate := s.owners[i]; candidate.hash() == e.Owner&^1 {
			lacks := func(name string) bool { return !slices.Contains(candidate.qualifiers, name) }
			o.owner = i
			return o, i == 0 || s.caller.Key.Labels[TeamLabel] == "" ||
				!slices.ContainsFunc(s.caller.Qualifiers, lacks) || s.isLegacy()
		}
	}
	return o, false
}
