package model

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// This file has the settings of networks. Their rules come from docs/reference/key-settings.md.

// address is the one caller that is inside networks, which are listed from the smallest.
const address = "192.0.2.1"

var networks = []string{"192.0.2.0/24", "192.0.0.0/16"}

// sourcesOf returns the keys whose settings may apply to an account, in order of precedence.
func sourcesOf(key string) []string {
	if key == address {
		return append([]string{key}, networks...)
	}
	return []string{key}
}

// settingsOf returns the plan and the block that apply to an account.
func (p *policy) settingsOf(key string) (k keySettings) {
	for _, source := range sourcesOf(key) {
		if k.plan == "" {
			k.plan = p.keys[source].plan
		}
		k.blocked = k.blocked || p.keys[source].blocked
	}
	return k
}

// overrideOf returns the override that applies to an account. A plan hides those of wider networks,
// but nothing hides an override of 0.
func (l *limit) overrideOf(key string) (o override, exists bool) {
	for _, source := range sourcesOf(key) {
		if o, exists = l.overrides[source]; exists && o.amount == 0 {
			return o, true
		}
	}
	for _, source := range sourcesOf(key) {
		if o, exists = l.overrides[source]; exists || l.policy.keys[source].plan != "" {
			break
		}
	}
	return o, exists
}

// callers returns the keys whose amounts the model verifies.
func (p *policy) callers() []string {
	if p.settingsOf(address) == (keySettings{}) && !slices.ContainsFunc(p.limits,
		func(l *limit) bool { _, exists := l.overrideOf(address); return exists }) {
		return parameters["key"]
	}
	return append([]string{address}, parameters["key"]...)
}

// generateNetworks returns the script of a seed, changed so that every call is from address, a
// fifth of the calls cost 0, and a third of the steps edit the address or its networks.
func generateNetworks(seed uint64) (s script) {
	random := rand.New(rand.NewPCG(seed, 2))
	edits := strings.Fields("assign assign set-key override override clear clear-key block " +
		"block-key unblock-key")
	for i, next := range generate(seed) {
		switch {
		case i < len(parameters["budget"]):
			next.args["keys"], next.args["plans"] = "plain", "both"
		case next.op.params == ofCall || next.op.params == ofService:
			next.args["key"] = address
			if random.IntN(5) == 0 {
				next.args["n"] = "0"
			}
		}
		if i >= len(parameters["budget"]) && random.IntN(2) == 0 {
			s = append(s, drawStep(operationNamed(pick(random, edits)), func(name string) string {
				if name == "key" {
					return pick(random, sourcesOf(address))
				}
				return pick(random, valuesOf(name))
			}))
		}
		s = append(s, next)
	}
	return s
}

func TestNetworks(t *testing.T) {
	playSeeds(t, 12, generateNetworks)
}
