package budgetfile

import (
	"errors"
	"fmt"
	"regexp"
	"time"

	"go.yaml.in/yaml/v4"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/money"
)

// Marshal writes budgets as a budget file that Parse reads. A budget that has an entry in keys gets
// a keys field. Fields with default values are omitted, and equal input gives equal output.
//
// Marshal fails if Parse would reject the result: the input is invalid, or too large for one file.
// For many keys, use MarshalWithKeysFiles.
func Marshal(budgets []budget.Budget, keys map[string][]budget.KeySettings) ([]byte, error) {
	return MarshalWithKeysFiles(budgets, keys, nil)
}

// MarshalWithKeysFiles is like Marshal, but a budget that has an entry in files gets a keys_file
// field with that path instead of its keys. The caller writes those CSV files.
func MarshalWithKeysFiles(
	budgets []budget.Budget, keys map[string][]budget.KeySettings, files map[string]string,
) ([]byte, error) {
	list, inlineKeys := &yaml.Node{Kind: yaml.SequenceNode}, 0
	for _, b := range budgets {
		b = b.Canonical()
		m := budgetNode(b)
		if path, ok := files[b.Name]; ok {
			m.add(true, "keys_file", path)
		} else if settings, ok := keys[b.Name]; ok && (b.Keyed || len(settings) > 0) {
			inlineKeys += len(settings)
			if inlineKeys > maxInlineKeys {
				return nil, errors.New("budget: too many keys for a budget file")
			}
			m.add(true, "keys", keysNode(b, settings))
		}
		list.Content = append(list.Content, m.Node)
	}
	file := newMapping(blockStyle)
	file.add(true, "budgets", list)
	data, err := yaml.Dump(file.Node, yaml.WithV4Defaults(), yaml.WithCompactSeqIndent(false),
		yaml.WithLineWidth(-1))
	if err == nil {
		_, err = Parse(data)
	}
	if err != nil {
		return nil, fmt.Errorf("budget: cannot write a valid budget file: %w", err)
	}
	return data, nil
}

// maxInlineKeys is more keys than a budget file can hold. It bounds the memory of Marshal.
const maxInlineKeys = 250_000

// budgetNode has the layout that the documentation uses: one limit or plan in each line.
func budgetNode(b budget.Budget) mapping {
	m := newMapping(blockStyle)
	m.add(true, "name", b.Name)
	m.add(b.Template != "", "key", b.Template)
	m.add(b.Template == "" && b.Keyed, "keyed", true)
	m.add(b.Parent != "", "parent", b.Parent)
	m.add(len(b.Limits) > 0, "limits", sequence(blockStyle, b.Limits, limitNode))
	addRules(m, b.Rules)
	m.add(len(b.Weights) > 0, "weights", weightsNode(b.Weights))
	if s := b.Sharing; s != nil {
		sharing := newMapping(yaml.FlowStyle)
		sharing.add(true, "by", s.By)
		sharing.add(len(s.Weights) > 0, "weights", portionsNode(s.Weights))
		sharing.add(len(s.Guaranteed) > 0, "guaranteed", portionsNode(s.Guaranteed))
		sharing.add(s.Reserved > 0, "reserved", s.Reserved)
		m.add(true, "sharing", sharing.Node)
	}
	if h := b.History; h != nil {
		history := newMapping(yaml.FlowStyle)
		history.add(true, "hours", h.Hours)
		history.add(true, "days", h.Days)
		history.add(true, "keys", h.Keys)
		m.add(true, "history", history.Node)
	}
	plans := newMapping(blockStyle)
	for _, p := range b.Plans {
		plans.add(true, p.Name, sequence(yaml.FlowStyle, p.Limits, func(a budget.LimitAmount) any {
			return amountNode(b, budget.KeyOverride{LimitAmount: a})
		}))
	}
	m.add(len(b.Plans) > 0, "plans", plans.Node)
	return m
}

func addRules(m mapping, r budget.Rules) {
	m.add(r.Mode != budget.ModeLeased, "mode", r.Mode)
	if r.Degraded == budget.DegradedShare {
		degraded := newMapping(yaml.FlowStyle)
		degraded.add(true, "share", r.Share)
		m.add(true, "degraded", degraded.Node)
	} else {
		m.add(r.Degraded != budget.DegradedClosed, "degraded", r.Degraded)
	}
	regional := newMapping(yaml.FlowStyle)
	regional.add(true, "survive", r.Regional.Survive)
	regional.add(true, "percent", r.Regional.Percent)
	m.add(r.Regional.Enabled(), "regional", regional.Node)
	m.add(r.DefaultMetric != "", "default_metric", r.DefaultMetric)
	m.add(len(r.Unlimited) > 0, "unlimited",
		sequence(yaml.FlowStyle, r.Unlimited, func(metric string) any { return metric }))
}

// weightsNode takes canonical weights, which are sorted by metric.
func weightsNode(weights []budget.Weight) *yaml.Node {
	metrics := newMapping(blockStyle)
	var costs mapping
	for i, weight := range weights {
		if i == 0 || weights[i-1].Metric != weight.Metric {
			costs = newMapping(yaml.FlowStyle)
			metrics.add(true, weight.Metric, costs.Node)
		}
		costs.add(true, weight.Cost, creditsNode(weight.Times, weight.Metric))
	}
	return metrics.Node
}

func keysNode(b budget.Budget, keys []budget.KeySettings) *yaml.Node {
	all := newMapping(blockStyle)
	for _, k := range keys {
		m := newMapping(yaml.FlowStyle)
		m.add(k.Plan != "", "plan", k.Plan)
		m.add(k.Blocked, "blocked", true)
		m.add(k.BlockedFor != 0, "blocked_for", k.BlockedFor)
		m.add(len(k.Overrides) > 0, "limits", sequence(yaml.FlowStyle, k.Overrides,
			func(o budget.KeyOverride) any { return amountNode(b, o) }))
		all.add(true, k.Key, m.Node)
	}
	return all.Node
}

func limitNode(l budget.Limit) any {
	m := newMapping(yaml.FlowStyle)
	m.add(l.Metric != money.Metric, "metric", l.Metric)
	m.add(l.Kind != budget.KindWindow, "kind", l.Kind)
	m.add(true, "amount", creditsNode(l.InForce(), l.Metric))
	m.add(l.Align == "", "per", l.Per)
	m.add(l.Slots != 0 && l.Slots != budget.DefaultSlots, "slots", l.Slots)
	// A bucket that was created blocked has MaxAmount as a placeholder for both numbers.
	ownBurst := l.Burst != l.Amount || l.Blocked && l.Burst != budget.MaxAmount
	m.add(l.Burst != 0 && ownBurst, "burst", creditsNode(l.Burst, l.Metric))
	m.add(l.Align != "", "align", l.Align)
	m.add(l.Zone != "" && l.Zone != budget.UTCZone, "zone", l.Zone)
	m.add(l.FirstHit, "first_hit", true)
	return m.Node
}

// amountNode has the period, kind and zone only where they are needed to identify the limit.
func amountNode(b budget.Budget, o budget.KeyOverride) *yaml.Node {
	i, invalid := o.Find(b.Limits)
	_, needsPer := budget.LimitAmount{Metric: o.Metric}.Find(b.Limits)
	_, needsKind := budget.LimitAmount{Metric: o.Metric, Per: o.Per, Zone: o.Zone}.Find(b.Limits)
	m := newMapping(yaml.FlowStyle)
	m.add(o.Metric != money.Metric, "metric", o.Metric)
	m.add(o.Kind != "" && (invalid != nil || needsKind != nil), "kind", o.Kind)
	m.add(true, "amount", creditsNode(o.Amount, o.Metric))
	if invalid == nil && b.Limits[i].Align != "" {
		m.add(o.Per != 0 && needsPer != nil, "align", b.Limits[i].Align)
	} else {
		m.add(o.Per != 0 && (invalid != nil || needsPer != nil), "per", o.Per)
	}
	m.add(o.Zone != "" && o.Zone != budget.NoZone, "zone", o.Zone) // per selects the unaligned one
	m.add(o.Burst != 0, "burst", creditsNode(o.Burst, o.Metric))
	m.add(o.For != 0, "for", o.For)
	return m.Node
}

// creditsNode writes money in dollars, which need no quotes.
func creditsNode[N ~int64](n N, metric string) *yaml.Node {
	return &yaml.Node{Kind: yaml.ScalarNode, Value: money.Amount(n, metric)}
}

func portionsNode(portions []budget.Portion) *yaml.Node {
	m := newMapping(yaml.FlowStyle)
	for _, p := range portions {
		m.add(true, p.Tenant, p.N)
	}
	return m.Node
}

const blockStyle yaml.Style = 0

// mapping is a YAML mapping whose fields keep the order in which they are added.
type mapping struct{ *yaml.Node }

func newMapping(style yaml.Style) mapping {
	return mapping{&yaml.Node{Kind: yaml.MappingNode, Style: style}}
}

func (m mapping) add(present bool, name string, value any) {
	if present {
		m.Content = append(m.Content, toNode(name), toNode(value))
	}
}

func sequence[T any](style yaml.Style, items []T, value func(T) any) *yaml.Node {
	n := &yaml.Node{Kind: yaml.SequenceNode, Style: style}
	for _, item := range items {
		n.Content = append(n.Content, toNode(value(item)))
	}
	return n
}

// The library would leave no and 1:30 unquoted, which tools for YAML 1.1 read as other types.
var (
	plainString = regexp.MustCompile(`^[A-Za-z][A-Za-z0-9_./@-]*$`)
	keyword     = regexp.MustCompile(`(?i)^(true|false|null|yes|no|on|off|y|n)$`)
)

func toNode(value any) *yaml.Node {
	switch v := value.(type) {
	case *yaml.Node:
		return v
	case string:
		n := &yaml.Node{Kind: yaml.ScalarNode, Value: v}
		if !plainString.MatchString(v) || keyword.MatchString(v) {
			n.Style = yaml.DoubleQuotedStyle
		}
		return n
	case time.Duration:
		value = budget.FormatPer(v)
	}
	return &yaml.Node{Kind: yaml.ScalarNode, Value: fmt.Sprint(value)}
}
