package account

import (
	"math"
	"reflect"
	"testing"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/test/testseed"
)

func TestCheckRefusesDamage(t *testing.T) {
	for name, damage := range map[string]func(a *Account){
		"unknown kind":      func(a *Account) { a.Init(limitOf(Slots+1)(1, hour), Window{}, 0) },
		"no period":         func(a *Account) { a.Limit.Per = 0 },
		"short memory":      func(a *Account) { a.Memory = 0 },
		"bucket's window":   func(a *Account) { a.Window = Window{a.At, a.At + 1} },
		"missing window":    func(a *Account) { a.Edit(fixed(1, hour), Window{}); a.Window = Window{} },
		"ended window":      func(a *Account) { a.Edit(fixed(1, hour), Window{}); a.Window.End = a.At },
		"negative debt":     func(a *Account) { a.Debt = -1 },
		"expired reset":     func(a *Account) { a.LastReset = Reset{1, a.At} },
		"wrong sum":         func(a *Account) { a.Open.Sum++ },
		"ended open charge": func(a *Account) { a.Open.List[0].End = a.At },
		"unordered charges": func(a *Account) { a.Spent.List[0].End = a.Spent.List[1].End },
		"no own gauge":      func(a *Account) { a.Gauges = nil },
		"expiring gauge":    func(a *Account) { a.Gauges[0].Until = a.At + 1 },
		"overfull gauge":    func(a *Account) { a.Gauges[0].Used = 101 },
	} {
		k := newKey(t, bucket(100, 100)).use(1).use(1)
		k.lease(1, minute)
		damage(&k.has(97).Account)
		if k.Check() == nil {
			t.Errorf("%s: got no error", name)
		}
	}
}

// TestCheckedAccountsWork changes one number of a random account. If Check accepts the result, no
// method may panic or loop.
func TestCheckedAccountsWork(t *testing.T) {
	for seed := range testseed.Range(t, 50) {
		r := newRun(t, seed)
		for range 50 {
			r.step()
		}
		for range 100 {
			var a Account
			r.a.CopyTo(&a)
			field := pick(r, numbers(reflect.ValueOf(&a).Elem())...)
			n := pick(r, 0, 1, -1, 3, int64(ms), int64(a.At), int64(a.At)+1, int64(budget.MaxWait),
				int64(budget.MaxAmount), int64(maxCharge), math.MaxInt64, r.Int64()>>r.IntN(64))
			field.Set(reflect.ValueOf(n).Convert(field.Type()))
			if a.Check() == nil {
				callEveryMethod(r, &a)
			}
		}
	}
}

// numbers returns all integers within v.
func numbers(v reflect.Value) (all []reflect.Value) {
	switch v.Kind() {
	case reflect.Struct:
		for _, field := range v.Fields() {
			all = append(all, numbers(field)...)
		}
	case reflect.Slice:
		for _, element := range v.Seq2() {
			all = append(all, numbers(element)...)
		}
	default:
		all = append(all, v)
	}
	return all
}

func callEveryMethod(r *run, a *Account) {
	later := a.At.Add(r.duration(budget.MaxPer))
	calls := []func(){
		func() { a.ReadyAt(a.Limit.Capacity(), nil, new(Account)) },
		func() { a.Grant(a.Left(), a.At+1) },
		func() { a.Return(Lease{math.MaxUint64, a.At}, 1, 1, a.At) },
		func() { a.Renew(Lease{math.MaxUint64, later}, 1, later) },
		func() { a.Credit(r.unit) },
		func() { a.Overrun(r.unit) },
		func() { a.Overspend(budget.MaxAmount) },
		func() { a.Edit(pick(r, rates...), Window{}) },
		func() { a.Advance(later) },
		func() { a.Reset(1) },
	}
	for _, i := range r.Perm(len(calls)) {
		calls[i]()
	}
}
