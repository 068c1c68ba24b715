package twin

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/leased-io/leased/internal/testing/tier"
	"github.com/leased-io/leased/trace"
)

// mutant is one small change of a recording, the same in all replicas' copies.
type mutant struct {
	kind  trace.Kind
	how   string // the field changed; or "drop", "twice", "swap" (with the next), "again" (later)
	apply func(r *recording)
}

// harmless says why mutants may be accepted, by kind and what was changed; "+" and "-" are one
// up and one down. Whatever is not here must be rejected.
var harmless = map[string]string{
	"accept.Attempt-":    "a life timed from an earlier attempt is shorter (R7)",
	"accept.Life-":       "a holder may use less of a lease than it could",
	"accept.swap":        "with another lease of its answer, or another session's event",
	"admit.Count":        "a count of admissions is for reports",
	"admit.First":        "a nanosecond is within the grant's and the life's distance",
	"admit.Last":         "a nanosecond is within the life that is left",
	"admit.N-":           "of slots, of which fewer may be in use",
	"admit.N+":           "of a lease whose holder died: it may have spent more",
	"admit.drop":         "of a lease whose holder died: it may have spent less",
	"admit.swap":         "with another lease's event",
	"budget.swap":        "with the hash of the state, or with the next entry",
	"budget.twice":       "what is so already may be told again",
	"deny.drop":          "refusing leaves no mark",
	"drop.":              "a dropped answer leaves no mark, and may be to any attempt that was made",
	"entry.Hash":         "hashes mean nothing but equality between replicas",
	"entry.Index":        "raft's own entries leave holes in the indexes",
	"entry.Term+":        "terms may be skipped",
	"entry.drop":         "what it did could have been done by the entry before it",
	"entry.swap":         "what it did could have been done by the entry before it",
	"epoch.swap":         "with the hash of the state",
	"expire.drop":        "a holder may leave what it has unspent",
	"expire.swap":        "with another lease's event",
	"fail_open.":         "outside every bound; only reported",
	"give_up.swap":       "with another lease's event, or its own of slots",
	"grant.Amount":       "of a lease that nobody took, or for a reservation of less",
	"grant.swap":         "with the hash of the state",
	"leap.twice":         "an announcement may replace the same one, from version 9 on",
	"leap.Until":         "a nanosecond of a rewind, which no lease has to wait for",
	"leap.swap":          "with the zone's rules, which the calendar does not need",
	"leader.drop":        "of a leader that is not heard of again: it may have lost its last lines",
	"limit.Amount":       "of a limit that nothing comes near to, or whose denial is not told",
	"limit.Burst":        "of a bucket that is nowhere near full while it has that size",
	"limit.Metric":       "a name, where no other limit is its predecessor",
	"limit.Budget":       "a name, where no session draws on the limit",
	"limit.Lapse":        "a nanosecond, and the entry that ends the override comes later",
	"limit.Per":          "a nanosecond of an idle limit, or one with rounded parts or a calendar",
	"limit.Span":         "a nanosecond of a bucket that nobody draws on",
	"limit.Until":        "a start that is empty for longer than it must, or to the same window",
	"limit.drop":         "a change of amount that no grant depended on",
	"limit.swap":         "with the hash of the state",
	"members.Voters":     "names, which mean nothing but equality between replicas",
	"members.drop":       "raft's own entries leave holes in the indexes, and no proposal was skipped",
	"admit.Reservation":  "one that used all that it took, or a number that no other has",
	"owe.":               "what is owed is told again later, and only its holder knows how much it is",
	"refund.drop":        "one that used all that it took",
	"refund.Reservation": "one that used all, for another that does",
	"propose.First+":     "a nanosecond, and the story's leaders are not at the bound",
	"propose.First-":     "a reading that may as well have been a nanosecond earlier",
	"propose.swap":       "with the loss of its leadership, which it may have slept through",
	"propose.twice":      "a proposal that became no entry",
	"release.":           "of slots that nobody uses again",
	"replay.drop":        "of an answer that was not taken",
	"replay.swap":        "with the hash of the state",
	"replay.twice":       "retries may be many",
	"restore.twice":      "a snapshot may be taken twice",
	"return.Amount-":     "of slots: the others are free when the lease is over",
	"return.Limit-":      "to none: a return need not name its limit",
	"return.drop":        "not taking back is charging more",
	"return.swap":        "with the hash of the state, or an entry of the same window",
	"return.twice":       "a return that is refused may come again",
	"roll.swap":          "with the hash of the state",
	"send.Attempt":       "the only attempt of its session, which was not answered",
	"send.drop":          "an attempt after which its session is not heard of, or the only one",
	"send.swap":          "with another session's event",
	"session.swap":       "with the hash of the state, or with the next entry",
	"session_end.":       "of a session that asks nothing any more",
	"slow.drop":          "calendar time that stands still leaves no mark before a window ends",
	"return.Lease-":      "one that is refused may be of a lease that is over",
	"spent.":             "what is refused may say anything",
	"spent.Limit-":       "to none: what is told need not name its limit",
	"spent.Tick+":        "what was spent in a tick was spent before the end of the next",
	"spent.drop":         "what is not told counts for longer",
	"state.Hash":         "hashes mean nothing but equality between replicas",
	"state.drop":         "a state hash is written now and then",
	"state.twice":        "a state hash may be written again",
	"take_over.Hash":     "it names a backup, which is no part of the trace",
	"zone.Hash":          "it names a version of the rules, which are there",
	"zone.twice":         "the same rules may be told again",
	"deny.TTL":           "of a limit that may count old leases for longer than it must",
	"entry.Version":      "limits retire by later rules, too; earlier ones tell less of reservations",
	"settle.N":           "of a reservation whose window is over, or that owes all that there is",
	"session.Until":      "a nanosecond, and nobody settles the reservation so late",
	"settle.Limit":       "a session may settle what it has no lease of",
	"settle.OK":          "why a limit is settled matters to no grant",
	"settle.Session":     "a session may settle what it has no lease of",
	"settle.drop":        "what is not settled stays charged until its lease is over",
	"settle.swap":        "with what does not rest on it",
	"settle.twice":       "what is settled stays so",

	"send.OK":        "a holder that records no denials is checked less strictly",
	"session.Floor":  "a floor that no later request is below",
	"session.Serial": "a serial that no other request has",
	"settle.Until":   "a nanosecond, and no grant or denial depends on that instant",
	"spent.Early+":   "a nanosecond, and the credits were spent earlier still",
	"spent.Until+":   "a charge may count for longer",

	// Direct decisions.
	"batch.Floor-":         "a floor that confirms no timed charge",
	"batch.Session+":       "of a batch without items, whose client is not known to have no floor",
	"batch.drop":           "of a batch without items, which refunds nothing",
	"batch.swap":           "with a refund, which does not rest on it",
	"batch.twice":          "a copy that is not answered",
	"batch_admit.Attempt-": "a life timed from an earlier attempt is shorter (R7)",
	"batch_admit.Life-":    "a client may use less of a duration than it could",
	"batch_admit.drop":     "a grant may be lost",
	"batch_admit.swap":     "with the event of another item, or a send that does not confirm it",
	"batch_give_up.again":  "what is given up stays so",
	"batch_give_up.swap":   "with the send that has the grant refunded",
	"batch_give_up.twice":  "what is given up stays so",
	"batch_replay.twice":   "retries may be many",
	"batch_send.":          "an attempt whose response is not used, or a floor that nothing rests on",
	"charge.Own+":          "a higher amount of its own, which is still enough",
	"charge.TTL":           "a nanosecond of a charge that does not limit the duration",
	"charge.swap":          "with another limit of a grant that is not admitted",
	"confirm.Until+":       "a charge may count for longer",
	"confirm.drop":         "what is not confirmed stays charged until it expires",
	"confirm.swap":         "with what does not rest on it",
	"decision.Item+":       "the last item of its batch, which is denied",
	"decision.Labels":      "a label of a denied part that the rejecting limit does not use",
	"reject.N":             "a need that is still more than is left",
	"reject.Own-":          "a lower amount of its own, of which nothing is left either",
	"reject.TTL":           "with an amount of its own, or charges that may be confirmed",
	"reject.Limit+":        "to a token bucket that is empty too, so it would also reject",
	"reject.Timed":         "it only narrows the retry time, which open charges leave uncertain",
	"unused.drop":          "not refunding is charging more",
	"unused.swap":          "with what does not rest on it",

	// A limit may wait for longer than for the limits that were removed before.
	"take_over.Budget": "that no limit has to wait for then",
	"take_over.Metric": "that no limit has to wait for then",
	"take_over.TTL":    "a nanosecond, and the limit waits for longer, or any limit does",
	"take_over.drop":   "that no limit has to wait for then",
	"take_over.swap":   "two of them, in any order",
}

// explained returns why a mutant may be accepted, or "".
func explained(base []*file, m mutant, before trace.Event) string {
	if m.kind == trace.KindGrant && strings.HasPrefix(m.how, "Amount") && before.Lease != unanswered &&
		!pledged(base, before.Session) {
		return "" // the explanations of grants are of these
	}
	if m.kind == trace.KindDeny && strings.HasPrefix(m.how, "TTL") && before.TTL < 9*second {
		return "" // that of denials is of the one in corrections
	}
	if m.kind == trace.KindReject && m.how == "Limit+" && !before.Timed {
		return "" // only directTimed has two exhausted limits
	}
	if strings.TrimRight(m.how, "+-") == "At" {
		return "a nanosecond is less than what lies between two events"
	}
	key := string(m.kind) + "." + m.how
	if key == "leap.twice" && before.OK {
		return "" // only an announcement may be repeated
	}
	if strings.HasPrefix(key, "leap.Until") && before.By > 0 {
		return ""
	}
	if m.kind == trace.KindSpent && before.OK && harmless[key] == "" {
		return "" // the explanation of all else is of what is refused
	}
	for _, k := range []string{key, strings.TrimRight(key, "+-"), string(m.kind) + "."} {
		if harmless[k] != "" {
			return k
		}
	}
	return ""
}

// pledged reports whether a session stands for a reservation that the log holds.
func pledged(base []*file, session uint64) bool {
	return slices.ContainsFunc(base[0].events, func(e recorded) bool {
		return e.event.Kind == trace.KindSession && e.event.Session == session && e.event.Until > 0
	})
}

// exhaustive is whether every mutant is checked, or one in ten. The nightly build sets it.
var exhaustive bool

// TestEveryMutantIsRejectedOrExplained changes every event of the stories in every way and
// accepts no survivor without a reason.
func TestEveryMutantIsRejectedOrExplained(t *testing.T) {
	tier.Long(t)
	used := map[string]bool{}
	for _, run := range runs {
		everyMutant(t, run.tell().files, used)
	}
	for k := range harmless {
		if exhaustive && !used[k] {
			t.Errorf("no accepted mutant needs the explanation of %s", k)
		}
	}
}

// everyMutant changes every event of a run in every way, and notes the reasons of survivors.
func everyMutant(t *testing.T, base []*file, used map[string]bool) {
	t.Helper()
	drawn, total, rejected := 0, 0, 0
	survivors := map[string]int{}
	seen := map[int]bool{}
	for _, f := range base {
		for _, e := range f.events {
			if seen[e.id] {
				continue
			}
			seen[e.id] = true
			for _, m := range mutants(base, e) {
				if drawn++; !exhaustive && drawn%10 != 0 {
					continue
				}
				total++
				r := recordingOf(t, base)
				m.apply(r)
				report, err := checkFiles(t, r.files, Options{})
				if err != nil || report.Verdict == Invalid {
					rejected++
					continue
				}
				reason := explained(base, m, e.event)
				used[reason] = true
				if reason == "" {
					survivors[string(m.kind)+"."+m.how]++
					t.Logf("%s survives in %+v", m.how, e.event)
				}
			}
		}
	}
	for s, n := range survivors {
		t.Errorf("%d mutants %s were accepted", n, s)
	}
	t.Logf("%d of %d mutants rejected, the others explained", rejected, total)
}

// mutants returns the changes of one event: each field that it has by one up and down, dropped,
// written twice, at once and at the end, and in the place of the next one.
func mutants(base []*file, e recorded) []mutant {
	list := []mutant{
		{e.event.Kind, "drop", func(r *recording) { r.drop(e.id) }},
		{e.event.Kind, "twice", func(r *recording) { r.twice(e.id) }},
		{e.event.Kind, "again", func(r *recording) { r.again(e.id) }},
	}
	if swaps(base, e.id) {
		list = append(list, mutant{e.event.Kind, "swap", func(r *recording) { r.swap(e.id) }})
	}
	v := reflect.ValueOf(e.event)
	for i := 1; i < v.NumField(); i++ {
		name := v.Type().Field(i).Name
		if v.Field(i).IsZero() && !meansZero(e.event.Kind, name) {
			continue
		}
		for _, by := range []int64{1, -1} {
			edit := func(e *trace.Event) {
				f := reflect.ValueOf(e).Elem().Field(i)
				switch f.Kind() {
				case reflect.Bool:
					f.SetBool(!f.Bool())
				case reflect.String:
					f.SetString(fmt.Sprint(f.String(), by))
				case reflect.Uint64:
					f.SetUint(f.Uint() + uint64(by))
				default:
					f.SetInt(f.Int() + by)
				}
			}
			how := name
			if v.Field(i).CanInt() || v.Field(i).CanUint() {
				how += map[int64]string{1: "+", -1: "-"}[by]
			}
			list = append(list, mutant{e.event.Kind, how, func(r *recording) { r.edit(e.id, edit) }})
		}
	}
	return list
}

// meansZero reports whether a kind has a field whose zero says something.
func meansZero(kind trace.Kind, field string) bool {
	switch field {
	case "OK":
		return kind == trace.KindEntry || kind == trace.KindLeader || kind == trace.KindLimit ||
			kind == trace.KindReturn || kind == trace.KindSessionEnd
	case "Window":
		return kind == trace.KindRoll || kind == trace.KindGrant || kind == trace.KindReturn ||
			kind == trace.KindAccept
	case "T", "Stamp":
		return kind == trace.KindEntry || kind == trace.KindEpoch && field == "T"
	case "N":
		return kind == trace.KindExpire
	}
	return false
}
