// Package replay applies budgets to the requests of a log, offline and in virtual time.
//
// It decides each request as the cluster decides a direct request of one client with no network
// delay, using the accounts of budget. A denied request is not retried. Memory grows with the
// number of keys, which a memoryGuard bounds, and not with the length of the log.
//
// A mapping turns a log record into a request. A target is a budget that requests are made to. It
// has a level for that budget and for each ancestor, and each level has the accounts of its keys.
package replay

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/leased-io/leased/internal/budgetfile"
	"github.com/leased-io/leased/internal/impact"
	"github.com/leased-io/leased/internal/trafficlog"
)

// Options select the budgets and say how to read requests from a log. Errors name the flags of
// "leased replay" that set them.
type Options struct {
	// Budgets names the budgets to replay. Empty means those that are not parents, or all of them with
	// BudgetField.
	Budgets []string
	// BudgetField is the field that names the budget of each request. Budgets then share their
	// parents. If it is empty, each budget gets every request, independently of the others.
	BudgetField string
	// Labels maps labels to a field, or to a list A,B of which the first with a value applies. By
	// default, a label is read from the field of its name, and "key" from the log's default key.
	Labels map[string]string
	// Costs maps the names of costs to fields or constants: see mapping.addCost for the defaults.
	Costs map[string]string
	// PlanField is the field that names the plan of each request's key.
	PlanField string
	// Duration is the field with each request's duration, as FIELD or FIELD:UNIT. Only concurrency
	// limits need it.
	Duration string
	// LoggedAtStart says that a timestamp is the start of that duration, not its end.
	LoggedAtStart bool
	// FirstHit starts each unaligned fixed window at its key's first request.
	FirstHit bool
	// IPv6Prefix, in 1..128, normalizes address fields as the front ends do. 0 keeps them as logged.
	IPv6Prefix int
	// ImportedKeys are the keys of --keys-file. The report warns if the log has none of them.
	ImportedKeys []string
	// MaxKeys bounds the keys of all budgets together; 0 means DefaultMaxKeys. See also NoMaxKeys.
	MaxKeys int
	// Strict makes a request without a valid key or budget an error.
	Strict bool
	// Epoch is the beginning of cluster time, from which unaligned windows count. It must not be after
	// the first request. The zero value means the Unix epoch.
	Epoch time.Time
}

// cancelCheckRecords is the number of records between two checks of the context.
const cancelCheckRecords = 4096

// Run replays a log on which Select has not been called. The report lists all affected keys.
func Run(
	ctx context.Context, files *budgetfile.Parsed, log *trafficlog.Reader, o Options,
) (*impact.Report, error) {
	e, err := newEngine(files, o)
	if err != nil {
		return nil, err
	}
	m, err := newMapping(e, log, o)
	if err != nil {
		return nil, err
	}
	e.hasDurations = m.duration.field != noField
	q := newQueue()
	var deciding sync.WaitGroup
	pipelines := newPipelines(e)
	guard := newMemoryGuard(e, cmp.Or(o.MaxKeys, DefaultMaxKeys))
	deciding.Go(func() { decide(q, pipelines, guard, e.hasDurations && !o.LoggedAtStart) })
	check := func() error {
		if o.Strict {
			return cmp.Or(ctx.Err(), guard.err(), m.checkSkipped(e))
		}
		return cmp.Or(ctx.Err(), guard.err())
	}
	err = read(m, q, check)
	deciding.Wait()
	if err = cmp.Or(check(), err); err != nil {
		return nil, err
	}
	if err := m.checkSkipped(e); err != nil &&
		!slices.ContainsFunc(e.targets, func(t *target) bool { return t.result.Requests > 0 }) {
		return nil, fmt.Errorf("every request was skipped: %w", err)
	}
	spread := e.merge(pipelines)
	m.warnOfUnusedKeys(e, o.ImportedKeys)
	report, summary := e.report(), log.Summary()
	report.Input = input(log.Files(), summary, e.requests)
	report.From, report.To = report.From.Truncate(spread.tick), report.To.Truncate(spread.tick)
	report.Notes = append(report.Notes, spread.notes(e, summary.Resolution)...)
	report.Notes = append(append(m.notes(), report.Notes...), summary.Notes...)
	return report, nil
}

// read sends the requests of the log to q until check fails, and closes q.
func read(m *mapping, q *queue, check func() error) error {
	defer q.close()
	for n := 0; ; n++ {
		if n%cancelCheckRecords == 0 {
			if err := check(); err != nil {
				return err
			}
		}
		record, err := m.log.Next()
		if errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		if r, ok := m.request(record); ok {
			q.send(r)
		}
	}
}

func input(files []trafficlog.File, summary trafficlog.Summary, requests int64) *impact.Input {
	in := &impact.Input{Requests: requests, Unreadable: summary.Unreadable}
	for _, f := range files {
		in.Files = append(in.Files, impact.File{Name: f.Name, Format: f.Format})
	}
	for _, p := range summary.Problems {
		problem := impact.Problem{Cause: p.Cause, Count: p.Count}
		for _, e := range p.Examples {
			problem.Examples = append(problem.Examples,
				impact.Line{File: e.File, Line: e.Line, Text: e.Text})
		}
		in.Problems = append(in.Problems, problem)
	}
	return in
}
