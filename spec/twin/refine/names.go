package refine

import (
	"cmp"

	"github.com/leased-io/leased/spec/twin/internal/legacy"
)

// Name is a name in a coverage, and what it stands for.
//
// Deprecated: use twin.Count.Name.
type Name struct{ Name, Text string }

// Steps returns the names of all steps, in the order of the model.
//
// Deprecated: use twin.Coverage.Steps.
func Steps() []Name { return describe(legacy.Checker.Steps) }

// Refusals returns the names of all guards whose refusals a trace records.
//
// Deprecated: use twin.Coverage.Refusals.
func Refusals() []Name { return describe(legacy.Checker.Refusals) }

func describe(names []string) (all []Name) {
	for _, name := range names {
		all = append(all, Name{name, cmp.Or(texts[name], name)})
	}
	return all
}

// texts describes the names. One that the checker gets later is its own description.
var texts = map[string]string{
	"Elect":              "a node gains leadership",
	"Failover":           "a node loses leadership",
	"Open":               "an entry opens an epoch",
	"Propose":            "a leader reads a stamp for an entry",
	"Restore":            "a replica takes a snapshot",
	"Commit":             "an entry takes effect at its stamp",
	"CommitStale":        "an entry of another epoch has no effect",
	"Roll":               "a limit enters the next window",
	"RollFar":            "a limit enters a window beyond the next",
	"PutLimit":           "a limit comes into force",
	"PutLimitEmpty":      "a limit comes into force and starts empty",
	"PutCharged":         "a limit comes into force while leases of others are out",
	"ChangeLimit":        "a limit gets another amount",
	"ChangeBucket":       "a bucket gets another amount or burst",
	"ChangeKey":          "a key gets an amount of its own, or loses it",
	"Lapse":              "what was set for a time is over",
	"RemoveLimit":        "a limit is removed",
	"PutBudget":          "a budget's keys are made of labels, or it has a parent",
	"OpenSession":        "a session is opened",
	"EndSession":         "a session is closed by its holder",
	"ForgetSession":      "a session is forgotten",
	"TakeOver":           "a new cluster takes another one's place",
	"SetCalendar":        "the calendar is set for the first time",
	"Announce":           "a leap of the calendar is announced",
	"Leap":               "calendar time leaps",
	"Slow":               "calendar time is slowed down",
	"TellZone":           "the log tells how a zone's clocks are set",
	"RefillCapped":       "credits on leases are part of the bucket: a refill stops",
	"RefillOver":         "a refill goes on beyond the end of leases, and what they held",
	"Grant":              "a request is charged",
	"GrantLast":          "a request is charged all that is left",
	"GrantPast":          "a request is charged while charges of windows before count",
	"GrantCompanion":     "a request is charged to another limit too",
	"Beat":               "a heartbeat puts a lease of slots in another one's place",
	"Replay":             "a retry is answered, and its lease has time left",
	"ReplayOver":         "a retry is answered, and its lease has none",
	"Deny":               "a request is denied",
	"DenySlides":         "a denied request waits until a window before counts no more",
	"DenyRefills":        "a denied request waits for a refill, not for its window's end",
	"DenySlots":          "a denied request waits for slots",
	"DenyEmpty":          "a request is denied by a limit that starts empty",
	"Return":             "credits are taken back",
	"ReturnRefused":      "credits are not taken back",
	"Told":               "credits count from when they were spent",
	"ToldRefused":        "they do not",
	"Settle":             "a session spends nothing of a limit any more",
	"Send":               "a request is sent",
	"Retry":              "a request is sent again",
	"Accept":             "an answer to a request's first attempt is taken",
	"AcceptRetry":        "an answer to a later attempt is taken",
	"AcceptCompanion":    "another lease of the same answer is taken",
	"AcceptOver":         "a lease is taken that has no life",
	"Drop":               "an answer to a closed request is dropped",
	"Admit":              "credits are spent",
	"AdmitLast":          "a lease's last credits are spent",
	"GiveUp":             "credits are given up, to be returned",
	"Release":            "slots are in use no more",
	"Refund":             "a reservation is settled, and some of it was not used",
	"RefundNone":         "a reservation is settled, and all of it was used",
	"Owe":                "more was used than was reserved",
	"Repay":              "credits are spent on what is owed",
	"Expire":             "a lease ends with credits left",
	"ExpireSpent":        "a lease ends with none",
	"FailOpen":           "credits are admitted with no lease",
	"Crash":              "a process ends without an end line",
	"Commit.Epoch":       "the entry's epoch is not the open one",
	"Grant.None":         "nothing is left of the limit",
	"Grant.Need":         "some is left, and more is needed",
	"Grant.Empty":        "the limit starts empty",
	"Grant.Share":        "what is left is withheld for others",
	"Grant.Old":          "limits before may still be spent",
	"Return.Once":        "the lease was returned before",
	"Return.Window":      "the lease's window is over",
	"Return.Limit":       "the lease's limit was removed",
	"Return.Content":     "the lease is of another window",
	"Return.Amount":      "the lease never had as many, or none are returned",
	"Return.Known":       "the session has no such lease, or it was forgotten",
	"Accept.Closed":      "a lease of the request's first answer was taken",
	"Accept.Outstanding": "a later request was sent",
	"Accept.Waits":       "the request was closed by an answer without leases",
	"Accept.Known":       "the attempt was forgotten",
}
