// Package keylookup finds the keys that store the settings of a caller whom an operator names, and
// warns of names that match no request. The leader finds the accounts: see keyname.Resolve.
//
// A Lookup lives for one command or reload, and only reads. Its invariants:
//
//   - An ordinary key stands for itself, unless it has no usage and the budget knows its hash.
//   - A secret becomes a key only if it was given as a key, and the budget has that key already.
//   - Evidence is optional: a read that fails counts as an unknown key, and ends further reads.
//
// Package budgetcmd calls it, and the agent checks the keys of its files with it.
//
// The Go API of this package may change in any release.
package keylookup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/internal/accountkey"
	"github.com/leased-io/leased/internal/keymatch"
	"github.com/leased-io/leased/internal/keyname"
)

const secretAdvice = "pass secrets with --secret-file, which keeps them out of the shell's history"

// Lookup resolves the names of one command.
type Lookup struct {
	evidence
}

// New returns a Lookup that calls warn with each warning, and progress after each response.
func New(c *admin.Client, warn func(string), progress func()) *Lookup {
	return &Lookup{evidence{client: c, progress: progress, budgets: map[string]budget.Budget{},
		listed: map[[2]string]listing{}, warn: warn}}
}

// Caller has the possible accounts of one caller.
type Caller struct {
	Budget string
	// Text is the name to send to the cluster. It conceals a secret, and is empty for an exact key.
	Text string
	// Keys has at least one key, the most likely first.
	Keys []string
	// Literal is the name as it was given, if that is among Keys.
	Literal string
	// Name is the key to store new settings under, and to show to the operator. If it is empty, the
	// first of Keys is.
	Name string
	// Networks are the names of the accounts that count an IPv6 address. For an IPv6 network, it has
	// that network if the budget counts clients by networks of its size.
	Networks []string
	// IsPlain says that the name is an ordinary key, which rarely comes from a later alternative.
	IsPlain bool
}

// Find returns the caller with a name. The budget may be an Envoy domain, as envoy/DOMAIN.
func (l *Lookup) Find(ctx context.Context, name, text string) (Caller, error) {
	b, err := l.budget(ctx, name)
	if isUnknownDomain(name, err) {
		b, err = l.findRule(ctx, name, text, err)
	}
	if err != nil && !errors.Is(err, admin.ErrNotAllowed) {
		return Caller{}, err
	}
	if !b.Keyed { // the command reports this, or the missing permission, in its own terms
		return Caller{Budget: name, Keys: []string{text}, Literal: text}, nil
	}
	n := keyname.Parse(b.Name, text)
	c := Caller{Budget: b.Name, Text: text, Keys: n.Keys}
	keepText := false
	switch n.Kind {
	case keyname.Plain:
		return l.findPlain(ctx, b, text, n), nil
	case keyname.Address:
		c.Name = n.SettingsKey()
		c.Keys, c.Networks = l.addressKeys(ctx, b.Name, n)
		if n.Warning = ""; text == n.Keys[0] || l.isKnown(ctx, b.Name, text) {
			keepText = true
		} else if text == c.Name {
			c.Literal = text
		}
	case keyname.Secret:
		l.warn("the key is a credential, so its hashes are used: " + secretAdvice)
		keepText, n.Warning = l.hasInClearText(ctx, b.Name, text), ""
		c.Name = l.usedName(ctx, b, keyname.Conceal(text))
		if !keepText {
			c.Text = keyname.Conceal(text)
		}
	case keyname.Descriptor:
		keepText = text == n.Keys[0] || l.isKnown(ctx, b.Name, text)
		if n.Warning == "" && !keyname.FitsRule(b.Name, text) && !l.isUsed(ctx, b.Name, text) {
			n.Warning = fmt.Sprintf("key %q has no usage, and does not fit the rule of budget %s unless "+
				"that has a wildcard", text, b.Name)
		}
	}
	if n.Warning != "" {
		l.warn(n.Warning)
	}
	c.Keys = slices.DeleteFunc(c.Keys,
		func(key string) bool { return key == text && c.Literal == "" || !fits(b, key) })
	if len(c.Keys) == 0 && n.Kind == keyname.Address && !fits(b, text) {
		l.warn(templateWarning(b, text))
	} else if isNetwork := n.Kind == keyname.Address && strings.Contains(text, "/"); !isNetwork &&
		n.Kind != keyname.Descriptor { // whether a network matches depends on its settings
		l.checkFormat(ctx, b, n)
	}
	if keepText || len(c.Keys) == 0 && n.Kind != keyname.Secret {
		c.Keys, c.Literal = slices.Insert(c.Keys, 0, text), text
	}
	if len(c.Keys) == 0 {
		return c, errTemplate(b)
	}
	return c, nil
}

// FindSecret returns the caller that presents a secret.
func (l *Lookup) FindSecret(ctx context.Context, name, secret string) (Caller, error) {
	if strings.HasPrefix(name, accountkey.EnvoyPrefix) {
		return Caller{}, fmt.Errorf("%w: the Envoy front end does not hash secrets: give the "+
			"descriptor, such as api_key=VALUE", admin.ErrInvalid)
	}
	b, err := l.budget(ctx, name)
	if err != nil {
		return Caller{}, err
	}
	keys := slices.DeleteFunc(keyname.ParseSecret(secret).Keys,
		func(key string) bool { return !fits(b, key) })
	if len(keys) == 0 {
		return Caller{}, errTemplate(b)
	}
	if l.hasInClearText(ctx, name, secret) {
		l.warn("budget " + name + " has the secret itself as a key, which this command leaves alone: " +
			"give it as the key, or hash it in the rule with secret:NAME instead of header:NAME")
	} else {
		l.checkFormat(ctx, b, keyname.ParseSecret(secret))
	}
	text := keyname.Conceal(secret)
	return Caller{Budget: name, Text: text, Keys: keys, Name: l.usedName(ctx, b, text)}, nil
}

// usedName returns the name by which the budget counts a caller, or "" if it has no usage.
func (l *Lookup) usedName(ctx context.Context, b budget.Budget, text string) string {
	if used, counted := l.accounts(ctx, b, text); counted {
		return keymatch.Name(b.KeyTemplate(), used[0])
	}
	return ""
}

func errTemplate(b budget.Budget) error {
	return fmt.Errorf("%w: budget %s has the key template %q, must be a single label without "+
		"other text for a secret", admin.ErrInvalid, b.Name, b.KeyTemplate())
}

func fits(b budget.Budget, key string) bool {
	_, ok := b.KeyTemplate().Match(key)
	return b.Keyed && ok
}

// findPlain returns the caller with a name that may be a key, or a secret without a scheme.
func (l *Lookup) findPlain(
	ctx context.Context, b budget.Budget, text string, n keyname.Name,
) Caller {
	c := Caller{Budget: b.Name, Text: text, Keys: n.Keys, Literal: text, IsPlain: true}
	if budget.ValidateKey(true, text) == nil && !fits(b, text) {
		c.Keys = c.Keys[:1]
		l.warn(templateWarning(b, text))
		return c
	}
	if fits(b, text) { // a template may put the prefix of an alternative elsewhere
		accounts := keymatch.Accounts(b.KeyTemplate(), text)
		c.Keys = accounts[:min(len(accounts), len(n.Keys))]
	}
	used := l.usedName(ctx, b, text)
	if used == keymatch.Name(b.KeyTemplate(), text) {
		return c
	}
	hashed := keyname.ParseSecret(text).Keys
	if c.Name = used; c.Name != "" || l.hasSettings(ctx, b.Name, hashed[0]) {
		l.warn("the budget counts this caller by a hash, so its hashes are used: " + secretAdvice)
		if !l.hasSettings(ctx, b.Name, text) {
			c.Keys, c.Literal = nil, ""
		}
		c.Keys, c.IsPlain = append(c.Keys, hashed...), false
	} else if similar := l.used(ctx, b, n.Similar); len(similar) > 0 {
		l.warn(fmt.Sprintf("key %q has no usage: did you mean %s?", text, quote(similar)))
	} else if n.Warning != "" {
		l.warn(n.Warning)
	} else {
		l.checkFormat(ctx, b, n)
	}
	return c
}

// checkFormat warns if a name has no usage, and the keys with usage have another format. The
// warning omits the name, which may be a secret.
func (l *Lookup) checkFormat(ctx context.Context, b budget.Budget, n keyname.Name) {
	example, description := n.Mismatch(l.list(ctx, b.Name, "").active)
	if example == "" || !l.isUsed(ctx, b.Name, example) || len(l.used(ctx, b, n.Keys)) > 0 {
		return
	}
	advice := "'leased key list " + b.Name + "' shows them"
	if n.Kind == keyname.Plain && keyname.IsHash(example) {
		advice = secretAdvice
	}
	l.warn(fmt.Sprintf("the budget's keys %s, so this one may match no request: %s", description,
		advice))
}

func templateWarning(b budget.Budget, key string) string {
	return fmt.Sprintf("key %q matches no request: the keys of budget %s have the form %q", key,
		b.Name, b.KeyTemplate())
}

// Accounts returns a caller's accounts, or its first key if the leader does not resolve the name.
func (l *Lookup) Accounts(ctx context.Context, c Caller) []string {
	if len(c.Keys) == 1 {
		return c.Keys
	}
	b := l.budgets[c.Budget]
	used, _ := l.accounts(ctx, b, c.Text)
	if len(used) == 0 {
		used = c.Keys[:1]
	}
	if len(used) > 1 {
		l.warn(fmt.Sprintf("the caller has %d accounts, and the first is shown: 'leased key list %s "+
			"--exact' shows their keys", len(used), c.Budget))
	} else if name := keymatch.Name(b.KeyTemplate(), used[0]); name != c.Literal {
		l.warn(fmt.Sprintf("the caller's account is %q, which is used", name))
	}
	return used
}

// SettingsKey returns the key that should store the settings of an account: its name, unless the
// account has its own settings.
func (l *Lookup) SettingsKey(ctx context.Context, budgetName, account string) string {
	name := keymatch.Name(l.budgets[budgetName].KeyTemplate(), account)
	if name == account {
		return account
	}
	k, err := l.client.ResolveKey(ctx, budgetName, account)
	if err != nil || !k.Stored.Empty() {
		return account
	}
	return name
}

func quote(keys []string) string {
	quoted := make([]string, len(keys))
	for i, key := range keys {
		quoted[i] = fmt.Sprintf("%q", keymatch.Display(key))
	}
	return strings.Join(slices.Compact(quoted), " or ")
}
