package configsync

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/internal/budgetfile"
	"github.com/leased-io/leased/internal/ownership"
	"github.com/leased-io/leased/transport/reports/claims"
)

// Version is one valid content of a source's files.
type Version struct {
	// Files has the budgets in canonical form, and the settings of their keys.
	Files *budgetfile.Parsed
	// Path is the file or directory from which the budgets are derived. It is empty for budget files,
	// where Files knows the file of each budget.
	Path string
	// Name replaces the path for a configuration that is no file.
	Name string
	// Prefixes start the names of all budgets of the version's Envoy domains, in any version.
	Prefixes []string
	// Activate makes the front end use the version, and must not block. AfterStore is called once the
	// budgets are in the cluster. Both may be nil.
	Activate   func()
	AfterStore func(context.Context) error
}

// version is a Version with what a Syncer derives from it.
type version struct {
	Version
	definitions map[string]*definition
	sources     map[string]bool // of all definitions
	claims      []uint64

	// These are guarded by the Syncer's mu.
	fleet    string // for budgets without an owner; empty until the cluster has been read
	rejected bool

	// Only the goroutine that stores and repairs uses these.
	dropped    map[string]bool // the fleet's other budgets when it was stored
	reapplied  map[string]bool // see plan.Options; from before the first attempt to store
	cannotMark bool            // the agent has no permission to record owners
}

// definition is one budget of a version.
type definition struct {
	budget budget.Budget
	source string
	digest string // see fingerprint
}

func newVersion(in Version, kind ownership.Kind, fleet string) *version {
	v := &version{Version: in, definitions: map[string]*definition{}, sources: map[string]bool{}}
	sources := map[string]string{}
	if fleet != "" && in.Path != "" {
		in.Name = sourceOf(fleet, "rules") // the name of a directory may change too
	}
	for _, b := range in.Files.Budgets {
		path := in.Path
		if path == "" {
			path = in.Files.Place(b.Name, &budget.FieldError{}).File
		}
		if sources[path] == "" {
			sources[path] = cmp.Or(in.Name, sourceOf(fleet, path))
			v.sources[sources[path]] = true
		}
		claim := claims.Of(fingerprint(kind, b, in.Files.Keys[b.Name]))
		v.definitions[b.Name] = &definition{b, sources[path], strconv.FormatUint(claim, 16)}
		if kind == ownership.Agent { // this claim keeps programs from declaring the budget
			v.claims = append(v.claims, claims.OfBudget(b.Name))
		}
		v.claims = append(v.claims, claim)
	}
	if in.Path != "" { // also without budgets
		v.sources[cmp.Or(in.Name, sourceOf(fleet, in.Path))] = true
	}
	v.claims = v.claims[:min(len(v.claims), claims.MaxClaims)] // the cluster rejects a larger version
	return v
}

// sourceOf returns a path as a valid Owner.Source. It does not resolve symbolic links, whose
// targets change with each version of a Kubernetes ConfigMap.
func sourceOf(fleet, path string) string {
	if absolute, err := filepath.Abs(path); err == nil {
		path = absolute
	}
	if fleet != "" {
		path = filepath.Base(path) + " of " + fleet // so each release may have its own directory
	}
	return ownership.ValidName(path)
}

// fingerprint identifies a version of a budget within one kind of source. It differs by kind, or
// else a gateway's claim would keep an agent's stopped version with the same text in force. An
// agent's fingerprint must not change, because 0.4.0 stores and claims it.
func fingerprint(kind ownership.Kind, b budget.Budget, keys []budget.KeySettings) string {
	hash := sha256.New()
	encoder := json.NewEncoder(hash)
	if kind != ownership.Agent {
		_ = encoder.Encode(kind)
	}
	_ = encoder.Encode(b) // neither the types nor the hash can fail
	for _, k := range keys {
		_ = encoder.Encode(k)
	}
	return string(hash.Sum(nil))
}

// claimOf returns the claim of the agents whose definition has a digest.
func claimOf(digest string) uint64 {
	claim, _ := strconv.ParseUint(digest, 16, 64) // nobody claims a malformed digest
	return claim
}

// matches reports whether the cluster's budget has the definition.
func (d *definition) matches(stored budget.Budget) bool {
	return stored.Equal(d.budget.Adopt(stored).FitBlocked())
}

func (v *version) hasPrefix(name string) bool {
	return slices.ContainsFunc(v.Prefixes, func(p string) bool { return strings.HasPrefix(name, p) })
}

// fleetsOf returns the fleets that have stored an earlier version of v: those with a budget that is
// from one of v's paths, and is in v or in one of its Envoy domains. Neither is enough on its own,
// because containers have the same paths, and fleets may share budgets.
func (v *version) fleetsOf(all []admin.BudgetStatus) map[string]bool {
	fleets := map[string]bool{}
	for _, st := range all {
		b, fleet := st.Budget, fleetOf(st.Budget)
		if fleet != "" && v.sources[b.Owner.Source] && !fleets[fleet] &&
			(v.definitions[b.Name] != nil || v.hasPrefix(b.Name)) {
			fleets[fleet] = true
		}
	}
	return fleets
}

// fleetSuffix ends the Owner.Fleet of the named budget. A program that copies a budget to another
// name also copies its owner, and the suffix keeps the fleet from deleting the copy.
func fleetSuffix(name string) string { return "/" + strconv.FormatUint(claims.OfBudget(name), 16) }

// fleetOf returns the fleet that owns a budget, or "" if there is none.
func fleetOf(b budget.Budget) string {
	if b.Owner.Source == "" {
		return ""
	}
	if fleet, ok := strings.CutSuffix(b.Owner.Fleet, fleetSuffix(b.Name)); ok {
		return fleet
	}
	return ""
}

// newFleet returns the name of a new fleet. Agents that start together choose the same one.
func (v *version) newFleet() string {
	return strconv.FormatUint(claims.Of(fmt.Sprintf("%q %q", slices.Sorted(maps.Keys(v.sources)),
		slices.Sorted(maps.Keys(v.definitions)))), 16)
}
