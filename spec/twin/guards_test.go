//go:build nightly

package twin

import (
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"
)

// TestMain runs the tests with every mutant, and fails if a guard rejected nothing in any of them.
func TestMain(m *testing.M) {
	exhaustive = true
	code := m.Run()
	all := flag.Lookup("test.run").Value.String() == "" &&
		flag.Lookup("test.list").Value.String() == ""
	if all && code == 0 {
		for _, r := range rules {
			for _, g := range r.guards {
				for _, name := range strings.Fields(g.names) {
					if !refusedBy[r.action+"."+name] {
						fmt.Printf("no test has an event that %s.%s refuses\n", r.action, name)
						code = 1
					}
				}
			}
		}
	}
	os.Exit(code)
}
