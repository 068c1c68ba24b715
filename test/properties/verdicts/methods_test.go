package verdicts

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/metrics"
)

// method is a way to ask for an admission.
type method struct {
	name     string
	shape    shape
	costsOne bool // it has no parameter for the cost
	value    func(w *world) reflect.Value
	request  *client.Request // the wait policy and hold of Admit; nil for other methods
}

// waitsFor reports whether the method blocks on a verdict until its context expires.
func (m method) waitsFor(w *world, v client.Verdict) bool {
	t := m.value(w).Type()
	if t.NumIn() == 0 || t.In(0) != reflect.TypeFor[context.Context]() {
		return false
	}
	decides := regexp.MustCompile(`Decide|TryReserve|Meter`).MatchString(m.name)
	if m.request != nil {
		if m.request.Wait == client.NoWait {
			return false
		}
		decides = m.request.Wait == client.WaitForDecision
	}
	return v == client.Pending || !decides && (v == client.Denied || v == client.Unavailable)
}

var directMethods = regexp.MustCompile(`^client\.Key\.(Decide|Wait)(Cost)?$`)

// decidesKeyDirectly reports whether the method admits a key without opening it.
func (m method) decidesKeyDirectly() bool { return directMethods.MatchString(m.name) }

// notAdmissions are the methods that ask for no admission. Meter is tested by its Spend.
var notAdmissions = []string{
	"Close", "For", "ForLabels", "Internal", "Key", "KeyBlocked", "Meter", "OutagePolicy", "Quota",
	"Quotas", "Record", "Reservations", "Status", "WithAmount",
}

// allMethods returns every exported method of the limiters that asks for an admission.
func allMethods() (all []method) {
	for _, receiver := range []struct {
		typ   reflect.Type
		shape shape
		of    func(w *world) any
	}{
		{reflect.TypeFor[*client.Limiter](), plain, func(w *world) any { return w.limiter }},
		{reflect.TypeFor[client.Key](), keyed, func(w *world) any { return w.keys.For(key) }},
		{reflect.TypeFor[*client.KeyedLimiter](), keyed, func(w *world) any { return w.keys }},
	} {
		for m := range receiver.typ.Methods() {
			if slices.Contains(notAdmissions, m.Name) {
				continue
			}
			one := method{name: strings.TrimLeft(receiver.typ.String(), "*") + "." + m.Name,
				shape:    receiver.shape,
				costsOne: m.Name == "Allow" || strings.HasSuffix(m.Name, "Slot"),
				value: func(w *world) reflect.Value {
					return reflect.ValueOf(receiver.of(w)).MethodByName(m.Name)
				}}
			if strings.Contains(m.Name, "Slot") {
				one.shape |= slots
			}
			if m.Name == "Admit" {
				all = append(all, admitVariants(one)...)
			} else {
				all = append(all, one)
			}
		}
	}
	return append(all,
		method{name: "client.Limiter.Meter", value: func(w *world) reflect.Value {
			return reflect.ValueOf(w.limiter.Meter(metric, 1).Spend)
		}},
		method{name: "client.Key.Meter", shape: keyed, value: func(w *world) reflect.Value {
			return reflect.ValueOf(w.keys.For(key).Meter(metric, 1).Spend)
		}})
}

// admitVariants returns Admit with each wait policy and each hold. Key.Admit calls Limiter.Admit,
// so it needs only one variant.
func admitVariants(admit method) (all []method) {
	requests := []client.Request{{Wait: client.NoWait, Hold: client.HoldNothing}}
	if !admit.shape.has(keyed) {
		requests = append(requests,
			client.Request{Wait: client.WaitForCredits, Hold: client.HoldReservation},
			client.Request{Wait: client.WaitForDecision, Hold: client.HoldSlot})
	}
	for _, r := range requests {
		m := admit
		m.name, m.request = fmt.Sprintf("%s(wait=%d,hold=%d)", m.name, r.Wait, r.Hold), &r
		if r.Hold == client.HoldSlot {
			m.shape |= slots
		}
		all = append(all, m)
	}
	return all
}

// call calls the method with the world's cost. The decision is zero if the method returns none.
func (m method) call(w *world) (d client.Decision, err error) {
	w.t.Helper()
	work := func(context.Context) (client.Cost, error) { return nil, nil }
	candidates := []any{w.context(), w.cost, client.Cost{metric: w.cost}, work}
	if m.request != nil {
		r := *m.request
		r.Cost = client.Cost{metric: w.cost}
		candidates = append(candidates, r)
	}
	f := m.value(w)
	var args []reflect.Value
	for in := range f.Type().Ins() {
		i := slices.IndexFunc(candidates, func(c any) bool { return reflect.TypeOf(c).AssignableTo(in) })
		if i < 0 {
			w.t.Fatalf("%s has a parameter of type %s", m.name, in)
		}
		args = append(args, reflect.ValueOf(candidates[i]))
	}
	for _, out := range f.Call(args) {
		switch result := out.Interface().(type) {
		case client.Decision:
			d = result
		case client.Result:
			d = result.Decision
		case error:
			err = result
		}
	}
	if err == nil && d.Verdict != 0 {
		err = d.Err()
	}
	return d, err
}

var verdictsWithQuota = []client.Verdict{client.Allowed, client.Denied, client.TooLarge}

// TestEveryVerdictThroughEveryMethod: the counters had no entry for NotAllowed, so revoking a token
// crashed the program. Several other verdicts were in no counter and no metric.
func TestEveryVerdictThroughEveryMethod(t *testing.T) {
	for _, m := range allMethods() {
		eachVerdict(t, m, func(w *world, v client.Verdict, s scenario) {
			before, exported := w.counters(), exportedCount(w, v)
			d, err := m.call(w)
			if m.waitsFor(w, v) {
				explained := v == client.Pending || errors.Is(err, s.err)
				if !errors.Is(err, context.DeadlineExceeded) || !explained {
					w.t.Errorf("got %v, want %v and the context's error", err, s.err)
				}
				return
			}
			if !errors.Is(err, s.err) || d.Verdict != 0 && d.Verdict != v {
				w.t.Errorf("got %v, %v; want %v, %v", d.Verdict, err, v, s.err)
			}
			hasQuota := slices.Contains(verdictsWithQuota, cmp.Or(d.Would, d.Verdict))
			if d.Quota().Known() != hasQuota {
				w.t.Errorf("got the quota %+v with %v", d.Quota(), d.Verdict)
			}
			if s.counter == nil {
				return
			}
			if n := s.counter(w.counters()) - s.counter(before); n != 1 {
				w.t.Errorf("the counter rose by %d, want 1", n)
			}
			if n := exportedCount(w, v) - exported; n != 1 {
				w.t.Errorf("the metric rose by %v, want 1", n)
			}
		})
	}
}

func TestAFullKeyTableRejectsNoDirectDecision(t *testing.T) {
	for _, m := range allMethods() {
		if !m.decidesKeyDirectly() {
			continue
		}
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, m.shape)
			w.fillKeyTable(10 * amount)
			if _, err := m.call(w); err != nil {
				t.Errorf("%s: %v", m.name, err)
			}
		})
	}
}

// exportedCount returns a verdict's count as Prometheus collects it.
func exportedCount(w *world, v client.Verdict) (n float64) {
	w.t.Helper()
	registry := prometheus.NewPedanticRegistry()
	registry.MustRegister(metrics.Of(w.client))
	families, err := registry.Gather()
	w.must(err)
	for _, family := range families {
		for _, series := range family.GetMetric() {
			labels := series.GetLabel()
			if v == client.Shadowed && family.GetName() == "leased_client_shadowed_total" ||
				family.GetName() == "leased_client_decisions_total" &&
					labels[len(labels)-1].GetValue() == strings.ReplaceAll(v.String(), " ", "_") {
				n += series.GetCounter().GetValue()
			}
		}
	}
	return n
}

// TestEveryVerdictHasItsOwnNameAndError needs no limiter: programs build decisions in their tests.
func TestEveryVerdictHasItsOwnNameAndError(t *testing.T) {
	if len(allVerdicts()) != len(scenarios) {
		t.Errorf("%d verdicts have a name, and %d a scenario", len(allVerdicts()), len(scenarios))
	}
	names := map[string]bool{"": true, client.Verdict(0).String(): true}
	for _, v := range allVerdicts() {
		if names[v.String()] {
			t.Errorf("verdict %d is named %q", v, v)
		}
		names[v.String()] = true
		d, want := client.Decision{Verdict: v}, scenarios[v].err
		if err := d.Err(); !errors.Is(err, want) || d.Allowed() != (want == nil) {
			t.Errorf("%v: allowed %t, error %v, want %v", v, d.Allowed(), err, want)
		}
	}
	if unknown := (client.Decision{Verdict: 255}); unknown.Allowed() || unknown.Err() == nil {
		t.Errorf("%v is allowed", unknown.Verdict)
	}
}
