package wire

// MaxCheckedChanges bounds the changes of one dry run request, which a node checks while it holds
// the state's lock.
const MaxCheckedChanges = 256
