package trace

// Only files of format 1, which releases up to 0.5.0 write, have these events. The section "Format
// 1" of spec/trace-format.md describes them.
const (
	KindCheckpoint    Kind = "checkpoint"
	KindAccount       Kind = "account"
	KindLease         Kind = "lease"
	KindCheckpointEnd Kind = "checkpoint_end"
	KindDecision      Kind = "decision"
	KindConfirm       Kind = "confirm"
	KindCarry         Kind = "carry"
	KindRound         Kind = "round"
	KindLeap          Kind = "leap"
	KindSlow          Kind = "slow"
	KindZone          Kind = "zone"
	KindMembers       Kind = "members"
)
