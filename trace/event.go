// Package trace is the record of a run: its event schema, its writer and its reader.
//
// A trace is a directory of files, one per recorder: each node writes what its state machine
// applied, in log order; each client process writes what its limiters did. spec/trace-format.md is
// the schema in short. The package knows nothing of the product that it records.
package trace

// Version is the format that a Writer writes, and is in every file's header. A Reader also accepts
// format 1.
const Version = 2

// Kind names what happened.
type Kind string

// Events of every recorder.
const (
	// KindHeader is the first line of a file: Version, Run, Recorder, Role, Clock, DriftPPM and Wall.
	// A rotated file also has Stream and Segment, and N if events were lost before it that no gap
	// line reports.
	KindHeader Kind = "header"
	// KindGap says that N events before this one were lost: the recorder's buffer was full or
	// its disk failed. A trace with a gap can be refuted but not vouched for.
	KindGap Kind = "gap"
	// KindEnd is the last line of a file that was closed in order. With Segment, the recorder
	// continues in the file with that number.
	KindEnd Kind = "end"
)

// Events of a node, outside the log.
const (
	// KindLeader: this node gained (OK) or lost leadership in Term. After a gain it stamps only
	// once its epoch is open.
	KindLeader Kind = "leader"
	// KindPropose: this leader read First, then Stamp from its cluster clock under Epoch, then At,
	// and is about to append the entry (R1): the stamp was read between First and At.
	KindPropose Kind = "propose"
	// KindDowntime: this leader starts the clock of Epoch at the cluster time Stamp, which includes
	// Amount nanoseconds of downtime that only wall clocks measured (R2). The event precedes the
	// epoch's first KindPropose. The bound across this step assumes correct wall clocks.
	KindDowntime Kind = "downtime"
	// KindRestore: this node replaced its state by a snapshot: Index, Hash, T, Epoch, and the Version
	// of the state machine's rules unless that is 1. With OK and without Hash, entry Index has loaded
	// a backup: cluster time steps to T, and the history starts again at the preamble that follows.
	KindRestore Kind = "restore"
	// KindPreamble begins a description of the limits, budgets and modes after entry Index, from
	// which a check can start. It has that entry's T and Hash, and the Version of the state machine's
	// rules. Session, Limit and Lease are the last ids that were issued. The leases so far expire
	// within TTL.
	KindPreamble Kind = "preamble"
	// KindPreambleEnd follows the last event of a preamble. One without it is incomplete.
	KindPreambleEnd Kind = "preamble_end"
	// KindMode: entry Index put Budget in shadow mode (OK) or ended that, by a change or a deletion.
	// It stands among the entry's events. Replicas are not compared by it, because nodes of release
	// 0.4.0 and earlier do not record it.
	KindMode Kind = "mode"
	// KindCluster: entry Index gave the cluster its id, Hash. Replicas are not compared by it either.
	KindCluster Kind = "cluster"
)

// Events of a node that come from applying log entry Index: every replica writes the same
// ones in the same order, but for At. They follow their entry's KindEntry.
const (
	// KindEntry: Index, Term, Epoch and Stamp of the entry; OK if it had effect (its epoch was
	// the open one), T after it, and Hash, the state machine's running digest after it. An entry that
	// raised the version of the state machine's rules has the new Version.
	KindEntry Kind = "entry"
	// KindEpoch: the entry opened Epoch (R2, R3). Its clock starts at T or later.
	KindEpoch Kind = "epoch"
	// KindState: Hash is the hash of the whole state after entry Index. Written now and then. Of a
	// state too large to be hashed while entries wait it is empty, and N says how many accounts,
	// sessions and graves there are.
	KindState Kind = "state"
	// KindLimit: limit Limit of budget Budget (Metric, Per) is in force with Amount from here
	// on; Amount 0: it is removed. A limit that starts empty has OK false: nothing is granted
	// before its first window that begins at or after Until. One that is no window limit has a
	// Shape, "sliding" with Slots, "bucket" with Burst, "slots" or ShapeFirstHit, and windows that are
	// Span long.
	// An override for a time is over at Lapse. With a Key it is that key's amount alone; 0: as
	// everybody's. Blocked: it grants nothing, whatever its Amount is, or nothing to Key.
	// Shares: its denials may withhold what is left from some who ask, for others.
	// A new limit counts the outstanding leases of the removed limit From or, with Inherits, those of
	// the removed limits of its budget and metric.
	KindLimit Kind = "limit"
	// KindBudget: from here on the keys of budget Budget are made by Template, and admissions on it
	// draw on Parent as well; empty: there is none. Weights are its costs'. A budget that no event
	// tells of has no parent and no weights, and its sessions say their keys. Parents come first.
	KindBudget Kind = "budget"
	// KindRoll: limit Limit entered Window (R4). Every account of a window limit is fresh.
	KindRoll Kind = "roll"
	// KindSession: Session was opened on Budget and Key. With Until it is a durable reservation,
	// which expires at that time unless its holder has settled it.
	KindSession Kind = "session"
	// KindSessionEnd: Session was closed (OK), or forgotten after its idle time or at its Until.
	KindSessionEnd Kind = "session_end"
	// KindGrant: Session's request Seq was charged Amount on (Limit, Key) in Window: Lease, TTL. A
	// heartbeat's is in place of lease From, of which it has Kept slots; the others are free. A Timed
	// lease expires TTL after its grant, which may be before or after the end of Window. The event
	// states the account's terms: Cap, Rate, Gift, Used and, for a first-hit limit, the window's end
	// Until. Budget is the session's, if that is not the limit's. A Durable lease has no holder.
	KindGrant Kind = "grant"
	// KindReplay: a retry of a charged request was answered again: Lease, with what TTL is left.
	KindReplay Kind = "replay"
	// KindDeny: Session's request Seq was refused by Limit, which had Amount left; RetryAfter
	// is in TTL. Of a limit that shares it is what was left for Session. Timed: Limit grants timed
	// leases. Kept credits are reserved for waiters, and not part of Amount. Own is the session's own
	// amount, if it has one.
	// A denial has no event if the leader answered it outside the log, or if the request
	// had no session and opened none.
	KindDeny Kind = "deny"
	// KindReturn: Session gave back Amount of Lease, of Window; OK if it was taken.
	KindReturn Kind = "return"
	// KindSpent: Session told that Amount of Lease, of Window, was spent before the end of that
	// window's Tick; OK if it was taken. It is then charged to that tick, not to the window's end.
	// A report of a timed lease has Early in place of Tick: Amount was spent at least that long
	// before the lease expires. If OK, it is then charged to the instant Until.
	KindSpent Kind = "spent"
	// KindSettle: from here on Session spends no lease that it has of Limit. What it was charged and
	// did not return is spent. OK: its holder closed it; or else has learned that the limit ended.
	KindSettle Kind = "settle"
	// KindOverrun: a durable reservation used N credits of (Limit, Key) beyond its grants. They become
	// a debt, whose repayment shows only in the Used of later grants.
	KindOverrun Kind = "overrun"
	// KindTakeOver: at T this new cluster took the place of the one that backup Hash is of. The
	// numbers up to Session, Limit and Lease are that one's; and no limit grants in a window
	// that begins before nothing counts any more that such a limit granted there: for a window
	// limit before T + Per, when its last leases are over. Others follow with a TTL, for how long
	// from T on leases may be out of a limit that the old cluster had removed, of Budget and Metric.
	// Limits of that name wait for them too; without a name, all limits do. With Direct, which
	// only a preamble has, the backup's snapshot was loaded: see KindRestore.
	KindTakeOver Kind = "take_over"
	// KindCredit: a credit cancels the latest Amount charged credits of the account (Limit, Key), and
	// N credits of its debt, and adds Gift to its gift. With OK, a reset cancels all its charges and
	// ends its first-hit window.
	KindCredit Kind = "credit"
	// KindPlan: keys on Plan have Amount of Limit, and Burst of a bucket, or are Blocked. With
	// neither an Amount nor Blocked, the plan no longer names the limit.
	KindPlan Kind = "plan"
	// KindKey: Key of Budget is on Plan, or on none. Blocked: no limit of the budget grants anything
	// to it, until Lapse if that is set. Without a Key, all keys of Budget lose both settings.
	KindKey Kind = "key"
	// KindResume: an operator opened Limit, which started empty after a restore, at once or from
	// Until on. Without a Limit: long limits that are created later do not start empty; or, with OK,
	// a staged restore is complete. Such a restore begins with a KindTakeOver that has Blocked, and
	// keeps every limit empty in the windows that it enters meanwhile. With Expires, during such a
	// restore: the window of Limit ends then. With Budget: only that budget is resumed.
	KindResume Kind = "resume"
)

// Events of a limiter.
const (
	// KindSend: Session sent Attempt of request Seq; At was read just before (R7). An attempt that
	// was sent without a session is recorded only when its response names a child session, and At is
	// still the time of the send. OK: the holder records KindDenied, which older holders do not.
	KindSend Kind = "send"
	// KindDenied: Session closed request Seq because Attempt was denied. The leader may have denied
	// it outside the log, so another copy of the request may still be granted.
	KindDenied Kind = "denied"
	// KindAccept: Session took the answer to Attempt of Seq: Lease, Window, Amount, TTL as told,
	// and Life, the part of it that it will use, counted from the attempt's send (R6).
	KindAccept Kind = "accept"
	// KindDrop: Session dropped a late answer to Attempt of Seq, which was closed (R9).
	KindDrop Kind = "drop"
	// KindAdmit: Session spent N credits of Lease, in Count admissions, with clock readings from
	// First to Last. Aggregated exactly; flushed often. Those of a Reservation have an event of their
	// own: they count as used until KindRefund says otherwise.
	KindAdmit Kind = "admit"
	// KindRefund: Reservation is settled. N of the credits of Lease that KindAdmit told of for it
	// were not used, perhaps 0, and may be admitted again.
	KindRefund Kind = "refund"
	// KindOwe: Session owes N credits in all of the limit Metric per Per of Budget; empty: its own.
	// They were used without a lease, beyond what was reserved. It admits nothing of that limit
	// before they are repaid. N can be 0 if the holder has capped an overrun.
	KindOwe Kind = "owe"
	// KindRepay: N credits of Lease were spent on what Session owes.
	KindRepay Kind = "repay"
	// KindGiveUp: Session gave up N credits of Lease for good, to return them (R8).
	KindGiveUp Kind = "give_up"
	// KindRelease: N slots of Lease, which KindAdmit told of or the lease that it took the place of
	// had, are in use no more.
	KindRelease Kind = "release"
	// KindExpire: Lease is over for Session with N credits unspent, or of slots N in all.
	KindExpire Kind = "expire"
	// KindFailOpen: N credits were admitted with no lease by an explicit fail-open policy, in
	// Count admissions from First to Last. Outside every bound. The cluster had responded to no
	// request of the client for at least Elapsed before each one; or, with OK, the limiter was still
	// starting at First. Releases up to 0.4.0 omit both fields. Policy and After are the client's
	// policy, which format 1 omits.
	KindFailOpen Kind = "fail_open"
	// KindShadow: likewise, in shadow mode, without Elapsed and OK.
	KindShadow Kind = "shadow"
)

// Events of a node that come from applying a batch of direct decisions. Session is the batch's
// first session, and (Session, Serial, Item) identifies a decision. They follow the order of
// effects: KindBatch, KindUnused, and then KindBatchReplay or the decisions.
const (
	// KindBatch: the entry has a batch of the open session Session, with the Serial and the Floor
	// that its client sent. Serial is 0 if it has no items. The event does not say that it is
	// decided.
	KindBatch Kind = "batch"
	// KindUnused: the client gave up the grant (Serial, Item). There is one event for each of its
	// charges: Amount on (Limit, Key), refunded if OK. A grant that is not stored, or was given up
	// before, has no event.
	KindUnused Kind = "unused"
	// KindBatchReplay: a retry of Serial got the stored answers, Elapsed after they were decided.
	KindBatchReplay Kind = "batch_replay"
	// KindCharge: the part Part of the granted decision Item, of the latest KindBatch, was charged
	// Amount on (Limit, Key). The other fields are as in KindGrant. There is one event for each cost
	// of each part, in order. That of a cost of 0 states no terms, and a part without costs has one
	// event without a Limit. The TTL of a fixed window's charge may end before the window does.
	KindCharge Kind = "charge"
	// KindReject: (Limit, Key) denied the decision Item, which needed N credits of it in all parts.
	// Amount, Kept, TTL, Timed and Own are as in KindDeny. TTL assumes that unconfirmed charges end
	// now. Verdicts other than a grant or a denial have no event.
	KindReject Kind = "reject"
)

// Events of a client that makes direct decisions. Session is the batch's first session. The events
// of one session are recorded in the order in which they take effect.
const (
	// KindBatchSend: Attempt of the batch Serial is about to be sent, with Floor. At was read before
	// the send (R7). A batch's attempts have increasing numbers. Serial is 0 if it has no items.
	KindBatchSend Kind = "batch_send"
	// KindBatchAdmit: the request (Serial, Item) was admitted at the clock reading At (R10). Each of
	// its parts has one event, with Part and its Costs. The response to Attempt had Elapsed. The
	// event precedes the KindBatchSend whose Floor passes Serial.
	KindBatchAdmit Kind = "batch_admit"
	// KindBatchGiveUp: the client will never admit the request (Serial, Item). The event precedes the
	// KindBatchSend of the first batch that lists the grant as unused (R8).
	KindBatchGiveUp Kind = "batch_give_up"
)

// Roles of a recorder.
const (
	RoleNode  = "node"
	RoleFleet = "fleet"
)

// Event is one line of a trace. A field that does not belong to its kind is zero and absent.
// Times that start with At, First or Last are nanoseconds on the recorder's monotonic clock;
// those in Stamp, T, Until and Lapse are cluster time; TTL, Life, Early, Per and Span are
// durations in nanoseconds. spec/trace-format.md lists the fields that only format 1 has.
type Event struct {
	Kind Kind  `json:"kind"`
	At   int64 `json:"at"`

	// Header. Version is also that of the state machine's rules, with KindEntry and KindRestore.
	Version  int    `json:"version,omitempty"`
	Run      string `json:"run,omitempty"`      // names one cluster's life; others' files do not mix
	Recorder string `json:"recorder,omitempty"` // node id, or the client process's name
	Role     string `json:"role,omitempty"`
	// Clock names the clock that At is read from: files with the same one are comparable.
	Clock    string `json:"clock,omitempty"`
	DriftPPM int64  `json:"drift_ppm,omitempty"` // max_clock_drift of this recorder
	// Wall is the wall clock at At, in nanoseconds since 1970. It dates the report and selects
	// files; no invariant depends on it. Releases up to 0.4.0 omit it.
	Wall int64 `json:"wall,omitempty"`
	// Stream identifies the files that one process wrote in sequence, and Segment numbers them
	// from 1.
	Stream  string `json:"stream,omitempty"`
	Segment uint64 `json:"segment,omitempty"`

	// Log.
	Index uint64 `json:"index,omitempty"`
	Term  uint64 `json:"term,omitempty"`
	Epoch uint64 `json:"epoch,omitempty"`
	Stamp int64  `json:"stamp,omitempty"`
	T     int64  `json:"t,omitempty"`
	Hash  string `json:"hash,omitempty"`
	OK    bool   `json:"ok,omitempty"`
	// Voters are the ids of the members that vote, with commas between.
	Voters string `json:"voters,omitempty"`

	// Limits and accounts. Limit is the serial number of one limit's life: a removed and
	// re-created limit has another. (Limit, Key) is an account.
	Budget string `json:"budget,omitempty"`
	Metric string `json:"metric,omitempty"`
	Per    int64  `json:"per,omitempty"`
	// Shape is the limit's kind, Slots, Burst and Span what belongs to it. A window limit, of
	// which Per is all there is to know, has none of them.
	Shape string `json:"shape,omitempty"`
	Slots int64  `json:"slots,omitempty"`
	Burst int64  `json:"burst,omitempty"`
	Span  int64  `json:"span,omitempty"`
	// Shares: what is left of an account may be withheld from some who ask.
	Shares bool `json:"shares,omitempty"`
	// Blocked: nothing is granted, whatever Amount is.
	Blocked bool   `json:"blocked,omitempty"`
	Limit   uint64 `json:"limit,omitempty"`
	Key     string `json:"key,omitempty"`
	Window  int64  `json:"window,omitempty"`
	// Tick is a part of a sliding limit's window, from 0 on.
	Tick   int64 `json:"tick,omitempty"`
	Amount int64 `json:"amount,omitempty"`
	Until  int64 `json:"until,omitempty"`
	// Template makes the keys of a budget's accounts of labels, which stand in it in braces. Labels
	// are NAME=VALUE with commas between; commas and percent signs in values are %2C and %25.
	Template string `json:"template,omitempty"`
	Parent   string `json:"parent,omitempty"`
	Labels   string `json:"labels,omitempty"`
	// Weights are METRIC:COST*TIMES with commas between: what draws how much on a metric's limits.
	Weights string `json:"weights,omitempty"`
	Lapse   int64  `json:"lapse,omitempty"`

	// Sessions, requests, leases.
	Session uint64 `json:"session,omitempty"`
	Seq     uint64 `json:"seq,omitempty"`
	Attempt uint64 `json:"attempt,omitempty"`
	Lease   uint64 `json:"lease,omitempty"`
	TTL     int64  `json:"ttl,omitempty"`
	Life    int64  `json:"life,omitempty"`
	// From is the lease of slots that a lease takes the place of, and Kept how many of them it has
	// from there.
	From uint64 `json:"from,omitempty"`
	Kept int64  `json:"kept,omitempty"`
	// Timed marks a lease with its own expiry. Early is how long before it credits were spent.
	Timed bool  `json:"timed,omitempty"`
	Early int64 `json:"early,omitempty"`

	// Parent and child sessions. Serial numbers the requests under ParentSession, and no request
	// below Floor may be decided any more.
	IsParent      bool   `json:"is_parent,omitempty"`
	ParentSession uint64 `json:"parent_session,omitempty"`
	Serial        uint64 `json:"serial,omitempty"`
	Floor         uint64 `json:"floor,omitempty"`

	// Reservation numbers a session's reservations.
	Reservation uint64 `json:"reservation,omitempty"`

	// Amounts of limiters.
	N     int64 `json:"n,omitempty"`
	Count int64 `json:"count,omitempty"`
	First int64 `json:"first,omitempty"`
	Last  int64 `json:"last,omitempty"`

	// Calendar. Align and Zone are a limit's whose windows follow it: they are named by the second of
	// calendar time that they begin at.
	Align string `json:"align,omitempty"`
	Zone  string `json:"zone,omitempty"`
	Data  string `json:"data,omitempty"`
	Off   int64  `json:"off,omitempty"` // calendar time, in nanoseconds since 1970, less cluster time
	By    int64  `json:"by,omitempty"`

	// Plan names a plan of a budget.
	Plan string `json:"plan,omitempty"`

	// Direct decisions. Item is an index into a batch, and Part an index into the parts of that item.
	Item        int64  `json:"item,omitempty"`
	Part        int64  `json:"part,omitempty"`
	PartSession uint64 `json:"part_session,omitempty"`
	// Costs are METRIC=COST with commas between, one for each limit of a part.
	Costs string `json:"costs,omitempty"`
	// Own is the amount that a decision or session has in place of its limit's, if that is lower.
	Own int64 `json:"own,omitempty"`
	// Elapsed is a duration of cluster time, or with KindFailOpen of the recorder's clock.
	Elapsed int64 `json:"elapsed,omitempty"`
	Direct  bool  `json:"direct,omitempty"`

	// Continued is how many of an event's Count admissions drew on an earlier lease of the limit too.
	Continued int64 `json:"continued,omitempty"`

	// Expires is when a restored window ends.
	Expires  int64 `json:"expires,omitempty"`
	KeyRates bool  `json:"key_rates,omitempty"`

	// Keyed says that the budget of a limit has keys. It is set from cluster version 9.
	Keyed bool `json:"keyed,omitempty"`

	// Phase is added to cluster time to find the window of a fixed window limit, after a restore.
	Phase int64 `json:"phase,omitempty"`

	// Policy is the outage policy that admitted the credits of a KindFailOpen. It applies once the
	// cluster has not responded for the duration After.
	Policy string `json:"policy,omitempty"`
	After  int64  `json:"after,omitempty"`

	// The terms of a grant. Cap is the account's amount, or its burst if it is a token bucket that
	// refills Rate credits in each period. The account may exceed Cap by the extra credit Gift. Used
	// is what counted against it before the grant.
	Cap  int64 `json:"cap,omitempty"`
	Rate int64 `json:"rate,omitempty"`
	Gift int64 `json:"gift,omitempty"`
	Used int64 `json:"used,omitempty"`

	Durable  bool `json:"durable,omitempty"`  // see KindGrant
	Inherits bool `json:"inherits,omitempty"` // see KindLimit
}

// The outage policies that admit without a lease.
const (
	PolicyOpen   = "open"   // the budget is degraded: open
	PolicyShare  = "share"  // the budget is degraded: {share: N}
	PolicyCaller = "caller" // the program chose to fail open, whatever the budget says
)

// Sink takes events. The pure packages report to one with At left zero; the edge that owns
// the recorder fills it in.
type Sink func(Event)

// ShapeFirstHit is the Shape of a fixed window that starts at each key's first grant.
const ShapeFirstHit = "first_hit"
