package trace

import (
	"reflect"
	"strings"
)

// field describes a field of Event to the decoder.
type field struct {
	name   string
	prefix literal // what precedes the value in a canonical line
	kind   reflect.Kind
	offset uintptr
}

// fields are in the order of Event, which is the order of a canonical line.
var fields = func() (all []field) {
	for f := range reflect.TypeFor[Event]().Fields() {
		name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		all = append(all, field{name, newLiteral(`,"` + name + `":`), f.Type.Kind(), f.Offset})
	}
	return all
}()

// maxFields is more than Event has fields.
const maxFields = 128

// numKinds is more than there are kinds.
const numKinds = 128

// known is a kind of the schema and its number in the table.
type known struct {
	kind   Kind
	number uint8
}

// kinds maps the text of every kind of the schema to its constant, so that decoding one
// allocates nothing and an unknown one is noticed.
var kinds = func() map[string]known {
	m := make(map[string]known)
	for i, k := range [...]Kind{
		KindHeader, KindGap, KindEnd,
		KindLeader, KindPropose, KindDowntime, KindRestore, KindMembers, KindMode, KindCluster,
		KindEntry, KindEpoch, KindState, KindLimit, KindBudget, KindRoll, KindSession, KindSessionEnd,
		KindGrant, KindReplay, KindDeny, KindReturn, KindSpent, KindSettle, KindTakeOver,
		KindLeap, KindSlow, KindZone, KindCredit, KindPlan, KindKey, KindCarry, KindResume,
		KindSend, KindDenied, KindAccept, KindDrop, KindAdmit, KindGiveUp, KindRelease, KindExpire,
		KindRefund, KindOwe, KindRepay,
		KindFailOpen, KindShadow,
		KindBatch, KindUnused, KindConfirm, KindBatchReplay, KindDecision, KindCharge, KindReject,
		KindBatchSend, KindBatchAdmit, KindBatchGiveUp,
		KindParts, KindPartsCooldown, KindPartsAccept, KindPartsRelease, KindPartsAdmit, KindPartsRefund,
		KindCheckpoint, KindAccount, KindLease, KindCheckpointEnd,
		KindRound, KindPreamble, KindPreambleEnd, KindOverrun,
	} {
		m[string(k)] = known{k, uint8(i)}
	}
	return m
}()
