package admission

import (
	"context"
	"slices"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admission/errs"
	"github.com/leased-io/leased/client/internal/rpc"
)

// Schema describes the requests that a stored budget and its ancestors accept. A caller that has
// declared another definition translates its requests with it.
type Schema struct {
	// Costs has the names that are valid in a cost, and Slots those that draw on a concurrency limit.
	Costs, Slots []string
	// Labels has the labels of the key template.
	Labels []string
	// Weights has the weight of each input, by weighted metric.
	Weights map[string]map[string]int64
	// Ignored has the cost names that only the declared definition or its ancestors have.
	Ignored []string
}

// describe returns the schema of a stored budget, or nil if an ancestor cannot be read.
func (s *Service) describe(ctx context.Context, stored, declared budget.Budget) *Schema {
	schema, ok := s.readSchema(ctx, stored)
	if !ok {
		return nil
	}
	if !stored.Equal(declared) {
		other, _ := s.readSchema(ctx, declared) // the declared parent may not exist
		schema.Ignored = slices.DeleteFunc(other.Costs, func(name string) bool {
			return slices.Contains(schema.Costs, name)
		})
	}
	return &schema
}

// readSchema reports whether it could read all ancestors of b.
func (s *Service) readSchema(ctx context.Context, b budget.Budget) (Schema, bool) {
	schema := Schema{Costs: slices.Clone(b.Unlimited), Labels: b.KeyTemplate().Labels(),
		Weights: map[string]map[string]int64{}}
	for range budget.MaxLevels {
		if schema.add(b); b.Parent == "" {
			return schema, true
		}
		parent, err := s.client.Admin().GetBudget(ctx, b.Parent, "")
		if err != nil {
			break
		}
		s.limiters.changes.Report(ctx, rpc.Change{Budget: b.Parent, Revision: parent.Revision})
		b = parent.Budget
	}
	return schema, false
}

func (s *Schema) add(b budget.Budget) {
	level := budget.Levels{{Budget: b.Name, Limits: len(b.Limits), Weights: b.Weights}}
	for i, limit := range b.Limits {
		for _, w := range level.Draws(i, limit.Metric) {
			if !slices.Contains(s.Costs, w.Cost) {
				s.Costs = append(s.Costs, w.Cost)
			}
			if limit.Concurrent() && !slices.Contains(s.Slots, w.Cost) {
				s.Slots = append(s.Slots, w.Cost)
			}
		}
	}
	for _, w := range b.Weights {
		if s.Weights[w.Metric] == nil {
			s.Weights[w.Metric] = map[string]int64{}
		}
		s.Weights[w.Metric][w.Cost] = int64(w.Times)
	}
}

// checkComplete enforces Request.CompleteCost. names returns the budget's cost names.
func (r Request) checkComplete(names func() []string) error {
	if _, unnamed := r.count(); unnamed || !r.CompleteCost {
		return nil
	}
	for _, name := range names() {
		if _, found := r.Cost[name]; !found {
			return errs.Errorf(errs.ErrIncompleteCost, "cost: is incomplete, must name %q of budget %q",
				name, r.Budget)
		}
	}
	return nil
}
