package twin

import (
	"fmt"
	"math/bits"
	"time"

	"github.com/leased-io/leased/trace"
)

// Bounds of what the model remembers of the past.
const (
	// maxTerms bounds the leaderships that are remembered, of all nodes and of one: a stamp
	// that is older than that was read by code that slept through all of them.
	maxTerms = 256
	// maxProposed bounds the proposals of one leadership that have not become entries. A leader
	// has far fewer in flight; older ones never will.
	maxProposed = 4096
	// maxTold bounds the answers to one request that are remembered until one is taken.
	maxTold = 64
	// maxAttempts is how many sends a holder remembers. It drops answers to older ones.
	maxAttempts = 16
	// maxNewest bounds the limits of which a session's newest window is remembered: more than a
	// budget has at a time.
	maxNewest = 64
	// maxReturnable is how many leases of a session the log remembers for its returns. Of more,
	// the oldest can no longer be returned, and counts as spent.
	maxReturnable = 64
)

// million is the parts that drift is given in.
const million = 1_000_000

// model is the specification as a machine, in the state that the events so far have led to. Each
// action of the specification is a method: its guards, by the names in rules, then its effect.
// What the specification calls by a letter has that name here: T, avail (limit less used), tab
// (decided and charged of a session), cli (the holder's side of session and lease).
type model struct {
	opts   Options
	report *Report
	start  start
	totals

	// ClusterClock.
	T      int64 // cluster time
	index  uint64
	term   uint64
	epoch  uint64                   // the one that is open
	epochs []uint64                 // the latest maxTerms that were opened, oldest first
	leads  map[uint64][]*leadership // by term
	terms  []uint64                 // of leads, in the order of their first election
	entry  entry                    // the one that is being applied

	epochStart epochStart

	// stalled is how far the time axis is ahead of cluster time, without a shared clock.
	stalled int64

	limits  map[uint64]*limit
	inForce []*limit // in the order of their numbers
	nextEnd int64    // no window ends before
	// nextLapse is no later than any instant at which an override lapses; 0: there is none.
	nextLapse int64
	dying     []*window // of limits that were removed, until they end
	closing   []*window // ended, with leases that may still be heard of; by window.forget
	expiring  expiring
	graves    map[grave]int64 // until when leases of removed limits count
	version   int             // of the state machine's rules
	retired   map[uint64]*retired
	// generations are the retired limits by their name, oldest first.
	generations map[grave][]*generation
	upgradedAt  int64           // when a cluster with limits got resizesBuckets, or -1
	lastCharge  map[grave]int64 // when all is over that limits were charged that retired
	calendar    almanac
	successor   successor
	withParts   []*limit       // those that were asked for parts, until long after they retire
	hadParts    map[grave]bool // the names of all such limits

	budgets  map[string]int    // how many limits are in force, by budget
	families families          // of budgets that are in force
	changes  map[string]uint64 // how often a budget's limits, parent or weights changed
	sessions map[uint64]*session
	ended    []*session // by session.forget
	leases   map[uint64]*lease
	owing    map[accountOf]*owing
	// forgives: what accounts owe is not all known, since the rules were older.
	forgives bool

	keys    map[string]map[string]keySettings // by budget and key
	names   map[string]*addressKeys           // by budget
	resumed int64                             // limits that an operator has opened after a restore

	modes budgetModes

	lastLimit, lastSession, lastLease uint64
	// maxGrant has the largest amount and the longest lifetime of any lease so far.
	maxGrant      struct{ amount, life int64 }
	directCharges uint64 // how many there were

	pools        pools
	decision     Located // the latest one, for entry.batch
	folding      folding
	fullEvidence int // how many admissions have kept their whole event

	// What is judged on the time axis, of more than one event.
	slowest  []extreme       // on each clock
	watched  map[*watch]bool // those with windows that are not judged
	slotted  []*slotLimit    // of slots, which are judged at the end
	overshot *Violation      // the first interval with too many admissions
}

// totals is what the model keeps when it begins again at a checkpoint.
type totals struct {
	counts     counts
	used       featureUse
	untraced   untraced
	unverified unverifiedTime
	undecided  undecided
	clocks     []string // names; an input's clock is an index

	exemptions           exemptions
	failedOpen, shadowed exemptCounts
}

func newModel(opts Options, report *Report) model {
	return model{
		opts: opts, report: report, folding: folding{every: minFold}, pools: newPools(),

		upgradedAt: -1,

		leads:  make(map[uint64][]*leadership),
		limits: make(map[uint64]*limit),
		graves: make(map[grave]int64),

		retired:     make(map[uint64]*retired),
		generations: make(map[grave][]*generation),
		lastCharge:  make(map[grave]int64),
		hadParts:    make(map[grave]bool),

		budgets:  make(map[string]int),
		families: make(families),
		changes:  make(map[string]uint64),
		keys:     make(map[string]map[string]keySettings),
		sessions: make(map[uint64]*session),
		leases:   make(map[uint64]*lease),
		owing:    make(map[accountOf]*owing),
		watched:  make(map[*watch]bool),
	}
}

func (m *model) slack() int64 { return int64(m.opts.Slack) }

// command is an event of the entry that is being applied.
func (m *model) command(at *Located) *Violation {
	e, replaying := &at.Event, m.entry.replaying
	if v := m.take(at); v != nil {
		return v
	}
	if replaying != nil && (e.Kind != trace.KindReplay || e.Session != replaying.id) {
		return replaying.allTold()
	}
	return nil
}

func (m *model) take(at *Located) *Violation {
	e := &at.Event
	switch e.Kind {
	case trace.KindLeap:
		return m.leap(at)
	case trace.KindSlow:
		return m.slow(e)
	}
	if v := m.overdue(); v != nil {
		return v
	}
	if e.Kind == trace.KindRoll {
		return m.roll(e)
	}
	m.entry.begun = true
	if e.Kind == trace.KindGrant {
		return m.grant(at)
	}
	if !isRounding(e) { // a request's next grant may follow
		m.entry.granting = nil
	}
	switch e.Kind {
	case trace.KindEpoch: // commit has seen it, if it stands where it may
		if m.epoch != e.Epoch || m.entry.at.Event.Stamp != 0 {
			return refuse("Open", "Barrier",
				"epoch %d is opened inside an entry that does something else", e.Epoch)
		}
		return nil
	case trace.KindLimit:
		return m.limit(at)
	case trace.KindBudget:
		return m.putBudget(e)
	case trace.KindSession:
		return m.openSession(at)
	case trace.KindSessionEnd:
		return m.endSession(e)
	case trace.KindReplay:
		return m.replay(e)
	case trace.KindDeny:
		return m.deny(at)
	case trace.KindTakeOver:
		return m.takeOver(at)
	case trace.KindCredit:
		return m.credit(e)
	case trace.KindRound:
		return m.roundCharges(e)
	case trace.KindPlan:
		return m.setPlan(e)
	case trace.KindKey:
		return m.setKey(e)
	case trace.KindCarry:
		return m.carry(e)
	case trace.KindResume:
		return m.resume(e)
	case trace.KindZone:
		return m.tellZone(e)
	case trace.KindSettle:
		return m.settleLimit(at)
	case trace.KindSpent:
		return m.spentEarly(at)
	case trace.KindReturn:
		return m.giveBack(at)
	case trace.KindParts:
		return m.askParts(at)
	case trace.KindPartsCooldown:
		return m.shortenCooldown(e)
	default:
		return m.takeBatch(at)
	}
}

// grave names a limit that was removed while its leases may still live. A limit that takes its
// place starts empty.
type grave struct{ budget, metric string }

// window is one window of a limit, from its first grant on.
type window struct {
	limit  *limit
	number int64
	end    int64
	closed *moment       // when the log left it; nil while it is open
	before []*generation // whose leases may be spent meanwhile
	opened *moment       // when the log entered it, if there are any
	forget int64         // cluster time from which unaccepted leases are forgotten
	old    bool          // closed under rules before countsSpent
	// hasUntimed says that an account has a charge in used. Timed leases have none, which saves a
	// sliding limit a lookup in each of its windows.
	hasUntimed bool
	accounts   []*account
	byKey      map[string]*account
	leases     []*lease
	last       []latest // the latest admission on each clock, while the window is open
}

type latest struct {
	clock int
	at    *keptEvent
	since int64 // the earliest timedSince of the admissions on that clock
}

// account is one key's part of a window.
type account struct {
	window *window
	key    string
	used   int64   // granted and not taken back, without timed leases: Limit - avail
	early  []int64 // of that, by tick but the last: surely spent before its end
	live   int     // leases not forgotten
	closed bool    // its tally has been reported
	tally  WindowTally
	most   int64 // the tally's bound from what a bucket was since, if anything more is granted
	refill int64 // the part of most that is refill, at the highest rate so far

	// Of a sliding limit or a bucket: what was admitted and is not judged yet (AnyInterval), and
	// whether all of it is known.
	watch *watch
	spent []spend
	told  bool
}

// lease is one grant: the log's side of it, and what its holder makes of it. A session may keep 64
// forgotten leases, so what those do not need is in leaseDetails.
type lease struct {
	*leaseDetails
	id, seq  uint64
	session  *session
	limit    *limit // nil: the lease was forgotten, and taken after that
	key      string
	account  *account // nil if forgotten
	amount   int64
	window   int64
	ends     int64 // cluster time
	returned int64

	// The holder's side (WindowLease: cli).
	ttl               int64 // as accepted
	admitted, givenUp int64
	// lastGaveUp is a linked list of the amounts given up, newest first. rest is how much of the
	// lease may yet be returned.
	lastGaveUp *gaveUp
	rest       int64
	ticked     *ticked // of a sliding limit

	direct *directCharge // nil: it is a lease, and not a charge of a direct decision
	timed  *timed        // nil: it ends with its window, or is a lease of slots
	slots  *slots        // nil: its credits are spent, not used

	state     leaseState
	started   bool // start and life are known
	forgotten bool
	// partial says that its holder's file may lack its earlier events: see late.go.
	partial bool
	revived bool // its holder accepted it after it was forgotten
	// folded: it was forgotten early, and its charges are summed. untraced: Report.Untraced has it.
	folded, untraced bool
	settled          bool // its session has settled the limit
}

// leaseDetails is what a lease needs only until it is forgotten.
type leaseDetails struct {
	bound   int64 // the limit's amount when it was granted
	granted *keptEvent
	born    *moment
	// lastLimit is the serial of the newest limit at the time of the grant.
	lastLimit uint64
	// told are the answers that told of it, until one is taken; untold: some were left out.
	told   []told
	untold bool
	back   *keptEvent // the return that was taken

	accepted *keptEvent // nil: not yet, or lost in a gap
	// start is the send of the answered attempt, and read the holder's last known clock reading.
	start, life, read int64
	ahead             []spend // admissions after all that the log has told
	// reserved has the open reservations that took credits of it, by their numbers.
	reserved map[uint64]reserved

	// timedTerm closes when the log reaches a timed lease's expiry, as a window does for other leases.
	timedTerm  *window
	lastReport *Located // a timed lease's latest report whose check was deferred
}

// leaseState is WindowLease's cli.st, of one lease.
type leaseState uint8

const (
	leaseOffered leaseState = iota // granted, and not taken
	leaseHeld
	leaseGone
)

// told is an answer on its way to the holder (WindowLease: ans): the cluster time that its
// duration counts from, and the last entry that gave it.
type told struct {
	t     int64
	index uint64
}

// name says which lease or direct charge this is, in a violation.
func (g *lease) name() string {
	if g.direct != nil {
		return "the charge of " + g.direct.id.String()
	}
	return fmt.Sprintf("lease %d", g.id)
}

// left is how many credits the holder has of a lease.
func (g *lease) left() int64 {
	if g.slots != nil {
		return g.amount - g.givenUp
	}
	return g.amount - g.admitted - g.givenUp
}

// names reports whether what an event says of a lease's account, where it does, is true.
func (g *lease) names(e *trace.Event) bool {
	l := g.limit
	return l == nil || (e.Limit == 0 || e.Limit == l.serial) &&
		(e.Budget == "" || e.Budget == l.budget) && (e.Metric == "" || e.Metric == l.metric) &&
		(e.Key == "" || e.Key == g.key)
}

// shown adds the events that show a violation, unless they are there: the event itself, the entry
// that it comes from, and what is known of the limit, the session and the lease that it names.
func (m *model) shown(v *Violation, at *Located) *Violation {
	if v == nil || len(v.Events) > 0 {
		return v
	}
	e := &at.Event
	l := m.limits[e.Limit]
	if v.Invariant == ofKind {
		if l == nil {
			l = newLimit(at)
		}
		v.Invariant = l.kind.rules().invariant
	}
	show := func(more *Located) {
		if more == nil || more.Line == 0 {
			return
		}
		for i := range v.Events {
			if v.Events[i].File == more.File && v.Events[i].Line == more.Line {
				return
			}
		}
		v.Events = append(v.Events, *more)
	}
	show(at)
	if isLog(e.Kind) {
		show(&m.entry.at)
	}
	if l != nil {
		show(&l.at)
	}
	g := m.leases[e.Lease]
	if g != nil {
		for _, k := range []*keptEvent{g.granted, g.accepted, g.back} {
			show(new(k.located()))
		}
	}
	s := m.sessions[e.Session]
	if s != nil && s.process != nil && s.sent > 0 && e.Serial == 0 &&
		(!isLog(e.Kind) || v.Invariant == Behaviour) {
		sent := s.lastSend()
		show(&sent)
	}
	return v
}

// silent is a violation that rests on what a session's file does not tell. If the file stands
// still, waiting for the log, it may tell that later: then the violation is its process's doubt.
func (m *model) silent(s *session, v *Violation, at *Located) *Violation {
	if v == nil || !s.process.waiting {
		return v
	}
	s.process.doubts(m.shown(v, at))
	return nil
}

// scale returns floor(v * num / den) for v >= 0 and 0 <= num <= den.
func scale(v, num, den int64) int64 {
	hi, lo := bits.Mul64(uint64(v), uint64(num))
	q, _ := bits.Div64(hi, lo, uint64(den))
	return int64(q)
}

// horizon is how long, in cluster time, what ended is remembered.
func (m *model) horizon() int64 { return int64(m.opts.Horizon / time.Nanosecond) }
