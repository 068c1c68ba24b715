package linear

import (
	"flag"
	"time"
)

var (
	seed = flag.Uint64("linear.seed", 1, "the first seed")
	kept = flag.String("linear.history", "", "a file of Verdict.Keep, for TestHistories to check")

	rewrite = flag.Bool("rewrite", false, "record the history in testdata again")
)

// patience bounds the checking of one history, in real time.
const patience = 2 * time.Minute
