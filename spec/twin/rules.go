package twin

import (
	"fmt"
	"slices"
	"strings"
)

// rule is a step of the model with its guards: the conditions that an event must meet to be that
// step.
type rule struct {
	action string
	spec   string // its names in spec/tla; empty if no module has it
	guards []guards
}

// guards are the names of conditions, and the invariant that an event violates which does not meet
// one of them. Those of Behaviour only say that the event is no step from the state that was
// reached. They are looked at last, so that what is wrong has the most telling name.
type guards struct{ invariant, names string }

// ofKind stands for the invariant that bounds what limits of the event's kind grant.
const ofKind = "of the limit's kind"

// rules has every step that can be refused. Reports name its actions and guards.
var rules = []rule{
	{"Tick", "WindowLease!Tick, ClusterClock!Tick", []guards{{Behaviour, "Clock"}}},
	{"Elect", "ClusterClock!Elect, WindowLease!Recover", []guards{{Behaviour, "Down Term One"}}},
	{"Failover", "WindowLease!Failover", []guards{{Behaviour, "Up"}}},
	{"Propose", "ClusterClock!Read, ClusterClock!Append_", []guards{
		{NeverFast, "Fast"}, {Behaviour, "Led Ready Resume Clock"},
	}},
	{"Downtime", "ClusterClock!Ready", []guards{{Behaviour, "Ready First Amount"}}},
	{"Restore", "", []guards{{Behaviour, "Entry"}}},
	{"Open", "ClusterClock!Ready", []guards{
		{EpochOnly, "Term Barrier"}, {Monotone, "Time"},
	}},
	{"Commit", "WindowLease!Commit, ClusterClock!Valid", []guards{
		{EpochOnly, "Term Valid"}, {Monotone, "Effect"}, {Behaviour, "Epoch Clock Proposed"},
	}},
	{"Roll", "WindowLease!Commit", []guards{
		{Roll, "InForce Due Window Missed"}, {Behaviour, "First Order"},
	}},
	{"PutLimit", "", []guards{
		{FencingMonotonic, "Unused"}, {ofKind, "Sane"}, {NoOverGrant, "Grave"},
		{CalMonotone, "Calendar"}, {TakeOver, "Heir"}, {Behaviour, "Next"},
	}},
	{"ChangeLimit", "", []guards{
		{FencingMonotonic, "Same"}, {TTL, "Ttl"}, {Lapse, "Lapse"}, {NoOverGrant, "Waits"},
		{TakeOver, "Heir"}, {Behaviour, "Amount Empty"},
	}},
	{"ChangeKey", "", []guards{
		{FencingMonotonic, "Same"}, {TTL, "Ttl"}, {Lapse, "Lapse"}, {ofKind, "Alike"},
		{Behaviour, "Amount Empty"},
	}},
	{"RemoveLimit", "", []guards{
		{FencingMonotonic, "Same"}, {TTL, "Ttl"}, {Lapse, "Lapse"}, {Behaviour, "Empty"},
	}},
	{"SetPlan", "", []guards{{Behaviour, "Sane"}}},
	{"SetKey", "", []guards{{Lapse, "Lapse"}}},
	{"Carry", "", []guards{{Behaviour, "Same"}}},
	{"Credit", "", []guards{{Behaviour, "Limit Amount Corrected"}, {ReturnOnce, "Credited"}}},
	{"Resume", "", []guards{{TakeOver, "Restored"}}},
	{"PutBudget", "", []guards{{OneHolder, "Template Parent Labels"}}},
	{"OpenSession", "", []guards{
		{FencingMonotonic, "Unused"}, {OneHolder, "Key"}, {DebtFirst, "Owes"},
		{Behaviour, "Next Budget"},
	}},
	{"OpenChild", "", []guards{
		{OneHolder, "Parent"}, {RequestOnce, "Once Floor"}, {Behaviour, "Request"},
	}},
	{"EndSession", "", []guards{
		{OneHolder, "Open"}, {SettledOnce, "Lifetime Spent"}, {DebtFirst, "Expired"},
	}},
	{"TakeOver", "", []guards{{TakeOver, "New Now Jump Removed"}, {Behaviour, "Backup"}}},
	{"Announce", "CalendarLeap!Commit, CalendarLeap!LeapAts, CalendarLeap!MayAnnounce",
		[]guards{
			{CalMonotone, "Set Offset"}, {LeapAhead, "One Notice"},
		}},
	{"Leap", "CalendarLeap!Commit, CalendarLeap!Calendars", []guards{
		{LeapAhead, "Missed Due By"}, {CalMonotone, "Offset"},
	}},
	{"Slow", "CalendarLeap!Commit, CalendarLeap!MaySlow", []guards{
		{CalMonotone, "Set Elapsed Offset"}, {Behaviour, "First"},
	}},
	{"TellZone", "", []guards{{CalMonotone, "Rules"}, {Roll, "Begun"}}},
	{"Grant", "WindowLease!Commit, SlidingLease!Grant, BucketLease!Grant, SlotLease!Hold",
		[]guards{
			{OneHolder, "Session Account"}, {NoOverGrant, "Limit Avail"}, {Lapse, "Lapsed"},
			{FencingMonotonic, "Unused"}, {RequestOnce, "Once Companion"}, {Roll, "Window Stale"},
			{TTL, "Ttl Timed"}, {TakeOver, "Heir"}, {Granted, "Hold Room"}, {NeverEarly, "GivenUp"},
			{ofKind, "Empty"}, {InBudget, "Charged"}, {Whole, "Refill"},
			{Blocked, "Blocked"}, {DebtFirst, "Owing Owed"}, {SettledOnce, "Reserved"},
			{ReturnOnce, "Credited"},
			{Behaviour, "Next Sent Outstanding Parts"},
		}},
	{"Replay", "WindowLease!Commit, WindowLease!IsDup", []guards{
		{RequestOnce, "IsDup Content"}, {TTL, "Ttl"}, {Behaviour, "Same All"},
	}},
	{"Deny", "", []guards{
		{OneHolder, "Session Account"}, {NoOverGrant, "Limit"}, {Lapse, "Lapsed"},
		{RequestOnce, "Once"}, {TTL, "Withheld Ttl Slides Refills Frees Stale"}, {ofKind, "Left"},
		{Blocked, "Blocked"}, {Behaviour, "Opens Short Sent"},
	}},
	{"Return", "WindowLease!MayReturn, SlidingLease!TakeBack, BucketLease!TakeBack",
		[]guards{
			{ReturnOnce, "Session MayReturn GivenUp"},
		}},
	{"ReturnRefused", "WindowLease!Commit", []guards{
		{Behaviour, "Session MayReturn Granted Mine GivenUp"},
	}},
	{"Told", "SlidingLease!Told, BucketLease!Told", []guards{
		{ReturnOnce, "Session MayTell"}, {LeaseCover, "Tick Early"},
	}},
	{"ToldRefused", "", []guards{{Behaviour, "Session MayTell"}}},
	{"Settle", "", []guards{
		{OneHolder, "Session"}, {Settled, "Spent Ended Until"}, {SettledOnce, "Pledged Unused"},
		{DebtFirst, "Owed"}, {Behaviour, "Limit"},
	}},
	{"Send", "WindowLease!Send", []guards{
		{OneHolder, "Session Mine"}, {FirstAnswer, "Latest"},
		{Behaviour, "Met Opening Serial Attempt Clock Idle Closes"},
	}},
	{"Denied", "", []guards{{OneHolder, "Mine"}, {FirstAnswer, "Closes"}, {Behaviour, "Sent"}}},
	{"Accept", "WindowLease!Accept", []guards{
		{OneHolder, "Mine"}, {FirstAnswer, "Request Waits Latest Closes"},
		{LeaseCover, "Sent Content Life"}, {Settled, "Settled"},
		{Behaviour, "Outstanding Answer Clock Told"},
	}},
	{"Drop", "", []guards{{OneHolder, "Mine"}, {Behaviour, "Sent"}}},
	{"Admit", "WindowLease!Admit", []guards{
		{Books, "Held Window Credits Some InUse Reserved"}, {OneHolder, "Mine"},
		{LeaseCover, "Taken Life"}, {Settled, "Settled"}, {NoCarryOver, "Late"},
		{DebtFirst, "Owing"},
		{Behaviour, "Clock Newest"},
	}},
	{"Refund", "", []guards{
		{Books, "Held Window Credits Reserved Amount"}, {OneHolder, "Mine"}, {LeaseCover, "Taken"},
	}},
	{"Owe", "", []guards{{OneHolder, "Mine"}, {DebtFirst, "Forgotten Repaid"}}},
	{"GiveUp", "WindowLease!Return", []guards{
		{Books, "Held Window Credits InUse"}, {OneHolder, "Mine"}, {LeaseCover, "Taken"},
		{Behaviour, "Some Once"},
	}},
	{"Release", "", []guards{
		{Books, "Held Window Credits InUse"}, {OneHolder, "Mine"}, {LeaseCover, "Taken"},
		{Behaviour, "Some"},
	}},
	{"Expire", "WindowLease!Crash", []guards{
		{Books, "Held Window Credits All Kept"}, {OneHolder, "Mine"}, {LeaseCover, "Taken"},
	}},

	// Direct decisions. A charge also has the guards of Grant, and a rejection those of Deny.
	{"Batch", "", []guards{{OneHolder, "Session"}, {Settled, "Floor"}, {Behaviour, "Version Sent"}}},
	{"ReplayBatch", "", []guards{{RequestOnce, "Floor"}, {TTL, "Elapsed"}, {Behaviour, "Batch"}}},
	{"Decide", "", []guards{
		{RequestOnce, "Floor Once Order"}, {OneHolder, "Session Key"}, {EveryLevel, "Levels"},
		{Behaviour, "Batch Reason"},
	}},
	{"Charge", "", []guards{
		{RequestOnce, "Once"}, {ofKind, "Own"}, {FencingMonotonic, "Number"},
		{Behaviour, "Granted Lease"},
	}},
	{"Reject", "", []guards{{Behaviour, "Denied Need"}}},
	{"Unused", "", []guards{{ReturnOnce, "Charged GivenUp MayReturn"}}},
	{"Confirm", "", []guards{{Settled, "Charged Floor Until Spent"}}},
	{"ClientBatch", "", []guards{
		{OneHolder, "Session Mine"}, {Books, "Admitted"}, {Behaviour, "Attempt"},
	}},
	{"AdmitDirect", "", []guards{
		{OneHolder, "Granted Key"}, {Books, "GivenUp Once"}, {Settled, "Confirmed"},
		{EveryLevel, "Parts Costs"}, {FirstAnswer, "Closes"}, {LeaseCover, "Ttl Life Sent Told"},
		{NoCarryOver, "Late"},
	}},

	// Parts of regional budgets.
	{"Parts", "", []guards{
		{OneHolder, "Session Limit"}, {RequestOnce, "Once"}, {TTL, "Ttl"},
		{PartsCharge, "Kept Available Rate"}, {PartsStop, "Released"}, {PartsWait, "Wait"},
		{PartsEdit, "Open Period Fits"}, {Behaviour, "Version Amount Sent"},
	}},
	{"Cooldown", "", []guards{{PartsWait, "Released Unused"}}},
	{"HoldParts", "", []guards{{OneHolder, "Mine"}, {PartsStop, "Kept"}}},
	{"AcceptParts", "", []guards{
		{FirstAnswer, "Closes"}, {LeaseCover, "Sent Content Life Told"}, {PartsEdit, "Retired"},
	}},
	{"AdmitParts", "", []guards{
		{PartsStop, "Held Life"}, {PartsReuse, "Reuse"}, {Behaviour, "Some Clock"},
	}},
	{"RefundParts", "", []guards{{Books, "Reserved Amount"}}},
}

// refuse returns the violation of an event that does not meet a guard. The model adds the events
// that show it.
func refuse(action, guard, format string, args ...any) *Violation {
	v := &Violation{Invariant: Behaviour, Action: action, Guard: guard,
		Text: fmt.Sprintf(format, args...)}
	for _, r := range rules {
		for _, g := range r.guards {
			if r.action == action && slices.Contains(strings.Fields(g.names), guard) {
				v.Invariant = g.invariant
			}
		}
	}
	if v.Invariant == Behaviour {
		v.Text = "no step " + action + ", by its guard " + guard + ": " + v.Text
	}
	return v
}
