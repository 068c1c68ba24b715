package twin

import "slices"

// The names of the invariants, as the specification has them where it has a name for it.
const (
	ReplicasAgree    = "ReplicasAgree"
	Monotone         = "Monotone"
	EpochOnly        = "EpochOnly"
	NeverFast        = "NeverFast"
	Roll             = "Roll"
	CalMonotone      = "CalMonotone"
	LeapAhead        = "LeapAhead"
	NoOverGrant      = "NoOverGrant"
	InBudget         = "InBudget"
	Whole            = "Whole"
	Granted          = "Granted"
	NeverEarly       = "NeverEarly"
	AtMostL          = "AtMostL"
	RequestOnce      = "RequestOnce"
	FencingMonotonic = "FencingMonotonic"
	TakeOver         = "TakeOver"
	TTL              = "Ttl"
	Lapse            = "Lapse"
	Blocked          = "Blocked"
	ReturnOnce       = "ReturnOnce"
	Settled          = "Settled"
	OneHolder        = "OneHolder"
	LeaseCover       = "LeaseCover"
	FirstAnswer      = "FirstAnswer"
	NoCarryOver      = "NoCarryOver"
	Safe             = "Safe"
	AnyInterval      = "AnyInterval"
	EveryLevel       = "EveryLevel"
	Books            = "Books"
	SettledOnce      = "SettledOnce"
	DebtFirst        = "DebtFirst"
	PartsCharge      = "PartsCharge"
	PartsReuse       = "PartsReuse"
	PartsStop        = "PartsStop"
	PartsWait        = "PartsWait"
	PartsEdit        = "PartsEdit"
	Behaviour        = "Behaviour"
)

// Invariant is one thing that Check holds a trace against.
type Invariant struct {
	Name string `json:"name"`
	// Rule is where it comes from: a rule R1..R10 or P1..P5, a TLA+ name, or an assumption.
	Rule string `json:"rule"`
	// Text says what it means, in a sentence.
	Text string `json:"text"`
}

// Invariants returns all of them. Most are conditions of single events: the guards of the model's
// steps, which rules lists by the invariant that they keep. The others are about several events,
// such as all admissions of a window, and are checked when the last of these is known.
func Invariants() []Invariant {
	return slices.Concat([]Invariant{
		{ReplicasAgree, "A1 (Raft)",
			"All nodes apply the same entries, with the same events and the same state hashes."},
		{Monotone, "R4, ClusterClock!Monotone",
			"An entry takes effect at max(T, stamp): cluster time never goes back."},
		{EpochOnly, "R3, ClusterClock!Valid",
			"An entry has effect if and only if it was stamped under the epoch that is open."},
		{NeverFast, "R2, ClusterClock!NeverFast (Theorem 0)",
			"Cluster time runs at most 1+rho times as fast as real time."},
		{Roll, "R4, WindowLease!Win",
			"A limit enters a window exactly when T does. Its accounts are then fresh."},
		{CalMonotone, "K1, K5, K8, CalendarLeap!CalMonotone",
			"Calendar time goes back only by a rewind, and its offset is what corrections have made it."},
		{LeapAhead, "K2, K6, CalendarLeap!LeapAts",
			"A leap is announced, waits for the outstanding leases, and takes effect when it is due."},
		{NoOverGrant, "WindowLease!Books (Limit - avail)",
			"What a window was charged, less what came back, stays within its limit."},
		{InBudget, "SlidingLease!InBudget",
			"What a window and those before it that count were charged stays within a sliding limit."},
		{Whole, "BucketLease!Whole, Refill",
			"A bucket is refilled at its rate, and its tokens and what is leased of it fit into it."},
		{Granted, "SlotLease!Granted, Room",
			"Unexpired leases hold at most as many slots as the limit has."},
		{RequestOnce, "R8, WindowLease!IsDup",
			"A request is decided once; a retry is told the same leases."},
		{FencingMonotonic, "R8, WindowLease!Recycle",
			"Lease, session and limit numbers only grow: none is ever used twice."},
		{TakeOver, "R6, R8, ADR 0009",
			"A new cluster in another's place reuses no number, and grants once the old leases are over."},
		{TTL, "R5, WindowLease!Ttl, DupTtl",
			"A response's TTL is the time from its entry's effect to the end of the lease."},
		{Lapse, "ADR 0014",
			"A temporary override is removed by the first entry after it expires."},
		{Blocked, "ADR 0014",
			"A limit that is blocked, for all keys or one key, grants nothing to those keys."},
		{ReturnOnce, "R8, WindowLease!MayReturn",
			"A lease is taken back once, from its session, while it is charged, after it was given up."},
		{Settled, "Charges!Report (Theorem 6)",
			"A session that said that its leases of a limit are over spends none of them any more."},
		{OneHolder, "A3, R8",
			"A lease is granted to one live session and used by it alone, in one process."},
		{LeaseCover, "R6, R7, WindowLease!LeaseCover",
			"A lease is used only within its lifetime, measured from when its attempt was sent."},
		{FirstAnswer, "R9, WindowLease!Closes",
			"The first response closes a request: responses to other attempts are dropped."},
		{NoCarryOver, "R10, WindowLease!NoCarryOver",
			"Every admission happens, in real time, between its lease's grant and the end of that lease."},
		{Safe, "WindowLease!Safe (Theorem 1)",
			"The fleet admits at most the limit in each window of each account."},
		{AnyInterval, "SlidingLease, BucketLease!AnyInterval (Theorems 2, 3)",
			"In any interval of real time the fleet admits no more than a sliding limit or a bucket may."},
		{NeverEarly, "SlotLease!Hold, Covered",
			"A slot is free once its holder is done with it: given up, or a TTL after its last heartbeat."},
		{AtMostL, "SlotLease!AtMostL (Theorem 4)",
			"At every instant of real time at most as many slots are believed to be held as there are."},
		{EveryLevel, "ADR 0016",
			"An admission draws on all enforced levels of its budget, and the same where costs weigh " +
				"the same. Concurrency slots are compared only with slots."},
		{Books, "WindowLease!Books",
			"Each credit of a lease is admitted, given up or expired, and never two of these."},
		{SettledOnce, "reservations",
			"A reservation in the log is settled once, in its lifetime: what it left unused comes back."},
		{DebtFirst, "reservations",
			"What was used beyond a reservation is repaid before anything else is granted or admitted."},
		{Behaviour, "WindowLease!Next, ClusterClock!Next",
			"Each event is a step that the model allows."},
	}, partsInvariants)
}

// partsInvariants are the rules of regional budgets.
var partsInvariants = []Invariant{
	{PartsCharge, "P1",
		"A part is granted only from available credits, and within a token bucket's refill rate."},
	{PartsReuse, "P2",
		"In any period, a limiter spends at most the parts that it holds or released in that period."},
	{PartsStop, "P3",
		"A limiter stops using parts when their lease ends, and before the log releases them."},
	{PartsWait, "P4",
		"A part is not granted again for one period after its expiry, or after its last use if it " +
			"is released."},
	{PartsEdit, "P5",
		"A lease of parts is extended only within the current settings of an open limit."},
}
