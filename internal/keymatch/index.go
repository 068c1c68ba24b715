package keymatch

import (
	"math"
	"net/netip"
	"slices"

	"github.com/leased-io/leased/budget"
)

// Field identifies one setting of a key. It is Block, Plan or a result of Override.
type Field uint64

// The settings that are not overrides.
const (
	Block Field = 0
	Plan  Field = math.MaxUint64
)

// Override returns the field of an override. The caller numbers the limits from 1. An amount of 0
// has its own field, so that another spelling of a network cannot hide it.
func Override(limit uint64, amount budget.Credits) Field {
	return Field(2*limit + uint64(min(amount, 1)))
}

// Index finds the address and network keys whose settings apply to an account. It stores only the
// keys for which IsIndexed is true. The zero value is empty.
type Index struct {
	// contained has each field of a key once for each account name that contains the key.
	contained sortedSet
	// networks has the fields of the keys that spell each network, as entries without a name.
	// lengths counts the networks by prefix length.
	networks map[netip.Prefix]sortedSet
	lengths  []int
}

// Set records whether a key has a field.
func (x *Index) Set(key string, field Field, present bool) {
	if !IsIndexed(key) {
		return
	}
	for _, name := range containers(key) {
		x.contained.set(entry{name, field, key}, present)
	}
	network, _ := Network(key)
	if network.IsSingleIP() {
		return
	}
	if x.networks == nil {
		x.networks, x.lengths = map[netip.Prefix]sortedSet{}, make([]int, 129)
	}
	before, fields := len(x.networks), x.networks[network]
	fields.set(entry{field: field, key: key}, present)
	x.networks[network] = fields
	if len(fields) == 0 {
		delete(x.networks, network)
	}
	x.lengths[network.Bits()] += len(x.networks) - before
}

// Source is a key whose settings apply to an account, if it has any.
type Source struct {
	Key string
	// Block says that the key's block applies.
	Block bool
	// Wider says that the key is a network that contains the account.
	Wider bool
}

// HasAmounts reports whether the key's plan and overrides apply to an account that has the given
// plan, or "", from the earlier sources. An override of 0 in a wider network applies regardless.
func (s Source) HasAmounts(plan string) bool { return !s.Wider || plan == "" }

// AppendSources appends the sources of an account other than its own key, in order of precedence.
// The budget has the template t.
func (x *Index) AppendSources(sources []Source, t budget.Template, account string) []Source {
	name := Name(t, account)
	if name != account {
		sources = append(sources, Source{Key: name, Block: true})
	}
	sources = x.contained.appendLowest(sources, name, false)
	if len(x.networks) == 0 {
		return sources
	}
	return x.AppendNetworks(sources, Enclosing(name))
}

// AppendNetworks appends the keys of a network and of those that contain it, the smallest first.
func (x *Index) AppendNetworks(sources []Source, network netip.Prefix) []Source {
	for bits := network.Bits(); bits >= 0 && len(x.networks) > 0; bits-- {
		if x.lengths[bits] > 0 {
			fields := x.networks[netip.PrefixFrom(network.Addr(), bits).Masked()]
			sources = fields.appendLowest(sources, "", true)
		}
	}
	return sources
}

// appendLowest appends the lowest key of each field among the entries with a name, in key order.
func (s sortedSet) appendLowest(sources []Source, name string, wider bool) []Source {
	lowest, blocker := make([]string, 0, 4), "" // the lowest key of each field, and that of Block
	for e := s.ceiling(entry{name: name}); e != nil && e.name == name; {
		if lowest = append(lowest, e.key); e.field == Block {
			blocker = e.key
		} else if e.field == Plan { // the last field
			break
		}
		e = s.ceiling(entry{name: name, field: e.field + 1})
	}
	slices.Sort(lowest)
	for _, key := range slices.Compact(lowest) {
		sources = append(sources, Source{key, key == blocker, wider})
	}
	return sources
}
