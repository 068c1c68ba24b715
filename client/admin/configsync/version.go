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
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/client/admin/plan"
	"github.com/leased-io/leased/internal/budgetfile"
	"github.com/leased-io/leased/internal/documents"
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
	sources     map[string]bool // the names of the sources
	claims      []uint64
	timeout     time.Duration // of an attempt to write it

	// These are guarded by the Syncer's mu.
	fleet    string // for budgets without an owner; empty until the cluster has been read
	rejected bool

	// Only the goroutine that stores and repairs uses these.
	dropped map[string]bool // the fleet's other budgets when it was stored
	// unverified has the budgets in which another version was seen. The process that replaced it may
	// have stopped before the last page of keys.
	unverified map[string]bool
	unrecorded bool // the process has no permission to store its documents
}

// definition is one budget of a version. Its Source lacks the fleet.
type definition = documents.Write

func newVersion(in Version, kind documents.Kind, name string) *version {
	v := &version{Version: in, definitions: map[string]*definition{}, sources: map[string]bool{},
		timeout: StoreTimeout, unverified: map[string]bool{}}
	sources := map[string]documents.Source{}
	sourceOf := func(path string) documents.Source {
		if sources[path].Kind == "" {
			sources[path] = in.source(kind, name, path)
			v.sources[sources[path].Name] = true
		}
		return sources[path]
	}
	if in.Path != "" { // also without budgets
		sourceOf(in.Path)
	}
	for _, b := range in.Files.Budgets {
		d := plan.WriteOf(in.Files, b)
		claim := claims.Of(fingerprint(kind, d))
		d.Source = sourceOf(cmp.Or(in.Path, in.Files.Place(b.Name, &budget.FieldError{}).File))
		d.Source.Version = strconv.FormatUint(claim, 16)
		v.definitions[b.Name] = &d
		v.timeout += time.Duration(len(d.Keys)) * timeoutPerKey
		if kind == documents.Agent { // this claim keeps programs from declaring the budget
			v.claims = append(v.claims, claims.OfBudget(b.Name))
		}
		v.claims = append(v.claims, claim)
	}
	v.claims = v.claims[:min(len(v.claims), claims.MaxClaims)] // the cluster rejects a larger version
	return v
}

// source returns the source of a file. name is the user's, and may be empty. It does not resolve
// symbolic links, whose targets change with each version of a Kubernetes ConfigMap.
func (v Version) source(kind documents.Kind, name, path string) documents.Source {
	if absolute, err := filepath.Abs(path); err == nil && path != "" {
		path = filepath.ToSlash(absolute)
	}
	if name != "" && v.Path != "" { // an agent's other Syncers are other sources
		name = "rules of " + name
	}
	return documents.Source{Kind: kind, Name: documents.ValidName(cmp.Or(name, v.Name, path)),
		Named: name != "", Path: documents.ValidName(path)}
}

// fingerprint identifies a version of a budget within one kind of source. It differs by kind, or
// else a gateway's claim would keep an agent's stopped version with the same text in force. It
// equals that of release 0.5.0, unless the text states a default.
func fingerprint(kind documents.Kind, d definition) string {
	hash := sha256.New()
	encoder := json.NewEncoder(hash)
	if kind != documents.Agent {
		_ = encoder.Encode(kind)
	}
	_ = encoder.Encode(d.Budget) // neither the types nor the hash can fail
	for _, k := range d.Keys {
		_ = encoder.Encode(k)
	}
	for _, name := range d.Defaults {
		_ = encoder.Encode(name)
	}
	return string(hash.Sum(nil))
}

// claimOf returns the claim of the agents whose definition has a digest.
func claimOf(digest string) uint64 {
	claim, _ := strconv.ParseUint(digest, 16, 64) // nobody claims a malformed digest
	return claim
}

func (v *version) hasPrefix(name string) bool {
	return slices.ContainsFunc(v.Prefixes, func(p string) bool { return strings.HasPrefix(name, p) })
}

// fleetsOf returns the fleets that have stored an earlier version of v: those with a budget that is
// from one of v's paths, and is in v or in one of its Envoy domains. Neither is enough on its own,
// because containers have the same paths, and fleets may share budgets.
func (v *version) fleetsOf(kind documents.Kind, all []admin.BudgetStatus) map[string]bool {
	fleets := map[string]bool{}
	for _, st := range all {
		for _, h := range st.Documents {
			// Release 0.5.0 has named a source such as "budgets.yaml of web".
			_, suffix, _ := strings.Cut(h.Name, " of ")
			isOwnPath := v.sources[h.Name] || h.Path == "" && suffix != "" && v.sources[suffix]
			if h.Kind == kind && h.Fleet != "" && isOwnPath &&
				(v.definitions[st.Budget.Name] != nil || v.hasPrefix(st.Budget.Name)) {
				fleets[h.Fleet] = true
			}
		}
	}
	return fleets
}

// newFleet returns the name of a new fleet. Agents that start together choose the same one.
func (v *version) newFleet() string {
	return strconv.FormatUint(claims.Of(fmt.Sprintf("%q %q", slices.Sorted(maps.Keys(v.sources)),
		slices.Sorted(maps.Keys(v.definitions)))), 16)
}
