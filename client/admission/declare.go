package admission

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/client/admission/authz"
	"github.com/leased-io/leased/client/admission/errs"
	"github.com/leased-io/leased/client/internal/rpc"
	"github.com/leased-io/leased/internal/documents"
	"github.com/leased-io/leased/internal/inline"
)

// DeclareMode says why a caller declares a budget.
type DeclareMode uint8

// The modes. Each creates a missing budget.
const (
	// DeclareUnmarked is DeclareCompare just after a request for the budget was rejected, and
	// otherwise DeclareStart. It is the default for a caller that names no mode.
	DeclareUnmarked DeclareMode = iota
	// DeclareStart writes the settings whose text differs from the stored version's.
	DeclareStart
	// DeclareRenew is DeclareStart if no process claims the stored version, and else DeclareCompare.
	DeclareRenew
	// DeclareCompare changes no budget.
	DeclareCompare
)

// DeclareOptions are the options of DeclareFor.
type DeclareOptions struct {
	Mode DeclareMode
	// Overwrite also writes a budget that the code has not created, and makes a refusal an error.
	Overwrite bool
	// Limits, with Overwrite, are the only settings to write. They count as an operator's change.
	Limits []budget.Limit

	force bool // an unmarked overwrite writes all its settings, as in earlier releases
}

// Declaration is the result of DeclareFor.
type Declaration struct {
	Created bool
	// Matches reports that the cluster's budget now has the declared definition. If not, Reason says
	// why.
	Matches bool
	Reason  string
	// Version is for ClaimFor. It is empty if there is nothing to claim.
	Version string
	// Schema is that of the stored budget. It is nil if an ancestor could not be read.
	Schema *Schema
}

// DeclareFor merges a caller's definition into the cluster's budget, as package documents
// describes. An edit keeps the usage. The declaration is valid if the outcome is Allowed.
//
// The caller needs a permission on the budget to compare it. To write it, the caller needs the
// permission to change the budget, and to lease from a new parent. No caller may write a budget
// that an agent has in its files.
func (s *Service) DeclareFor(
	ctx context.Context, caller authz.Caller, b budget.Budget, o DeclareOptions,
) (Declaration, Decision) {
	began, ttl := s.now(), claimTTL
	if o.Mode == DeclareUnmarked {
		o.Mode, o.force, ttl = DeclareStart, o.Overwrite, unmarkedClaimTTL
		if !o.Overwrite && s.rejections.isRecent(b.Name) {
			o.Mode = DeclareCompare
		}
	}
	var result Declaration
	err := callCluster(ctx, s.client, 2*callTimeout, func(ctx context.Context) (err error) {
		result, err = s.declare(ctx, caller, b.Canonical(), o)
		if errors.Is(err, client.ErrConflict) { // another caller has just created the budget
			result, err = s.declare(ctx, caller, b.Canonical(), o)
		}
		return err
	})
	if err != nil {
		return Declaration{}, s.observe(OpDeclare, began, rejection(err))
	}
	if result.Version != "" && o.Mode == DeclareStart {
		s.versions.hold(codeVersion{b.Name, result.Version}, ttl)
	}
	return result, s.observe(OpDeclare, began, Decision{Outcome: Allowed})
}

func (s *Service) declare(
	ctx context.Context, caller authz.Caller, b budget.Budget, o DeclareOptions,
) (Declaration, error) {
	if strings.HasSuffix(b.Name, inline.Suffix) {
		return Declaration{}, invalidf("budget.name: is %q, must not end with %q", b.Name, inline.Suffix)
	}
	if err := s.AuthorizeRead(ctx, caller, b.Name); err != nil {
		return Declaration{}, err
	}
	old, err := s.getForDeclaration(ctx, b.Name)
	missing := errors.Is(err, client.ErrUnknownBudget)
	if err != nil && !missing {
		return Declaration{}, err
	}
	own := versionOf(b)
	m, refusal := s.writeDeclaration(ctx, caller, old, b, o)
	if refusal != nil && (missing || o.Overwrite && m.Changed || !isRefusal(refusal)) {
		return Declaration{}, refusal
	}
	stored, version := old.Budget, documents.Current(old.Documents, codeSource).Version
	if refusal == nil && m.Writes {
		stored, version = m.After, own.version
	} else { // another process may have written the budget a moment ago
		s.limiters.changes.Report(ctx, rpc.Change{Budget: b.Name, Revision: old.Revision})
	}
	b.Regional = cmp.Or(b.Regional, stored.Regional)
	result := Declaration{Created: m.Created, Matches: stored.Equal(b.Adopt(stored).FitBlocked())}
	if !result.Matches {
		result.Reason = explainMismatch(old, m, o.Limits == nil && version != own.version, refusal)
	}
	if refusal == nil && o.Limits == nil && version != "" {
		result.Version = own.version
	}
	if b.Parent != stored.Parent && b.Parent != "" && s.AuthorizeRead(ctx, caller, b.Parent) != nil {
		b.Parent = "" // the schema must not reveal its metrics
	}
	result.Schema = s.describe(ctx, stored, b)
	return result, nil
}

// isRefusal reports whether repeating a write cannot help.
func isRefusal(err error) bool {
	outcome, _ := Classify(err)
	return outcome == Invalid || outcome == Forbidden || outcome == UnknownBudget ||
		errors.Is(err, client.ErrNoRoom)
}

// declaredBudgets bounds the budgets that callers create. The cluster does not record who created a
// budget, so all count, except those of inline limits.
type declaredBudgets struct {
	capacity int

	// counting is held, by sending to it, while the fields below are used. Size 1.
	counting  chan struct{}
	names     map[string]bool
	countedAt time.Time
}

func newDeclaredBudgets(c Config) *declaredBudgets {
	return &declaredBudgets{capacity: c.MaxDeclaredBudgets, counting: make(chan struct{}, 1)}
}

// claim counts a new budget, and fails if there are too many.
func (d *declaredBudgets) claim(ctx context.Context, c *admin.Client, name string) error {
	select {
	case d.counting <- struct{}{}:
		defer func() { <-d.counting }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if time.Since(d.countedAt) >= recountAfter {
		all, err := c.Budgets(ctx)
		if err != nil {
			return err
		}
		d.names, d.countedAt = map[string]bool{}, time.Now()
		for _, b := range all {
			if !inline.Is(b.Budget) {
				d.names[b.Budget.Name] = true
			}
		}
	}
	if !d.names[name] && len(d.names) >= d.capacity {
		return errs.Errorf(client.ErrOverloaded,
			"budget: the cluster has %d budgets, and callers may declare only up to %d",
			len(d.names), d.capacity)
	}
	d.names[name] = true
	return nil
}
