package trace

// A checkpoint describes a node's state after a log entry, so that a check can start there. Between
// KindCheckpoint and KindCheckpointEnd, the events of the log describe state instead of changes:
// see spec/trace-format.md. Only KindAccount and KindLease occur nowhere else.
const (
	// KindCheckpoint begins the checkpoint of the state after entry Index, which has Term, Epoch, T,
	// Hash and Version. Session, Limit and Lease are the last ids that were issued.
	KindCheckpoint Kind = "checkpoint"
	// KindAccount: the account (Limit, Key) is charged Amount in Tick of Window, or until the instant
	// Until if that is set. With OK, its bucket holds Amount tokens and N parts of another one, or
	// its window of a first-hit limit is open until Until. With Budget and Metric instead of Limit,
	// it is the tombstone of removed limits, whose leases are not listed and end by Until.
	KindAccount Kind = "account"
	// KindLease: Session may return Amount of Lease, which was granted on (Limit, Key) in Window and
	// ends at Until. It may spend Kept credits more. Timed is as in KindGrant. With Direct, the event
	// is a charge of the decision (Serial, Item), and only a timed one has Until.
	KindLease Kind = "lease"
	// KindCheckpointEnd follows the last event of a checkpoint. One without it is incomplete.
	KindCheckpointEnd Kind = "checkpoint_end"
)
