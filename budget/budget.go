// Package budget defines budgets, the rate limit policies of leased, for programs that read, write
// or modify them. Parse loads budgets from a YAML file, and Marshal writes one.
//
// The types are aliases of those in package core/budget, which documents them. That package has no
// YAML parser, so programs that only embed the client do not depend on one.
//
// budget.go declares the aliases, yaml.go contains Parse, and yaml_budget.go parses the parts of a
// budget. Package yamlfile contains the generic YAML parsing.
package budget

import (
	"time"

	"github.com/leased-io/leased/core/budget"
)

// These are the types of core/budget.

//nolint:revive // each is explained there
type (
	Budget     = budget.Budget
	Limit      = budget.Limit
	Kind       = budget.Kind
	Align      = budget.Align
	Rules      = budget.Rules
	Mode       = budget.Mode
	Degraded   = budget.Degraded
	Weight     = budget.Weight
	Sharing    = budget.Sharing
	Portion    = budget.Portion
	Priority   = budget.Priority
	Label      = budget.Label
	Labels     = budget.Labels
	Level      = budget.Level
	Levels     = budget.Levels
	Template   = budget.Template
	Zone       = budget.Zone
	FieldError = budget.FieldError
	Credits    = budget.Credits
	Instant    = budget.Instant
	Calendar   = budget.Calendar
	Window     = budget.Window
	Account    = budget.Account
	Pace       = budget.Pace
	Out        = budget.Out
	Tenants    = budget.Tenants
	Tenant     = budget.Tenant
	Division   = budget.Division

	Plan        = budget.Plan
	LimitAmount = budget.LimitAmount
	KeySettings = budget.KeySettings
	KeyOverride = budget.KeyOverride
	KeyFields   = budget.KeyFields
	History     = budget.History
	Owner       = budget.Owner
	Source      = budget.Source
	Regional    = budget.Regional
)

// The kinds of limits: fixed window, sliding window, token bucket, and concurrency limit.
const (
	KindWindow  = budget.KindWindow
	KindSliding = budget.KindSliding
	KindBucket  = budget.KindBucket
	KindSlots   = budget.KindSlots
	// KindConcurrency is another name for KindSlots.
	KindConcurrency = budget.KindSlots
)

// The calendar units to which the windows of a limit can be aligned.
const (
	AlignMinute = budget.AlignMinute
	AlignHour   = budget.AlignHour
	AlignDay    = budget.AlignDay
	AlignWeek   = budget.AlignWeek
	AlignMonth  = budget.AlignMonth
)

// Limiter modes, policies for when the cluster is unavailable, and session priorities.
const (
	ModeLeased = budget.ModeLeased
	ModeStrict = budget.ModeStrict
	ModeShadow = budget.ModeShadow

	DegradedClosed = budget.DegradedClosed
	DegradedOpen   = budget.DegradedOpen
	DegradedShare  = budget.DegradedShare

	PriorityNormal = budget.PriorityNormal
	PriorityHigh   = budget.PriorityHigh
	PriorityLow    = budget.PriorityLow
)

// The settings of a key that a change can select.
const (
	KeyPlan      = budget.KeyPlan
	KeyBlock     = budget.KeyBlock
	KeyOverrides = budget.KeyOverrides
	KeyRecord    = budget.KeyRecord
	KeyAll       = budget.KeyAll
)

// The ranges of valid budget values.
const (
	MaxAmount       = budget.MaxAmount
	MinPer          = budget.MinPer
	MaxPer          = budget.MaxPer
	MaxWait         = budget.MaxWait
	MaxAlignedLease = budget.MaxAlignedLease
	MaxLimits       = budget.MaxLimits
	MaxLevels       = budget.MaxLevels
	MaxNameLen      = budget.MaxNameLen
	MaxKeyLen       = budget.MaxKeyLen
	MaxSlotHolders  = budget.MaxSlotHolders
	MinSlotPer      = budget.MinSlotPer
	MaxSlotPer      = budget.MaxSlotPer
	DefaultSlots    = budget.DefaultSlots
	MaxSlots        = budget.MaxSlots
	MaxShares       = budget.MaxShares
	MaxShareWeight  = budget.MaxShareWeight
	MaxTenants      = budget.MaxTenants
	MaxLabels       = budget.MaxLabels
	MaxLabelNameLen = budget.MaxLabelNameLen
	MaxWeights      = budget.MaxWeights
	MaxWeight       = budget.MaxWeight
	MaxZoneData     = budget.MaxZoneData
	UTCZone         = budget.UTCZone
	MaxPlans        = budget.MaxPlans
	MaxFillRatio    = budget.MaxFillRatio
	MaxHistoryHours = budget.MaxHistoryHours
	MaxHistoryDays  = budget.MaxHistoryDays
	MaxHistoryKeys  = budget.MaxHistoryKeys
	MinSurvive      = budget.MinSurvive
	MaxSurvive      = budget.MaxSurvive

	DefaultRegionalPercent = budget.DefaultRegionalPercent
)

// The range of calendar time, the UTC zone, and the error that ParsePer returns.
var (
	MinCalendar = budget.MinCalendar
	MaxCalendar = budget.MaxCalendar
	UTC         = budget.UTC
	ErrPer      = budget.ErrPer
)

// FormatPer formats per as ParsePer accepts it, omitting units that are zero.
func FormatPer(per time.Duration) string { return budget.FormatPer(per) }

// ValidateKey returns a *FieldError if key is not a valid account key. Only accounts of keyed
// budgets have a non-empty key.
func ValidateKey(keyed bool, key string) error { return budget.ValidateKey(keyed, key) }

// ParseTemplate parses a key template with 1..MaxLabels distinct labels.
func ParseTemplate(text string) (Template, error) { return budget.ParseTemplate(text) }

// LabelsOf converts a map to sorted Labels.
func LabelsOf(values map[string]string) Labels { return budget.LabelsOf(values) }

// ParentsFirst returns the budgets in their original order, except that each comes after its parent
// if the parent is in the list.
func ParentsFirst(budgets []Budget) []Budget { return budget.ParentsFirst(budgets) }

// NewZone returns the zone that TZif bytes describe.
func NewZone(name string, data []byte) (*Zone, error) { return budget.NewZone(name, data) }

// CalendarOf converts a wall-clock time to calendar time.
func CalendarOf(wall time.Time) Calendar { return budget.CalendarOf(wall) }

// Hierarchy returns the budgets that a request to b is charged to: b, its parent, and so on up to
// the root. named looks up a budget. If a budget is not found, the hierarchy stops there and whole
// is false.
func Hierarchy(
	b Budget, named func(name string) (Budget, bool),
) (levels []Budget, whole bool, err error) {
	return budget.Hierarchy(b, named)
}
