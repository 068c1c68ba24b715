package bench

import (
	"fmt"
	"os"
	"testing"

	"go.uber.org/goleak"

	"github.com/leased-io/leased/test/testcluster"
)

// TestMain lets the test binary run limiters, for benchmarks that spread them over processes.
func TestMain(m *testing.M) {
	children := map[string]func([]string) error{"limit": limiting, "keys": requestKeys}
	if len(os.Args) < 2 || children[os.Args[1]] == nil {
		goleak.VerifyTestMain(m)
	} else if err := children[os.Args[1]](os.Args[2:]); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// testNode is the command line that runs a node.
func testNode(tb testing.TB) []string { return []string{testcluster.Binary(tb), "serve"} }
