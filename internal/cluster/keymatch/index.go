package keymatch

import (
	"math"
	"net/netip"
	"slices"

	"github.com/leased-io/leased/core/budget"
)

// Field identifies one setting of a key. Each value other than Block and Plan is the override of
// one limit, in the caller's numbering.
type Field uint64

// The settings that are not overrides.
const (
	Block Field = 0
	Plan  Field = math.MaxUint64
)

// Index finds the address and network keys whose settings apply to an account. It stores only the
// keys for which IsIndexed is true. The zero value is empty.
type Index struct {
	// contained has each field of a key once for each account name that contains the key.
	contained sortedSet
	// blocked has the sorted keys that block a network, and lengths counts them by prefix length.
	blocked map[netip.Prefix][]string
	lengths []int
}

// Set records whether a key has a field.
func (x *Index) Set(key string, field Field, present bool) {
	if !IsIndexed(key) {
		return
	}
	if x.blocked == nil {
		x.blocked, x.lengths = map[netip.Prefix][]string{}, make([]int, 129)
	}
	for _, name := range containers(key) {
		if present {
			x.contained.add(entry{name, field, key})
		} else {
			x.contained.remove(entry{name, field, key})
		}
	}
	if network, _ := Network(key); field == Block && !network.IsSingleIP() {
		x.lengths[network.Bits()] += setMember(x.blocked, network, key, present)
	}
}

// setMember adds a key to a sorted set or removes it, and returns the change of the set's size.
func setMember(sets map[netip.Prefix][]string, id netip.Prefix, key string, present bool) int {
	i, found := slices.BinarySearch(sets[id], key)
	switch {
	case present == found:
		return 0
	case present:
		sets[id] = slices.Insert(sets[id], i, key)
		return 1
	}
	if sets[id] = slices.Delete(sets[id], i, i+1); len(sets[id]) == 0 {
		delete(sets, id)
	}
	return -1
}

// Source is a key whose settings apply to an account, if it has any.
type Source struct {
	Key string
	// Block says that the key's block applies, and Amounts that its plan and overrides do.
	Block, Amounts bool
}

// AppendSources appends the sources of an account other than its own key, in order of precedence.
// The budget has the template t.
func (x *Index) AppendSources(sources []Source, t budget.Template, account string) []Source {
	name := Name(t, account)
	if name != account {
		sources = append(sources, Source{name, true, true})
	}
	lowest, blocker := make([]string, 0, 4), "" // the lowest key of each field, and that of Block
	for e := x.contained.ceiling(entry{name: name}); e != nil && e.name == name; {
		if lowest = append(lowest, e.key); e.field == Block {
			blocker = e.key
		} else if e.field == Plan { // the last field
			break
		}
		e = x.contained.ceiling(entry{name: name, field: e.field + 1})
	}
	slices.Sort(lowest)
	for _, key := range slices.Compact(lowest) {
		sources = append(sources, Source{key, key == blocker, true})
	}
	if len(x.blocked) == 0 {
		return sources
	}
	if member, ok := Network(name); ok {
		for bits := member.Bits() - 1; bits >= 0; bits-- {
			if x.lengths[bits] == 0 {
				continue
			}
			if keys := x.blocked[netip.PrefixFrom(member.Addr(), bits).Masked()]; keys != nil {
				sources = append(sources, Source{Key: keys[0], Block: true})
			}
		}
	}
	return sources
}
