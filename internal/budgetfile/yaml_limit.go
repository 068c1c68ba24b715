package budgetfile

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.yaml.in/yaml/v4"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/yamlfile"
)

// calendarUnits are the values of the field align.
var calendarUnits = []budget.Align{
	budget.AlignMinute, budget.AlignHour, budget.AlignDay, budget.AlignWeek, budget.AlignMonth,
}

var limitFieldNames = []string{"metric", "kind", "amount", "per", "slots", "burst", "align",
	"zone", "first_hit"}

// allowedAmount is the range of a limit's amount in a file, where 0 blocks the limit.
const allowedAmount = "0..9007199254740992"

// limits reads the limits of a budget, followed by the buckets that their bursts add. Only a budget
// that has unlimited metrics may have none.
func (r *fileReader) limits(
	f yamlfile.Fields, at places, optional bool,
) ([]budget.Limit, burstFields) {
	if _, ok := f.Values["limits"]; !ok && optional {
		return nil, nil
	}
	list, _ := r.List(f, "limits")
	var limits, buckets []budget.Limit
	bursts := burstFields{}
	for i, n := range list {
		name := "limits[" + strconv.Itoa(i) + "]"
		l, lf := r.limit(n, f.At(name))
		if bucket, ok := r.burst(&l, lf); ok {
			added := "limits[" + strconv.Itoa(len(list)+len(buckets)) + "]"
			at[added] = lf.PosOf("burst")
			if buckets = append(buckets, bucket); len(buckets) <= budget.MaxLimits {
				bursts[added] = name
			}
		}
		limits = append(limits, l)
		at[name] = lf.Pos
		for field := range lf.Values {
			at.note(lf, name+".", field)
		}
	}
	return append(limits, buckets...), bursts
}

// limit reads one limit. A field that cannot be read is zero in it.
func (r *fileReader) limit(n *yaml.Node, path string) (budget.Limit, yamlfile.Fields) {
	f, ok := r.Mapping(n, path, limitFieldNames...)
	if !ok {
		return budget.Limit{}, f
	}
	l := budget.Limit{
		Metric:   r.metric(f),
		Kind:     r.kind(f),
		Amount:   r.amount(f, "amount", allowedAmount),
		Align:    yamlfile.Choice(r.Reader, f, "align", calendarUnits...),
		Zone:     r.Text(f, "zone", false),
		FirstHit: r.Boolean(f, "first_hit"),
	}
	// The alignment implies the period. If the file has one too, they must agree.
	_, aligned := f.Values["align"]
	_, hasPer := f.Values["per"]
	fixedWindow := l.Kind == "" || l.Kind == budget.KindWindow
	switch {
	case l.Kind == budget.KindSlots && !aligned:
		l.Per = r.slotPer(f)
	case l.Zone != "" && !aligned && !hasPer && !l.FirstHit && fixedWindow:
		r.Refuse(f.Pos, f.At("align"), "", "minute, hour, day, week or month, because zone is set")
		l.Zone = "" // Adding align fixes it, so it is not reported.
	case hasPer || !aligned:
		l.Per = r.per(f, "per")
	case l.Align == "":
		if n := f.Values["align"]; yamlfile.IsText(n) && n.Value == "" { // Choice accepts it
			r.Refuse(f.PosOf("align"), f.At("align"), `""`, "minute, hour, day, week or month")
		}
		l.Zone = "" // align was rejected, so the zone is not reported too
	case l.FirstHit || l.Kind != "" && l.Kind != budget.KindWindow:
		l.Per = time.Minute // align is rejected, which must not also report a period of 0
	}
	if l.Zone != "" && !aligned && hasPer && fixedWindow {
		r.adviseAlign(f, l)
	}
	l.Slots = int(r.optional(f, "slots", budget.AllowedSlots))
	l.Burst = r.optional(f, "burst", budget.AllowedBurst)
	if _, set := f.Values["kind"]; set && l.Kind == "" {
		l.Slots = 0 // whether it is valid depends on the kind, which was rejected
	}
	return l.ZeroBlocks(), f
}

// kind reads the kind of a limit. Messages list concurrency instead of its older name, slots.
func (r *fileReader) kind(f yamlfile.Fields) budget.Kind {
	n, ok := f.Values["kind"]
	if ok && yamlfile.IsText(n) && budget.Kind(n.Value) == budget.KindSlots {
		return budget.KindSlots
	}
	name := yamlfile.Choice(r.Reader, f, "kind", budget.KindWindow, budget.KindSliding,
		budget.KindBucket, budget.ConcurrencyName)
	return budget.KindNamed(string(name))
}

// slotPer reads the period of a concurrency limit, whose range is narrower than that of others.
func (r *fileReader) slotPer(f yamlfile.Fields) time.Duration {
	const allowed = budget.AllowedSlotPer +
		", such as 30s: the time for which a crashed process keeps its slots"
	before := len(r.Problems)
	per := r.duration(f, "per", allowed)
	if len(r.Problems) == before && (per < budget.MinSlotPer || per > budget.MaxSlotPer) {
		r.Refuse(f.PosOf("per"), f.At("per"), yamlfile.Shown(f.Values["per"]), allowed)
	}
	return per
}

// adviseAlign rejects a zone without align. It names a calendar unit only if per is about as long,
// because any other would change the limit's rate.
func (r *fileReader) adviseAlign(f yamlfile.Fields, l budget.Limit) {
	per := strings.TrimSpace(f.Values["per"].Value)
	if m := ofMonths.FindStringSubmatch(per); m != nil && slices.Contains([]string{"", "1"},
		strings.TrimSpace(m[1])) { // These periods are rejected, so l.Per is not set.
		l.Per = nominalPeriod(budget.AlignMonth)
	} else if unitWithout.MatchString(per) {
		l.Per = nominalPeriod(budget.Align(strings.ToLower(per)))
	}
	advice := "zone needs align: remove zone, or replace per with align and adjust the amount"
	for _, unit := range calendarUnits {
		if nominal := nominalPeriod(unit); (nominal - l.Per).Abs() <= nominal/15 { // month: 28d to 32d
			advice = fmt.Sprintf(`zone needs align: replace "per: %.40s" with "align: %s"`, per, unit)
		}
	}
	if l.FirstHit {
		advice = "zone conflicts with first_hit, whose windows do not follow the calendar: remove zone"
	}
	r.Advise(f.PosOf("zone"),
		budget.FieldError{Field: f.At("zone"), Value: budget.Quote(l.Zone), Allowed: "only with align"},
		advice)
}

// fieldHomes says where each field of a budget or a limit belongs.
func fieldHomes() map[string]string {
	homes := map[string]string{}
	for _, name := range limitFieldNames {
		homes[name] = "into an item of the budget's limits"
	}
	for _, name := range amountFieldNames { // Plans and keys have limits with these fields too.
		homes[name] = "into an item of limits"
	}
	for _, name := range budgetFieldNames {
		homes[name] = "to the budget, beside name and limits"
	}
	homes["name"], homes["limits"] = "into an item of budgets", "into an item of budgets"
	return homes
}
