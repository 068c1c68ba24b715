package admission

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/client/admission/authz"
	"github.com/leased-io/leased/client/admission/errs"
	"github.com/leased-io/leased/internal/documents"
)

// codeSource is the source of all declarations.
var codeSource = documents.Source{Kind: documents.Code}

// writeDeclaration stores a declaration if that is due. old is zero if the budget is missing. With
// an error, the result says whether the declaration would have changed the budget.
func (s *Service) writeDeclaration(
	ctx context.Context, caller authz.Caller, old admin.BudgetStatus, b budget.Budget,
	o DeclareOptions,
) (admin.MergeResult, error) {
	ops, own, exists := s.client.Admin(), versionOf(b), old.Budget.Name != ""
	if exists && o.Limits != nil {
		return s.patchLimits(ctx, caller, old, o.Limits)
	}
	w := documents.Write{Source: codeSource, Budget: b, Guest: !o.Overwrite, Renew: o.force}
	w.Source.Version = own.version
	w.Budget.Regional = cmp.Or(b.Regional, old.Budget.Regional) // the libraries cannot declare it
	m, err := ops.Merge(ctx, w, admin.MergeOptions{DryRun: true})
	isDue := !exists || m.Writes && o.Mode != DeclareCompare
	m.Writes, m.Changed = false, m.Changed || err != nil
	if err != nil || !isDue {
		return m, err
	}
	if err := s.authorizeDeclaration(ctx, caller, old, m.After); err != nil {
		return m, err
	}
	// The claim precedes the write, or another process could find the new version unclaimed. It has
	// its own agent ID, so that it replaces no other claims.
	other := codeVersion{b.Name, documents.Current(old.Documents, codeSource).Version}.claim()
	status, err := ops.ReportClaims(ctx, own.claim(), []uint64{own.claim()}, []uint64{other})
	var options admin.MergeOptions
	if err == nil && !exists {
		err, options.Conditions = s.declared.claim(ctx, ops, b.Name), []admin.Condition{admin.IfAbsent()}
	}
	if err != nil || exists && o.Mode == DeclareRenew && (status.Held[other] || !status.Complete) {
		return m, err
	}
	written, err := ops.Merge(s.onBehalfOf(ctx, caller), w, options)
	if err != nil {
		return m, err
	}
	written.Writes = written.Outcome == documents.Written // perhaps by another process just now
	return written, nil
}

// authorizeDeclaration returns an error if a caller may not change a budget from old to next.
func (s *Service) authorizeDeclaration(
	ctx context.Context, caller authz.Caller, old admin.BudgetStatus, next budget.Budget,
) error {
	if s.declared.capacity == 0 {
		return errs.Errorf(client.ErrNotAllowed, "declaring budgets is disabled")
	}
	if err := s.authorizer.AuthorizeChange(ctx, caller, next.Name); err != nil {
		return err
	}
	err := s.checkNotConfigured(ctx, next.Name, old)
	if err == nil && next.Parent != "" && next.Parent != old.Budget.Parent { // it is charged too
		_, err = s.authorizer.AuthorizeLease(ctx, caller, next.Parent, nil)
	}
	return err
}

// patchLimits writes some limits as an operator's command would.
func (s *Service) patchLimits(
	ctx context.Context, caller authz.Caller, old admin.BudgetStatus, limits []budget.Limit,
) (m admin.MergeResult, err error) {
	m.After = withLimits(old.Budget, limits)
	m.Changed = !m.After.Equal(old.Budget)
	if !m.Changed {
		return m, nil
	}
	if err := s.authorizeDeclaration(ctx, caller, old, m.After); err != nil {
		return m, err
	}
	_, err = s.client.Admin().PatchBudget(s.onBehalfOf(ctx, caller), old.Budget.Name,
		func(b *budget.Budget) error {
			m.After = withLimits(*b, limits)
			*b = m.After
			return nil
		})
	m.Writes = true
	return m, err
}

// withLimits returns a budget in which each of limits replaces the one with its metric and period,
// or is added.
func withLimits(stored budget.Budget, limits []budget.Limit) budget.Budget {
	b := stored
	b.Limits = slices.Clone(b.Limits)
	for _, l := range limits {
		i := slices.IndexFunc(b.Limits, func(m budget.Limit) bool { return m.Selector() == l.Selector() })
		if i < 0 {
			i = slices.IndexFunc(b.Limits, func(m budget.Limit) bool {
				return m.Metric == l.Metric && m.Concurrent() == l.Concurrent() &&
					(m.Per == l.Per || l.Concurrent())
			})
		}
		if i < 0 {
			b.Limits = append(b.Limits, l)
		} else {
			b.Limits[i] = l
		}
	}
	b = b.Canonical()
	b.Plans = budget.CarryPlans(stored, b)
	return b.Canonical().Adopt(stored).FitBlocked()
}

// explainMismatch says why the stored budget differs from a declaration.
func explainMismatch(
	old admin.BudgetStatus, m admin.MergeResult, isOutdated bool, refusal error,
) string {
	switch file := agentFileOf(old); {
	case refusal != nil:
		return fmt.Sprintf("the change was refused: %v", refusal)
	case file != "":
		return fmt.Sprintf("it is defined in %s of an agent: change it there", file)
	case m.Outcome == documents.Foreign && len(old.Documents) > 0:
		return fmt.Sprintf("it comes from %s: change it there, or declare it with overwrite",
			old.Documents[0].Source)
	case m.Outcome == documents.Foreign:
		return "it comes from a command, an API call or a release of leased before 0.5.0: " +
			"declare it once with overwrite to replace it"
	case isOutdated:
		return "a process with another version of the code has declared it since"
	case len(m.Kept) == 0:
		return "it has settings that the code has not written"
	}
	return "it has settings that the code has not written: " + strings.Join(m.Kept, ", ")
}

// agentFileOf returns the name of an agent's source that defines a budget, or "".
func agentFileOf(st admin.BudgetStatus) string {
	for _, h := range st.Documents {
		if h.Kind == documents.Agent && !h.Superseded {
			return h.Name
		}
	}
	return ""
}
