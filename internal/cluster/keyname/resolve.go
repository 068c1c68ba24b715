package keyname

import (
	"iter"
	"slices"
	"strings"

	"github.com/leased-io/leased/core/budget"
	"github.com/leased-io/leased/internal/cluster/accountkey"
	"github.com/leased-io/leased/internal/cluster/keymatch"
)

// maxAlternative is the last alternative of a rule that keymatch gives a name.
const maxAlternative = 9

// Usage says which stored keys of one budget have usage. Both functions are point lookups.
type Usage struct {
	// Current reports usage or debt that still counts, and Past a row in the usage history.
	Current, Past func(key string) bool
}

// Resolve returns the stored keys of the accounts of the caller with a name, or nil if none has
// usage. The leader calls it for every API that reads, resets or credits an account by name.
//
// The first spelling of the name that has usage wins, and the name itself is the first. So a stored
// key names its own account, and an IPv6 address names only the smallest network that counts it.
// An address or a hash is the same caller in every alternative of a rule. Other text may be a user
// in one alternative and a client's header in the next, so it has only its first account.
func Resolve(budgetName string, t budget.Template, text string, u Usage) []string {
	n := Parse(budgetName, text)
	if n.Kind == Plain && !IsHash(text) {
		found := n.firstUsed(t, text, func(key string) bool { return u.Current(key) || u.Past(key) })
		return found[:min(len(found), 1)]
	}
	if found := n.firstUsed(t, text, u.Current); len(found) > 0 {
		return found
	}
	return n.firstUsed(t, text, u.Past)
}

// firstUsed returns the used accounts of the first spelling that has any.
func (n Name) firstUsed(t budget.Template, text string, isUsed func(string) bool) []string {
	isUnused := func(key string) bool { return !isUsed(key) }
	if labels := t.Labels(); len(labels) != 1 || t.String() != "{"+labels[0]+"}" {
		// Addresses and hashes are whole keys, so only the alternatives of a label apply.
		return slices.DeleteFunc(keymatch.Accounts(t, text), func(key string) bool {
			return key != text && keymatch.Name(t, key) != text || isUnused(key)
		})
	}
	var keys [maxAlternative]string
	for spelling := range n.spellings(text) {
		for i := range keys {
			keys[i] = accountkey.Alternative(i+1, spelling)
		}
		if used := slices.DeleteFunc(keys[:], isUnused); len(used) > 0 {
			return used
		}
	}
	return nil
}

// spellings yields the text of a name, and then the keys that a front end can derive from it.
func (n Name) spellings(text string) iter.Seq[string] {
	return func(yield func(string) bool) {
		if !yield(text) {
			return
		}
		others := []string{n.SettingsKey()}
		if n.Kind == Secret {
			others = n.Keys
		} else if n.Kind == Plain && !strings.HasPrefix(text, "%") {
			others = Hashes(text)
		}
		for _, key := range others {
			if key != text && key == keymatch.Display(key) && !yield(key) {
				return
			}
		}
		for bits := n.address.BitLen(); bits > 0 && n.address.Is6(); bits-- {
			if !yield(accountkey.Address(n.address, bits)) {
				return
			}
		}
	}
}
