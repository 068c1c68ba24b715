package twin

import (
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/leased-io/leased/trace"
)

// Verdict is the result of a check.
type Verdict string

// The verdicts. The worst wins: Invalid, then Unknown, then Valid.
const (
	// Valid means that every recorded admission of the period was checked, and no limit was
	// exceeded.
	Valid Verdict = "valid"
	// Invalid means that an invariant is violated. The report shows by which events.
	Invalid Verdict = "invalid"
	// Unknown means that no violation was found, but evidence is missing. Reasons say which.
	Unknown Verdict = "unknown"
)

// Report is the result of Check. spec/trace-format.md describes its JSON form, whose names are
// stable.
type Report struct {
	Verdict   Verdict    `json:"verdict"`
	Violation *Violation `json:"violation,omitempty"` // with Invalid
	Reasons   []string   `json:"reasons,omitempty"`   // with Unknown
	// Unchecked says what no file records, and Outside which usage no limit bounds.
	Unchecked []string `json:"unchecked,omitempty"`
	Outside   []string `json:"outside,omitempty"`
	// DowntimeSteps counts the steps of cluster time that only wall clocks measured. Downtimes
	// lists the first 400, and Assumed has a sentence for each of those.
	DowntimeSteps int64      `json:"downtime_steps,omitempty"`
	Downtimes     []Downtime `json:"downtimes,omitempty"`
	Assumed       []string   `json:"assumed,omitempty"`
	// Changes has the limits and their changes in log order, up to a bound that omits
	// UnlistedChanges.
	Changes         []Change `json:"changes,omitempty"`
	UnlistedChanges int64    `json:"unlisted_changes,omitempty"`

	// From and To are the checked period by the nodes' wall clocks, or zero if the files have no
	// dates.
	From time.Time `json:"from,omitzero"`
	To   time.Time `json:"to,omitzero"`
	// Checkpoint is the log index after which the check began, or 0 for the cluster's first entry.
	Checkpoint uint64 `json:"checkpoint,omitempty"`

	Run      string   `json:"run"`
	Nodes    []string `json:"nodes"` // recorders, each once
	Fleet    []string `json:"fleet"`
	Files    int      `json:"files"`
	DriftPPM int64    `json:"drift_ppm"` // the nodes' rho

	Events      int64  `json:"events"` // read from all files
	Entries     int64  `json:"entries"`
	Stale       int64  `json:"stale_entries"` // of another epoch, and so without effect
	Epochs      int64  `json:"epochs"`
	Leaders     int64  `json:"leader_gains"`
	Restores    int64  `json:"restores"`
	ClusterTime int64  `json:"cluster_time"` // after the last entry, in nanoseconds
	LastIndex   uint64 `json:"last_index"`

	Sessions int64 `json:"sessions"`
	Grants   int64 `json:"grants"` // of leases; the other totals include central decisions
	Granted  int64 `json:"granted_credits"`
	Returned int64 `json:"returned_credits"`
	// Credited is what resets and credits have added to the bounds, or cancelled of debts.
	Credited int64 `json:"credited,omitempty"`
	Replays  int64 `json:"replays"`
	Denials  int64 `json:"denials"`
	// These count central decisions, each once whatever the number of its limits.
	DirectGrants     int64 `json:"direct_grants,omitempty"`
	DirectDenials    int64 `json:"direct_denials,omitempty"`
	DirectAdmissions int64 `json:"direct_admissions,omitempty"`
	// PartsGranted counts the parts of regional shares that were granted, without renewals.
	// PartsCredits is what was admitted from them, which Credits includes.
	PartsGranted int64 `json:"parts_granted,omitempty"`
	PartsCredits int64 `json:"parts_credits,omitempty"`

	// Requests counts the admitted requests, each once whatever the number of its limits.
	// Admissions counts a request once for each lease or charge that it drew on.
	Requests   int64 `json:"requests"`
	Admissions int64 `json:"admissions"`
	Credits    int64 `json:"admitted_credits"`
	// Fullest is the busiest account of a fixed or first-hit window, and FullestInterval of the
	// rest.
	Fullest         *Usage `json:"fullest_window,omitempty"`
	FullestInterval *Usage `json:"fullest_interval,omitempty"`

	// FailOpen and Shadow are the credits that were admitted without a lease, outside every bound.
	FailOpen int64 `json:"fail_open_credits"`
	Shadow   int64 `json:"shadow_credits"`
	// Untraced is what was granted to sessions that no client's file mentions.
	Untraced int64 `json:"untraced_credits"`
	Gaps     int64 `json:"gaps"`
	Lost     int64 `json:"lost_events"` // in gaps

	Proved *Proved `json:"proved,omitempty"` // with Valid
	Charts []Chart `json:"-"`                // see Options.Chart
}

// Account names one key of one limit.
type Account struct {
	Budget string `json:"budget"`
	Metric string `json:"metric"`
	Key    string `json:"key,omitempty"`
	Kind   string `json:"kind"`
	Per    int64  `json:"per"`             // nanoseconds
	Align  string `json:"align,omitempty"` // the calendar unit of an aligned limit, such as "month"
}

// Usage is the most that counted against an account at one instant, of the credits that clients
// recorded, and the account's bound then.
type Usage struct {
	Account
	Admitted int64 `json:"admitted"`
	Bound    int64 `json:"bound"`
}

// Violation is a broken invariant.
type Violation struct {
	Invariant string `json:"invariant"` // a name of Invariants
	Text      string `json:"text"`
	// Events show it, the offending one first.
	Events []Located `json:"events"`
}

// Error returns the invariant and what broke it.
func (v *Violation) Error() string { return v.Invariant + ": " + v.Text }

// Located is an event and its line.
type Located struct {
	File  string      `json:"file"`
	Line  int         `json:"line"`
	Time  time.Time   `json:"time,omitzero"` // by the recorder's wall clock
	Event trace.Event `json:"event"`
}

// Downtime is a step of cluster time that only wall clocks measured. The bound across it assumes
// that they were correct.
type Downtime struct {
	Node  string `json:"node"` // the leader that counted it
	Epoch uint64 `json:"epoch"`
	// Amount is the step in nanoseconds, and Stamp the cluster time at its end.
	Amount int64 `json:"amount"`
	Stamp  int64 `json:"stamp"`
}

// maxDowntimes bounds Report.Downtimes. A host that is off every night adds one a day.
const maxDowntimes = 400

func (in *input) newReport() *Report {
	r := &Report{Files: len(in.files), DriftPPM: int64(in.rho),
		Nodes: []string{}, Fleet: []string{}}
	for _, f := range in.files {
		h := &f.header
		r.Run = h.Run
		if h.Role == trace.RoleNode && !slices.Contains(r.Nodes, h.Recorder) {
			r.Nodes = append(r.Nodes, h.Recorder)
		}
	}
	return r
}

func (r *Report) addDowntime(d Downtime) {
	r.DowntimeSteps++
	if len(r.Downtimes) < maxDowntimes {
		r.Downtimes = append(r.Downtimes, d)
		r.Assumed = append(r.Assumed, fmt.Sprintf("%s counted %s of downtime when it opened "+
			"epoch %d; the bound across this step assumes correct wall clocks", d.Node,
			formatElapsed(time.Duration(d.Amount)), d.Epoch))
	}
}

// omit says what the verdict does not cover.
func (r *Report) omit(format string, args ...any) {
	r.Unchecked = append(r.Unchecked, fmt.Sprintf(format, args...))
}

// WriteJSON writes the report as one indented JSON object.
func (r *Report) WriteJSON(w io.Writer) error {
	enc := json.NewEncoder(w)
	enc.SetIndent("", "  ")
	return enc.Encode(r)
}
