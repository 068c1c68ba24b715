package budget

// Line returns the budgets that a request to b is charged to.
//
// Deprecated: use Hierarchy.
func Line(
	b Budget, named func(name string) (Budget, bool),
) (line []Budget, whole bool, err error) {
	return Hierarchy(b, named)
}

// MaxFileSize is a budget file size, in bytes, that every release can read.
//
// Deprecated: use MaxFileBytes.
const MaxFileSize = 2 << 20
