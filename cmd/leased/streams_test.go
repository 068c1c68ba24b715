package main

import (
	"errors"
	"io"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/leased-io/leased/internal/testcluster"
)

// TestInterruptEndsReads: Ctrl-C did nothing while a command read from a terminal or a pipe, and
// the answer to its question was awaited for ever.
func TestInterruptEndsReads(t *testing.T) {
	out, in, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer out.Close()
	done := make(chan struct{})
	if _, err := in.WriteString("said"); err != nil {
		t.Fatal(err)
	}
	from := input{out, done}
	if n, err := from.Read(make([]byte, 10)); n != 4 || err != nil {
		t.Errorf("got %d, %v", n, err)
	}
	close(done)
	if _, err := io.ReadAll(from); !errors.Is(err, errInterrupted) {
		t.Errorf("got %v", err)
	}
	if err := in.Close(); err != nil { // which also ends the read
		t.Error(err)
	}
}

// closedPipe is an output whose reader has gone.
type closedPipe struct{}

func (closedPipe) Write([]byte) (int, error) {
	return 0, &os.PathError{Op: "write", Path: "/dev/stdout", Err: syscall.EPIPE}
}

// TestReaderGone: 'leased budget apply | grep -q created' applied the budgets up to the first line
// that grep did not wait for, and no more.
func TestReaderGone(t *testing.T) { inCluster(t, testReaderGone) }

func testReaderGone(t *testing.T, _ *testcluster.Cluster) {
	file := "budgets:\n"
	for _, name := range []string{"a", "b", "c", "d"} {
		file += "- {name: " + name + ", limits: [{metric: requests, amount: 1, per: 1s}]}\n"
	}
	for _, c := range []struct {
		args string
		want exitCode
	}{
		{"budget apply -f -", exitOK},
		{"budget list", exitUnread},
		{"budget list -o json", exitUnread},
	} {
		var said strings.Builder
		std := streams{in: strings.NewReader(file), out: closedPipe{}, err: &said}
		got := run(withClientOptions(t.Context()), strings.Fields(c.args), std)
		if got != c.want || said.Len() > 0 {
			t.Errorf("%s: got %d, %s", c.args, got, said.String())
		}
	}
	if r := leased(t, "", "budget", "list"); strings.Count(r.out, "requests") != 4 {
		t.Errorf("got %s", r.out)
	}
	ctx, out := followed(t.Context(), closedPipe{})
	if _, err := io.WriteString(out, "1 of 2"); err == nil || ctx.Err() == nil {
		t.Errorf("a run goes on that nobody follows: %v, %v", err, ctx.Err())
	}
}
