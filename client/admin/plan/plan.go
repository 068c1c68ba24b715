// Package plan computes and applies the changes that bring a cluster's budgets and key settings in
// line with budget files, and exports them. Everything is validated before anything is changed.
//
// The package keeps no state outside a Plan. The budget commands prepare a Plan, print it and apply
// it. The agent and the gateway do so through package configsync. The leader decides what
// becomes of each setting: see package documents.
//
// The Go API of this package may change in any release.
package plan

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/internal/budgetfile"
	"github.com/leased-io/leased/internal/documents"
)

// Plan is an ordered list of budget changes.
type Plan struct {
	Steps []Step // parents are put first, and deleted last
	// DenialWarnings name the limits that become blocked, and the requests that become invalid.
	DenialWarnings []string
	// OverrideWarnings name the overrides, blocks and slots that the change ends, the denials that it
	// starts or ends, and the regional budgets in which it may take effect late.
	OverrideWarnings []string
	// Notes name effects that need no confirmation, such as overrides that are scaled, and settings
	// that stay although the files do not have them.
	Notes []string

	options Options
	waves   int // the number of waves in Steps
}

// Step creates, updates or deletes one budget, and sets its keys.
type Step struct {
	Desired budget.Budget // has only a name if Delete is set
	Delete  bool
	// Result is nil until the step has been applied. A step without effect has one from the start.
	Result *Result

	merge                   // the dry run, until the step has been applied
	current   budget.Budget // has no name if the budget does not exist
	revision  uint64        // of current
	unchanged bool          // the budget's definition; its keys may change
	// wave orders the steps. A change waits for earlier changes of its ancestors and descendants; the
	// steps of one wave may run concurrently.
	wave int
}

// stored returns Desired as the cluster stores it in place of the current budget.
func (s *Step) stored() budget.Budget {
	return s.Desired.Adopt(s.current).FitBlocked()
}

func (s *Step) isNoOp() bool { return s.unchanged && s.ChangedKeys == 0 }

// FileError reports that budget files cannot be applied to the existing budgets.
type FileError struct{ error }

// Unwrap returns the problems.
func (e FileError) Unwrap() error { return e.error }

// Options select what a plan may change. The zero value is 'leased budget apply' without flags: of
// what the files omit, it removes only the settings that it has written.
type Options struct {
	// Sources has the source of each budget that a process writes. It is nil for apply.
	Sources map[string]documents.Source
	// Source names the source that is applied. By default, each file is one, with its base name.
	Source string
	// Prune deletes the budgets in Scope that the files omit, unless others rely on them. In the
	// others, it removes the settings of the definition that the files omit.
	Prune bool
	// PruneKeys removes others' permanent plans and overrides of keys from the budgets in Scope that
	// have a list of keys. It lets Prune delete budgets whose keys have settings of others.
	PruneKeys bool
	Scope     Scope
	// Unblock lifts the permanent blocks of listed keys that the files do not block. With Prune or
	// PruneKeys, it also lifts those of unlisted keys.
	Unblock bool
	// Conditions apply to the first change of each budget in the files.
	Conditions []admin.Condition
}

// Prepare plans how to apply the files, and fails if the cluster would reject any step. It changes
// nothing. It may need many requests, and calls onResponse, perhaps concurrently, as they progress.
func (o Options) Prepare(
	ctx context.Context, c *admin.Client, files *budgetfile.Parsed, onResponse func(),
) (*Plan, error) {
	p, err := o.Diff(ctx, c, files, onResponse)
	if err != nil {
		return nil, err
	}
	return p, p.check(ctx, c, onResponse)
}

// Diff is Prepare without the check of permissions and capacity, so it needs only the permission to
// read.
func (o Options) Diff(
	ctx context.Context, c *admin.Client, files *budgetfile.Parsed, onResponse func(),
) (*Plan, error) {
	if o.Prune && len(files.Budgets) == 0 {
		return nil, FileError{errors.New("the files have no budgets, so pruning would delete all")}
	}
	r, err := newReader(ctx, c, onResponse)
	if err != nil {
		return nil, err
	}
	merges, err := o.preview(ctx, r, o.writes(files))
	if errors.Is(err, admin.ErrInvalid) { // an error that has a position in the files is more useful
		return nil, FileError{cmp.Or(validateResult(files, r.budgets, nil), err)}
	} else if err != nil {
		return nil, err
	}
	pruned, notes, err := o.prunable(ctx, r, files.Budgets)
	if err != nil {
		return nil, err
	}
	merged := *files
	merged.Budgets = make([]budget.Budget, len(files.Budgets))
	for i, b := range files.Budgets {
		merged.Budgets[i] = merges[b.Name].After
		merged.Budgets[i].DefaultMetric = merged.Budgets[i].DefaultCostName() // or else the old one stays
	}
	p, err := newPlan(&merged, r.budgets, pruned)
	if err != nil {
		return nil, FileError{err}
	}
	p.options, p.waves, p.Notes = o, max(p.waves, 1), append(p.Notes, notes...)
	p.describeCallers(r, files.Budgets)
	for i := range p.Steps {
		s := &p.Steps[i]
		s.merge = merges[s.Desired.Name]
		if !s.Delete && !s.Writes {
			s.Result = &Result{}
		}
		if err := p.describe(ctx, r, s); err != nil {
			return nil, err
		}
	}
	return p, nil
}

// describe adds the warnings and notes about a step.
func (p *Plan) describe(ctx context.Context, r *reader, s *Step) error {
	p.describeMerge(s)
	p.describeTemplate(s)
	return cmp.Or(p.checkOtherPath(s, r.statuses[s.Desired.Name].Documents),
		p.describeOverrides(ctx, r, s))
}

// newPlan plans how to put the budgets of the files and delete the pruned ones.
func newPlan(
	files *budgetfile.Parsed, existing []admin.BudgetStatus, pruned []string,
) (*Plan, error) {
	if err := validateResult(files, existing, pruned); err != nil {
		return nil, err
	}
	p, err := order(files, existing, pruned)
	if err != nil {
		return nil, err
	}
	statuses := byName(existing)
	for i := range p.Steps {
		s := &p.Steps[i]
		s.revision = statuses[s.Desired.Name].Revision
		for _, warning := range s.blockWarnings() {
			if s.Desired.Mode == budget.ModeShadow {
				warning += " (not enforced for requests in shadow mode)"
			}
			p.DenialWarnings = append(p.DenialWarnings, warning)
		}
		p.OverrideWarnings = append(p.OverrideWarnings, s.regionalWarnings()...)
	}
	return p, nil
}

// Removals returns the names of the budgets that the plan deletes, and the number of keys that lose
// a setting because of PruneKeys or Unblock.
func (p *Plan) Removals() (budgets []string, keys int) {
	for i := range p.Steps {
		if p.Steps[i].Delete {
			budgets = append(budgets, p.Steps[i].Desired.Name)
		}
		keys += p.Steps[i].keys.pruned
	}
	return budgets, keys
}

// Log logs the warnings and notes of the plan.
func (p *Plan) Log(log *slog.Logger) {
	for _, warning := range slices.Concat(p.OverrideWarnings, p.DenialWarnings) {
		log.Warn("a budget change has a side effect", "effect", warning)
	}
	for _, note := range p.Notes {
		log.Warn("a note about the configuration's budgets", "note", note)
	}
}
