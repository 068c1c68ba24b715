package transport

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/internal/keymatch"
	"github.com/leased-io/leased/transport/leasedv1"
)

// mayReadSomeKeys reports whether the caller has a permission on the budget that a request names.
// selectKeys then limits the response to the keys that the permission covers.
func mayReadSomeKeys(g access.Grants, _ *fsm.State, request any) bool {
	return g.MaySee(request.(interface{ GetBudget() string }).GetBudget())
}

// checkKeyFilter validates a budget name and a filter, as far as that takes no state.
func checkKeyFilter(name string, f *leasedv1.KeyFilter) error {
	if err := checkName("budget", name); err != nil {
		return err
	}
	switch key, prefix := f.GetKey(), f.GetPrefix(); {
	case key != "" && (prefix != "" || len(f.GetLabels()) > 0):
		return fmt.Errorf("key: is %.40q, must be empty with a prefix or labels", key)
	case key != "":
		return budget.ValidateKey(true, key)
	case len(prefix) > budget.MaxKeyLen:
		return fmt.Errorf("prefix: has %d bytes, must have at most %d", len(prefix), budget.MaxKeyLen)
	}
	return budget.LabelsOf(f.GetLabels()).Validate()
}

// selectKeys makes a confirmed read, in which find returns the budget's key template and whether
// the budget exists. It returns the predicate for the filter's labels and the caller's permissions,
// or nil if these exclude no key. The error is a gRPC status.
func (s *usageServer) selectKeys(
	ctx context.Context, name string, f *leasedv1.KeyFilter,
	find func(*fsm.State, budget.Instant) (template string, ok bool),
) (func(key string) bool, error) {
	var text string
	var found bool
	err := s.coordinator.Read(ctx, func(st *fsm.State, now budget.Instant) {
		text, found = find(st, now)
	})
	if err != nil {
		return nil, toStatus(err)
	}
	g, err := s.grants(ctx)
	if err != nil {
		return nil, err
	}
	if !found {
		return nil, refusal(fsm.Result{Code: fsm.CodeUnknownBudget}, fmt.Sprintf("read budget %q", name))
	}
	template, _ := budget.ParseTemplate(text) // the zero Template if the budget has no keys
	wanted := budget.LabelsOf(f.GetLabels())
	if err := filterFits(template, f); err != nil {
		return nil, invalid(err)
	}
	readsAll := g.MayRead(name, nil)
	byName := f.GetPrefix() != keyPrefix(f)
	if readsAll && len(wanted) == 0 && !byName {
		return nil, nil
	}
	match := func(key string) bool {
		whole := budget.Labels{{Name: "key", Value: key}}
		labels := whole
		if text != "{key}" {
			labels, _ = template.Match(key)
		}
		lacks := func(l budget.Label) bool {
			value, _ := labels.Get(l.Name)
			return value != l.Value && keymatch.Display(value) != l.Value
		}
		return key != "" && !slices.ContainsFunc(wanted, lacks) &&
			(!byName || strings.HasPrefix(keymatch.Name(template, key), f.GetPrefix())) &&
			(readsAll || g.MayRead(name, labels) || g.MayRead(name, whole))
	}
	if key := f.GetKey(); (key != "" || text == "") && !match(key) {
		return nil, s.deny(ctx, fmt.Sprintf("read this account of budget %q", name))
	}
	return match, nil
}

// addressPrefix matches the beginning of an IP address.
var addressPrefix = regexp.MustCompile(`^(\d{1,3}\.|[\da-f]{4}:)[\da-f.:/]*$`)

// keyPrefix returns the filter's prefix if stored keys begin with it. It returns "" for the
// beginning of an address, which selectKeys compares with the names of accounts instead.
func keyPrefix(f *leasedv1.KeyFilter) string {
	if addressPrefix.MatchString(f.GetPrefix()) {
		return ""
	}
	return f.GetPrefix()
}

// filterFits returns an error if a filter cannot select any key of a template.
func filterFits(t budget.Template, f *leasedv1.KeyFilter) error {
	if text := f.GetKey() + f.GetPrefix(); t.String() == "" && text != "" {
		return fmt.Errorf("key or prefix: is %.40q, must be empty because the budget has no keys", text)
	}
	for _, l := range budget.LabelsOf(f.GetLabels()) {
		if !slices.Contains(t.Labels(), l.Name) {
			return fmt.Errorf("labels: %q is not in the budget's key template %q", l.Name, t)
		}
	}
	return nil
}

// deny returns the status of a call that lacks the permission to do something.
func (s *usageServer) deny(ctx context.Context, what string) error {
	_, err := s.coordinator.refuse(ctx, finding{what: what})
	return toStatus(err)
}
