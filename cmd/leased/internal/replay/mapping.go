package replay

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/money"
	"github.com/leased-io/leased/internal/budgetfile"
	"github.com/leased-io/leased/internal/trafficlog"
)

const (
	noField = -1
	// dollars names the cost money.Metric, or its field, when the log has it in dollars.
	dollars        = "dollars"
	dollarDecimals = 6
	// gatewayDuration is the default of Options.Duration.
	gatewayDuration = "duration_ms"
)

// durationDecimals has, for each unit, the decimal places that convert it to nanoseconds.
var durationDecimals = map[string]int{"s": 9, "ms": 6, "us": 3, "ns": 0}

// mapping turns the records of a log into requests. Its integers are indexes of fields, or noField.
type mapping struct {
	log                     *trafficlog.Reader
	fields                  []trafficlog.Field
	labels                  [][]labelSource
	costs                   []number
	duration                number
	budget, plan, rejection int
	addresses               []addressLabel
	ipv6Prefix              int
	advisors                []advisor

	warnings     []string
	requests     int64
	normalized   int64 // addresses
	notAddresses tally // other values of address fields
	current      request
	sources      []string // what is read from which field, for the report
	rejected     int64    // requests that the gateway rejected, other than the invalid ones
	invalid      int64    // requests that it rejected before any limit
}

// number is a constant, or a field whose decimal point is moved to the right.
type number struct {
	field, decimals int
	constant        budget.Credits
	missing         int64 // the records without a value
}

// newMapping finds the fields that the engine's budgets need, and selects them in the log.
func newMapping(e *engine, log *trafficlog.Reader, o Options) (m *mapping, err error) {
	if err := checkUsed(e, o); err != nil {
		return nil, err
	}
	m = &mapping{log: log, duration: number{field: noField}, rejection: noField, current: request{
		labels: make([][]byte, len(e.labels)), costs: make([]budget.Credits, len(e.costs))}}
	m.ipv6Prefix = o.IPv6Prefix
	for _, name := range e.labels {
		if err := m.addLabel(name, o.Labels[name]); err != nil {
			return nil, err
		}
	}
	for i, name := range e.costs {
		onlySlots := !e.anyDraw(func(d draw) bool {
			return !d.base.spec.Concurrent() &&
				slices.ContainsFunc(d.weights, func(w weight) bool { return w.cost == i })
		})
		if err := m.addCost(name, o.Costs, name == "requests" || onlySlots); err != nil {
			return nil, err
		}
	}
	if o.Duration != "" || e.anyDraw(func(d draw) bool { return d.base.spec.Concurrent() }) {
		if err := m.addDuration(o.Duration); err != nil {
			return nil, err
		}
	}
	if m.budget, err = m.addField("budget", o.BudgetField, "--budget-field FIELD"); err != nil {
		return nil, err
	}
	if m.plan, err = m.addField("plan", o.PlanField, "--plan-field FIELD"); err != nil {
		return nil, err
	}
	isGateway := func(f trafficlog.File) bool { return f.Format == "gateway" }
	if slices.ContainsFunc(log.Files(), isGateway) {
		m.rejection = m.addOptional("rejected")
	}
	for _, t := range e.targets {
		for _, lv := range t.levels {
			m.warnOfUnmatchedNetworks(lv)
		}
	}
	m.addAdvisors(e, o)
	return m, log.Select(m.fields...)
}

// checkUsed rejects options that no budget uses, because they are probably mistakes.
func checkUsed(e *engine, o Options) error {
	for _, name := range slices.Sorted(maps.Keys(o.Labels)) {
		if len(e.labels) == 0 {
			return errors.New("--key and --label need a budget with keys: add keyed: true to the budget")
		}
		if !slices.Contains(e.labels, name) {
			return fmt.Errorf("no budget has the label %q: use --label NAME=FIELD with one of: %s",
				name, list(e.labels))
		}
	}
	for _, name := range slices.Sorted(maps.Keys(o.Costs)) {
		if !slices.Contains(e.costs, name) &&
			(name != dollars || !slices.Contains(e.costs, money.Metric)) {
			return fmt.Errorf("--cost names %q, must be one of: %s", name, list(e.costs))
		}
	}
	if o.PlanField != "" && !e.hasPlans() {
		return errors.New("--plan-field needs a budget with plans")
	}
	return nil
}

// addField selects the field for a purpose, unless its name is empty. Flag selects another one.
func (m *mapping) addField(purpose, name, flag string) (int, error) {
	if name == "" {
		return noField, nil
	}
	if err := m.checkField(name, flag); err != nil {
		return noField, err
	}
	m.fields = append(m.fields, trafficlog.Field{Name: name})
	m.sources = append(m.sources, purpose+"="+name)
	return len(m.fields) - 1, nil
}

func (m *mapping) checkField(name, flag string) error {
	if m.log.Has(name) {
		return nil
	}
	var names []string
	for _, f := range m.log.Files() {
		for _, field := range f.Fields {
			intern(&names, field)
		}
	}
	return fmt.Errorf("the log has no field %q: use %s. The fields are: %s", name, flag, list(names))
}

func (m *mapping) addNumber(purpose, name, flag string, decimals int) (number, error) {
	i, err := m.addField(purpose, name, flag)
	if err == nil {
		m.fields[i].Number = true
	}
	return number{field: i, decimals: decimals}, err
}

// addCost adds the source of a cost. The default is 1 if perRequest is set, and otherwise the field
// of the same name. Money is also read from a field in dollars.
func (m *mapping) addCost(name string, chosen map[string]string, perRequest bool) error {
	source, decimals := chosen[name], 0
	if name == money.Metric &&
		(source == dollars || source == "" && (chosen[dollars] != "" || !m.log.Has(name))) {
		name, source, decimals = dollars, chosen[dollars], dollarDecimals
	}
	if source == "" && perRequest {
		source = "1"
	}
	source = cmp.Or(source, name)
	if n, err := money.Parse(source); err == nil && (name == money.Metric || decimals > 0) {
		source, decimals = strconv.FormatInt(n, 10), 0
	}
	if n, err := budgetfile.ParseAmount(source); err == nil && n >= 0 {
		m.costs = append(m.costs, number{field: noField, constant: scaled(fmt.Append(nil, n), decimals)})
		return nil
	}
	cost, err := m.addNumber(name, source,
		fmt.Sprintf("--cost %[1]s=FIELD, or a whole number such as --cost %[1]s=1", name), decimals)
	m.costs = append(m.costs, cost)
	return err
}

// addDuration adds FIELD:UNIT, or a FIELD whose name ends with its unit.
func (m *mapping) addDuration(source string) (err error) {
	if source == "" && !m.log.Has(gatewayDuration) {
		return nil
	}
	field, unit, explicit := strings.Cut(cmp.Or(source, gatewayDuration), ":")
	if !explicit {
		unit = field[strings.LastIndexByte(field, '_')+1:]
	}
	decimals, ok := durationDecimals[unit]
	if !ok || field == "" {
		return fmt.Errorf("--duration is %q, must be FIELD:UNIT with the unit s, ms, us or ns", source)
	}
	m.duration, err = m.addNumber("duration", field, "--duration FIELD:UNIT", decimals)
	return err
}

// request converts a record, unless it is skipped. The result is valid until the next call.
func (m *mapping) request(record *trafficlog.Record) (r *request, ok bool) {
	if record.Time.Unix() < 0 || record.Time.After(budget.MaxCalendar.UTC()) {
		m.log.Reject("the time is not between 1970 and 2150", record.Time.Format(time.RFC3339))
		return nil, false
	}
	switch string(value(record, m.rejection)) {
	case "":
	case "unauthorized", "forbidden", "not_found", "invalid", "body_too_large":
		m.invalid++
		return nil, false
	default:
		m.rejected++
	}
	r = &m.current
	r.file, r.line = record.File, record.Line
	r.start, r.tick, r.usageOnly = record.Time, record.Resolution, record.UsageOnly
	r.budget, r.plan = truncate(value(record, m.budget)), truncate(value(record, m.plan))
	r.duration = time.Duration(m.duration.read(record))
	for i, sources := range m.labels {
		r.labels[i] = m.readLabel(record, sources)
	}
	m.normalizeAddresses(r)
	for _, a := range m.advisors {
		a.observe(record, r)
	}
	for i, label := range r.labels {
		r.labels[i] = truncate(label)
	}
	m.requests++
	for i := range m.costs {
		r.costs[i] = m.costs[i].read(record)
	}
	return r, true
}

// truncate bounds the memory of a queued request. A name that is too long stays too long.
func truncate(name []byte) []byte { return name[:min(len(name), budget.MaxKeyLen+1)] }

func value(record *trafficlog.Record, field int) []byte {
	if field == noField {
		return nil
	}
	return record.Values[field]
}

func (n *number) read(record *trafficlog.Record) budget.Credits {
	switch {
	case n.field == noField && record.UsageOnly:
		return 0 // the request's own line has paid the constant
	case n.field == noField:
		return n.constant
	case len(record.Values[n.field]) == 0:
		n.missing++
	}
	return scaled(record.Values[n.field], n.decimals)
}

// scaled returns a plain decimal number times 10^decimals, rounded up, and at most tooLarge.
func scaled(text []byte, decimals int) (n budget.Credits) {
	whole, fraction, _ := bytes.Cut(text, []byte{'.'})
	for _, digit := range whole {
		n = min(10*n+budget.Credits(digit-'0'), tooLarge)
	}
	for range decimals {
		if n = min(10*n, tooLarge); len(fraction) > 0 {
			n, fraction = n+budget.Credits(fraction[0]-'0'), fraction[1:]
		}
	}
	if len(bytes.TrimRight(fraction, "0")) > 0 {
		n++
	}
	return min(n, tooLarge)
}

// notes says which fields were read, and what they lacked.
func (m *mapping) notes() (notes []string) {
	for _, a := range m.advisors {
		if text := a.advice(m.requests); text != "" {
			m.warn(text)
		}
	}
	notes = appendCount(m.warnings, m.notAddresses.n, "Warning: the client address is not an IP "+
		"address in %s, such as %s. If that is another column, see --key and --pattern.",
		m.notAddresses.example)
	if len(m.sources) > 0 {
		notes = append(notes, "Log fields used: "+strings.Join(m.sources, ", ")+".")
	}
	if m.normalized > 0 {
		notes = append(notes, fmt.Sprintf("Addresses were normalized as in the middleware, with IPv6 "+
			"grouped by /%d. --ipv6-prefix 0 keeps them as logged.", m.ipv6Prefix))
	}
	for _, n := range append([]number{m.duration}, m.costs...) {
		if n.field != noField {
			notes = appendCount(notes, n.missing, "Used 0 for %s without a value in the field %s.",
				m.fields[n.field].Name)
		}
	}
	if m.rejection != noField {
		notes = append(notes, "Requests were charged their logged usage. The gateway first reserves "+
			"an estimate, and can wait for capacity.")
	}
	notes = appendCount(notes, m.invalid,
		"Skipped %s that the gateway rejected as unauthorized or invalid, which no limit counts.")
	return appendCount(notes, m.rejected,
		"The log has no usage for %s that the gateway rejected, so the real demand was higher.")
}
