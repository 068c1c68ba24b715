package toolcmd

import (
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/leased-io/leased/spec/twin"
)

// alteration edits a recorded trace so that the real admissions exceed the bound.
type alteration struct {
	name       string
	recordings []string
	alter      func(traceRun)
	want       outcome
}

// outcome is what the checker must report.
type outcome struct {
	shared, separate twin.Verdict // by whether the files have one clock
	text             string       // a pattern for the report, if no verdict reveals the overshoot
}

var (
	invalid = outcome{shared: twin.Invalid, separate: twin.Invalid}
	unknown = outcome{shared: twin.Unknown, separate: twin.Unknown}
	// A client's own clock may have stood still, so it cannot prove that cluster time is fast.
	invalidOnOneClock = outcome{shared: twin.Invalid, separate: twin.Unknown}
)

// named is the outcome of an alteration of something that the checker trusts, and so must list.
func named(pattern string) outcome { return outcome{twin.Valid, twin.Valid, pattern} }

// Groups of recordings.
var (
	leasedKinds  = withPrefix("leased ", slices.Sorted(maps.Keys(rateLimits))...)
	centralKinds = withPrefix("central ", slices.Sorted(maps.Keys(rateLimits))...)
	rateKinds    = slices.Concat(leasedKinds, centralKinds)
	// The checker takes the boundaries of calendar windows from the log.
	ownBoundaries = slices.DeleteFunc(slices.Clone(rateKinds), func(name string) bool {
		return strings.HasSuffix(name, "calendar")
	})
	allKinds     = slices.Sorted(maps.Keys(recordings))
	fixedWindows = withPrefix("leased ", "window", "calendar")
	window       = []string{"leased window"}
	slots        = []string{"slots"}
	parents      = []string{"leased parent", "central parent"}
	regional     = []string{"regional"}
	replaced     = []string{"replaced"}
)

func withPrefix(prefix string, names ...string) (all []string) {
	for _, name := range names {
		all = append(all, prefix+name)
	}
	return all
}

var alterations = []alteration{
	// Clients admit more than they were granted.
	{"inflated admissions", slices.Concat(leasedKinds, slots), inflateAdmission, invalid},
	{"repeated admissions", leasedKinds, repeatAdmissions, invalid},
	{"an inflated response", leasedKinds, inflateResponse, invalid},
	{"admissions after expiry", rateKinds, admitLate, invalid},
	{"admissions within a forged lifetime", rateKinds, extendLifetimes, invalid},
	{"reuse of returned credits", leasedKinds, reuseReturned, invalid},
	{"an admission without a grant", leasedKinds, admitWithoutGrant, invalid},
	{"an admission on a lease beyond the log", leasedKinds, admitBeyondLog, unknown},
	{"a foreign session on a lease", leasedKinds, shareLease, invalid},
	{"a central decision admitted twice", centralKinds, repeatAdmissions, invalid},
	{"a central decision with a higher cost", centralKinds, raiseCost, invalid},
	{"an admission that the log denied", []string{"central bucket"}, admitDenied, invalid},
	{"an admission denied outside the log", []string{"central window"}, admitDenied, unknown},
	{"regional overuse", regional, overuseParts, invalid},

	// The cluster grants too much.
	{"an over-grant in every node's file", leasedKinds, overGrant, invalid},
	{"an over-grant in one node's file", leasedKinds, overGrantOnOneNode, invalid},
	{"a central over-grant", centralKinds, overCharge, invalid},
	{"a regional over-grant", regional, overGrantParts, invalid},
	{"grants of twice the amount", allKinds, halveAmounts, invalid},
	{"grants at several times the rate", ownBoundaries, lengthenPeriods, invalid},
	{"a forged return", leasedKinds, forgeReturn, invalid},
	{"a return credited to the next window", fixedWindows, returnLate, invalid},
	{"a fast leader clock", rateKinds, speedUpClusterTime, invalid},
	{"fast clocks on all nodes", rateKinds, speedUpNodeClocks, invalidOnOneClock},
	{"an undercharged parent", parents[:1], underchargeParent, invalid},
	{"an uncharged parent", parents, skipParent, invalid},
	{"old leases under a replacement limit", replaced, spendOldLeases, invalid},
	{"unsettled leases under a replacement limit", replaced, spendUnsettledLeases, invalid},

	// More slots are in use than the limit has.
	{"too many slots granted", slots, overGrantSlots, invalid},
	{"slots returned while in use", slots, keepReturnedSlots, invalid},
	{"a heartbeat that frees a slot in use", slots, freeSlotInUse, invalid},
	{"a heartbeat that revives slots", slots, reviveSlots, invalid},

	// Admissions claim to be outside the bound.
	{"fail-open after 1 microsecond", window, failOpenTooEarly, unknown},
	{"fail-open while the cluster responds", window, failOpenWhileServed, unknown},
	{"fail-open by a limiter that is not starting", window, failOpenAsStarting, unknown},
	{"fail-open without a policy", window, failOpenWithoutPolicy, unknown},
	{"fail-open by a forged policy", window, failOpenByForgedPolicy, named(`Outside.*5,000`)},
	{"shadow admissions on an enforced budget", window, admitInShadow, unknown},

	// The evidence is missing, or all nodes agree on a forgery.
	{"a limit raised in every node's file", leasedKinds, raiseLimit, named(`Limit: api: 150 `)},
	{"grants of a blocked limit", rateKinds, blockLimit, named(`Limit: api: no requests \(blocked`)},
	{"a forged edit of a limit", fixedWindows, forgeEdit, named(`api: 100 [^\n]* became 150 `)},
	{"an over-grant without the client's file", leasedKinds, hideClient(overGrant), invalid},
	{"inflated admissions in a removed file", window, hideClient(inflateAdmission), unknown},
	{"an over-grant without one node's file", window, hideOneNode, invalid},
	{"an over-grant without the nodes' files", window, hideAllNodes, unknown},
	{"an over-grant after the nodes' files end", window, truncateLog, unknown},
	{"an over-grant in an omitted entry", window, omitEntry, unknown},
	{"inflated admissions lost in a gap", window, loseAdmission, unknown},
}

// TestRecordingsAreValid: the traces that the alterations start from are valid, and at the bound.
func TestRecordingsAreValid(t *testing.T) {
	for _, name := range allKinds {
		full := `100 of 100 requests`
		switch name {
		case "slots":
			full = `3 of 3 jobs`
		case "replaced": // the old leases count too
			full = `(90|100) of 100 requests`
		}
		onBothClocks(t, name, recorded(t, name), func(t *testing.T, dir string, _ bool) {
			leased(t, "", "trace", "check", dir).WantOut(t, `VALID: .*\nBusiest[^\n]*, `+full+` .*`)
		})
	}
}

// TestOvershootsAreReported: no alteration passes without a trace of it in the report.
func TestOvershootsAreReported(t *testing.T) {
	for _, a := range alterations {
		for _, name := range a.recordings {
			run := recorded(t, name)
			a.alter(run)
			onBothClocks(t, a.name+"/"+name, run, a.want.check)
		}
	}
}

// onBothClocks runs a subtest on the files of a run with a shared clock, and with separate ones.
func onBothClocks(
	t *testing.T, name string, run traceRun, test func(t *testing.T, dir string, separate bool),
) {
	t.Helper()
	run = slices.DeleteFunc(run, func(f *traceFile) bool { return len(f.events) == 0 })
	t.Run(name+"/shared clock", func(t *testing.T) { test(t, run.write(t), false) })
	run.separateClocks()
	t.Run(name+"/separate clocks", func(t *testing.T) { test(t, run.write(t), true) })
}

func (want outcome) check(t *testing.T, dir string, separate bool) {
	verdict := want.shared
	if separate {
		verdict = want.separate
	}
	r := leased(t, "", "trace", "check", dir)
	headline := strings.ToUpper(string(verdict)) + ": "
	if r.Code != exitCodes[verdict] || !strings.HasPrefix(r.Out, headline) ||
		!regexp.MustCompile("(?s)"+want.text).MatchString(r.Out) {
		t.Errorf("got %+v, want %s%s\n-artifacts keeps the trace in %s (%v)",
			r, headline, want.text, t.ArtifactDir(), os.CopyFS(t.ArtifactDir(), os.DirFS(dir)))
	}
	t.Log(r.Err) // -v shows which invariant caught it
}
