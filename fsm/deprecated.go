package fsm

// CodeMisfit is CodeIncompatible.
//
// Deprecated: use CodeIncompatible.
const CodeMisfit = CodeIncompatible

// MaxGraves is MaxTombstones.
//
// Deprecated: use MaxTombstones.
const MaxGraves = MaxTombstones
