package trace

// Events of a checkpoint: a node's description of its state after a log entry, from which a check
// can start.
const (
	// KindCheckpoint begins the checkpoint of the state after entry Index.
	KindCheckpoint Kind = "checkpoint"
	// KindCheckpointEnd follows the last event of a checkpoint. One without it is incomplete.
	KindCheckpointEnd Kind = "checkpoint_end"
)
