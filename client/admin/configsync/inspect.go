package configsync

import (
	"maps"
	"path"
	"slices"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/internal/documents"
	"github.com/leased-io/leased/transport/reports/claims"
)

// maxNamesInLog bounds the budget names of a log line.
const maxNamesInLog = 10

// findings are the differences between a version and the cluster's budgets. They are immutable.
type findings struct {
	// at is the cluster's status just before the budgets were read. Its BudgetsVersion is 0 if they
	// were not.
	at      admin.ClaimsStatus
	missing []string
	drift   map[string]bool
	inForce map[string]budget.Budget // with drift or an override
	// outdated has the versions that other processes have written, by budget. It has "" for a budget
	// with the version's definition that lacks its document, or may lack keys.
	outdated map[string]string
	stale    []staleDocument
}

// staleDocument is to be removed as soon as no process holds its claim.
type staleDocument struct {
	budget string
	source documents.Source
	claim  uint64
}

// inspect compares the cluster's budgets with v.
func (s *Syncer) inspect(v *version, all []admin.BudgetStatus, at admin.ClaimsStatus) findings {
	f := findings{at: at, drift: map[string]bool{}, inForce: map[string]budget.Budget{},
		outdated: map[string]string{}}
	exists, isParent := make(map[string]bool, len(all)), map[string]bool{}
	for _, st := range all {
		exists[st.Budget.Name], isParent[st.Budget.Parent] = true, true
	}
	for _, st := range all {
		d := v.definitions[st.Budget.Name]
		if d != nil {
			f.compare(v, d, st)
		}
		for _, h := range st.Documents {
			stale := staleDocument{st.Budget.Name, h.Source, claimOf(h.Version)}
			if len(st.Documents) == 1 && s.kind == documents.Agent { // the budget may end with it
				stale.claim = claims.OfBudget(stale.budget)
			}
			isDropped := v.dropped[stale.budget] && s.isOwn(h) &&
				(len(st.Documents) > 1 || !isParent[stale.budget])
			if isDropped || d != nil && s.hasMovedFrom(h, d.Source) {
				f.stale = append(f.stale, stale)
			}
		}
	}
	f.stale = f.stale[:min(len(f.stale), claims.MaxClaims/2)] // a later pass finds the others
	for _, b := range v.Files.Budgets {
		if !exists[b.Name] {
			f.missing = append(f.missing, b.Name)
		}
	}
	return f
}

// hasMovedFrom reports whether a document is that of a source under an earlier name: the path of
// another file of the fleet, or of a file with the same base name, as in another checkout.
func (s *Syncer) hasMovedFrom(h documents.Header, own documents.Source) bool {
	return h.Superseded && h.Kind == own.Kind && !h.Is(own) &&
		(s.isOwn(h) || path.Base(h.Name) == path.Base(own.Path))
}

func (f *findings) compare(v *version, d *definition, st admin.BudgetStatus) {
	b, current := st.Budget, documents.Current(st.Documents, d.Source)
	matches := b.Equal(d.Budget.Adopt(b).FitBlocked())
	// Another version with the same definition has other key settings.
	isOutdated := current.Version != d.Source.Version && (!matches || !v.unrecorded)
	if !matches || isOutdated && current.Version != "" {
		f.drift[b.Name] = true
	}
	if !matches || len(st.Overrides) > 0 {
		inForce := b
		inForce.Limits = nil
		for _, l := range st.Limits {
			inForce.Limits = append(inForce.Limits, l.Limit)
		}
		f.inForce[b.Name] = inForce
	}
	if isOutdated && (matches || current.Version != "") {
		f.outdated[b.Name], v.unverified[b.Name] = current.Version, true
	} else if !isOutdated && v.unverified[b.Name] {
		f.outdated[b.Name] = ""
	}
}

// publish stores findings, and logs the drift that is new.
func (s *Syncer) publish(f findings) {
	s.mu.Lock()
	before := s.found.drift
	s.found = f
	s.mu.Unlock()
	fresh := slices.DeleteFunc(slices.Sorted(maps.Keys(f.drift)), func(name string) bool {
		return before[name]
	})
	if len(fresh) > 0 {
		s.log.Warn("drift: the cluster's budgets differ from the configuration, and stay in use",
			"count", len(fresh), "budgets", sample(fresh))
	}
}

func sample(names []string) []string { return names[:min(len(names), maxNamesInLog)] }
