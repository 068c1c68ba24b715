package twin

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"strings"
)

// From version 9, an account also has the settings of other keys: those of its name, which lacks
// the prefix "%2:" to "%9:", and those of the addresses in it. It has the blocks of the networks
// around it, and from version 10 their plans and overrides. Events name the key that stores a
// setting, so the checker resolves them itself.

// resolvesNames is the version of the rules from which this file applies.
const resolvesNames = 9

// inheritsAmounts is the version of the rules from which the members of a network have its amounts.
const inheritsAmounts = 10

// addressKeys has the keys of a budget that are addresses or networks and have ever had settings.
type addressKeys struct {
	inside   map[string][]string // sorted, by the name of an account that contains them
	networks map[netip.Prefix][]string
}

// setVersion puts a version in force at the instant of an entry, which m.T has not reached yet. The
// upgrades to resolvesNames and inheritsAmounts change the rates of accounts.
func (m *model) setVersion(version int, at int64) {
	defer func(previous int64) { m.T = previous }(m.T)
	m.T = at
	starts := m.version < resolvesNames && version >= resolvesNames
	inherits := m.version < inheritsAmounts && version >= inheritsAmounts
	for _, l := range m.inForce {
		if l.hasKeyRates() && (starts || inherits && m.names[l.budget] != nil) {
			defer m.changeRates(l, "")()
		}
	}
	m.version = version
}

func parseNetwork(key string) (netip.Prefix, bool) {
	network, err := netip.ParsePrefix(key)
	if address, e := netip.ParseAddr(key); e == nil && address.Zone() == "" {
		network, err = netip.PrefixFrom(address, address.BitLen()), nil
	}
	if address := network.Addr(); address.Is4In6() && network.Bits() >= 96 {
		network = netip.PrefixFrom(address.Unmap(), network.Bits()-96)
	}
	return network.Masked(), err == nil
}

// namesOf returns the names of the accounts that have all settings of a key.
func namesOf(key string) []string {
	names := []string{key}
	network, ok := parseNetwork(key)
	if ok && network.IsSingleIP() {
		names = append(names, network.Addr().String())
	}
	if ok && (network.Addr().Is6() || !network.IsSingleIP()) {
		names = append(names, network.String())
	}
	for _, bits := range []int{64, 56, 48} {
		if ok && bits < network.Bits() {
			names = append(names, netip.PrefixFrom(network.Addr(), bits).Masked().String())
		}
	}
	return names
}

// indexName records that a key may have settings.
func (m *model) indexName(budget, key string) {
	network, ok := parseNetwork(key)
	if !ok || !strings.ContainsAny(key, ":/") {
		return
	}
	if m.names == nil {
		m.names = map[string]*addressKeys{}
	}
	if m.names[budget] == nil {
		m.names[budget] = &addressKeys{map[string][]string{}, map[netip.Prefix][]string{}}
	}
	add := func(keys []string) []string {
		if i, found := slices.BinarySearch(keys, key); !found {
			return slices.Insert(keys, i, key)
		}
		return keys
	}
	index := m.names[budget]
	for _, name := range namesOf(key) {
		if name != key {
			index.inside[name] = add(index.inside[name])
		}
	}
	index.networks[network] = add(index.networks[network])
}

// labelStarts returns the offsets of the labels in a key, and how the key spells "%" and ":".
func (f family) labelStarts(key string) (starts []int, percent, colon string) {
	if len(f.labels()) < 2 {
		before, _, _ := strings.Cut(f.template, "{")
		return []int{min(len(before), len(key))}, "%", ":"
	}
	at := 0
	for _, p := range f.pieces {
		if !p.isLabel {
			at = min(len(key), at+len(p.text))
			continue
		}
		starts = append(starts, at)
		at += strings.IndexAny(key[at:]+"/", "/:|,;@#")
	}
	return starts, "%25", "%3A"
}

// nameOf returns an account's key without its first prefix of an alternative.
func (l *limit) nameOf(account string) string {
	if !strings.Contains(account, "%") {
		return account
	}
	starts, percent, colon := l.m.families[l.budget].labelStarts(account)
	for _, at := range starts {
		for n := 2; n <= 9; n++ {
			if rest, ok := strings.CutPrefix(account[at:], percent+strconv.Itoa(n)+colon); ok {
				return account[:at] + rest
			}
		}
	}
	return account
}

// accountsOf returns the accounts whose amounts may depend on the settings of a key.
func (l *limit) accountsOf(key string) (accounts []string) {
	for _, name := range namesOf(key) {
		accounts = append(accounts, name)
		starts, percent, colon := l.m.families[l.budget].labelStarts(name)
		for _, at := range starts {
			for n := 2; n <= 9; n++ {
				accounts = append(accounts, name[:at]+percent+strconv.Itoa(n)+colon+name[at:])
			}
		}
	}
	return accounts
}

// firstKey returns the first key, in order of precedence, that applies to an account and has a
// setting. It returns the account if there is none.
func (l *limit) firstKey(account string, has func(key string) bool) string {
	if l.m.version < resolvesNames || has(account) {
		return account
	}
	name := l.nameOf(account)
	if name != account && has(name) {
		return name
	}
	if index := l.m.names[l.budget]; index != nil {
		if i := slices.IndexFunc(index.inside[name], has); i >= 0 {
			return index.inside[name][i]
		}
		return cmp.Or(l.firstNetwork(account, name, has), account)
	}
	return account
}

// firstNetwork returns the key of the smallest network around an account that has a setting, or "".
// The search ends at the first key with a plan.
func (l *limit) firstNetwork(account, name string, has func(key string) bool) string {
	index := l.m.names[l.budget]
	hasPlan := func(key string) bool { return l.m.keys[l.budget][key].plan != "" }
	if hasPlan(account) || hasPlan(name) || slices.ContainsFunc(index.inside[name], hasPlan) {
		return ""
	}
	for _, key := range l.networksAround(name) {
		if has(key) {
			return key
		} else if hasPlan(key) {
			break
		}
	}
	return ""
}

// networksAround returns the keys of the networks whose amounts a name inherits, smallest first.
func (l *limit) networksAround(name string) (keys []string) {
	index := l.m.names[l.budget]
	if index == nil || l.m.version < inheritsAmounts {
		return nil
	}
	member, ok := parseNetwork(name)
	for bits := member.Bits() - 1; ok && bits >= 0; bits-- {
		keys = append(keys, index.networks[netip.PrefixFrom(member.Addr(), bits).Masked()]...)
	}
	return keys
}

// membersOf returns the accounts with a bucket or a watch that inherit the amounts of a network.
func (l *bucketLimit) membersOf(key string) (members []string) {
	network, ok := parseNetwork(key)
	if !ok || network.IsSingleIP() || l.m.version < inheritsAmounts {
		return nil
	}
	accounts := slices.AppendSeq(slices.Collect(maps.Keys(l.buckets)), maps.Keys(l.watches))
	return slices.DeleteFunc(accounts, func(account string) bool {
		member, ok := parseNetwork(l.nameOf(account))
		return !ok || !network.Contains(member.Addr())
	})
}

// overriddenBy returns the key whose override of l applies to an account. A network's override of 0
// outranks any positive amount.
func (l *limit) overriddenBy(account string) string {
	if len(l.own) == 0 {
		return account
	}
	first := l.firstKey(account, func(key string) bool { _, has := l.own[key]; return has })
	for _, key := range append([]string{first}, l.networksAround(l.nameOf(account))...) {
		if own, has := l.own[key]; has && own.amount == 0 {
			return key
		}
	}
	return first
}

// sizedBy returns the key whose override of l gives an account its size, if that is positive.
func (l *limit) sizedBy(account string) string {
	if len(l.own) == 0 {
		return account
	}
	around := l.networksAround(l.nameOf(account))
	first := l.firstKey(account, func(key string) bool {
		_, has := l.own[key]
		return has && !slices.Contains(around, key)
	})
	if l.own[first].amount > 0 || len(around) == 0 {
		return first
	}
	isPositive := func(key string) bool { return l.own[key].amount > 0 }
	return cmp.Or(l.firstNetwork(account, l.nameOf(account), isPositive), first)
}

// settingsOf returns the plan of an account, and the longest of its blocks.
func (l *limit) settingsOf(account string) keySettings {
	keys := l.m.keys[l.budget]
	if len(keys) == 0 || l.m.version < resolvesNames {
		return keys[account]
	}
	hasPlan := func(key string) bool { return keys[key].plan != "" }
	k := keySettings{plan: keys[l.firstKey(account, hasPlan)].plan}
	addBlock := func(candidates ...string) {
		i := slices.IndexFunc(candidates, func(key string) bool { return keys[key].blocked })
		if i < 0 {
			return
		}
		if b := keys[candidates[i]]; !k.blocked || k.lapse > 0 && cmp.Or(b.lapse, k.lapse+1) > k.lapse {
			k.blocked, k.lapse = true, b.lapse
		}
	}
	name := l.nameOf(account)
	addBlock(account)
	addBlock(name)
	if index := l.m.names[l.budget]; index != nil {
		addBlock(index.inside[name]...)
		member, ok := parseNetwork(name)
		for bits := 0; ok && bits < member.Bits(); bits++ {
			addBlock(index.networks[netip.PrefixFrom(member.Addr(), bits).Masked()]...)
		}
	}
	return k
}
