package gateway_test

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"
	"time"
)

const (
	// openStreams are open at once, each with an event at a time and so many of them.
	openStreams  = 300
	streamEvents = 100
	streamPause  = 20 * time.Millisecond

	// loaderEnv has this program be the provider and its callers, so that what is between them can be
	// measured alone.
	loaderEnv = "LEASED_TEST_LOADER"
)

// loader is a process that is the provider and its callers.
type loader struct {
	upstream string
	say      *os.File
	hear     *bufio.Scanner
}

func startLoader(b *testing.B) *loader {
	b.Helper()
	in, say, err := os.Pipe()
	if err != nil {
		b.Fatal(err)
	}
	cmd := exec.CommandContext(b.Context(), os.Args[0])
	cmd.Env, cmd.Stdin, cmd.Stderr = append(os.Environ(), loaderEnv+"=1"), in, os.Stderr
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		b.Fatal(err)
	}
	_ = in.Close()
	b.Cleanup(func() {
		_ = say.Close() // which ends it
		_ = cmd.Wait()
	})
	l := &loader{say: say, hear: bufio.NewScanner(out)}
	l.upstream = l.answer(b)
	return l
}

func (l *loader) answer(b *testing.B) string {
	b.Helper()
	if !l.hear.Scan() {
		b.Fatalf("the callers have ended: %v", l.hear.Err())
	}
	return l.hear.Text()
}

// round has all callers read a stream.
func (l *loader) round(b *testing.B, w way) {
	b.Helper()
	line := []string{w.url}
	for i := range openStreams {
		line = append(line, w.key(i))
	}
	if _, err := fmt.Fprintln(l.say, strings.Join(line, " ")); err != nil {
		b.Fatal(err)
	}
	if problem := l.answer(b); problem != "" {
		b.Fatal(problem)
	}
}

// runLoader is the process of a loader. For each round it reads a line with a URL and the callers'
// keys, and writes a line that is empty if all went well.
func runLoader() {
	upstream := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		answerEach(w, r, streamEvents, streamPause)
	}))
	defer upstream.Close()
	direct.MaxIdleConnsPerHost = openStreams
	fmt.Println(upstream.URL)
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		var callers sync.WaitGroup
		errs := make([]error, openStreams)
		line := strings.Fields(lines.Text())
		for i := range errs {
			callers.Go(func() { _, errs[i] = readStream(context.Background(), line[0], line[1+i]) })
		}
		callers.Wait()
		problem := ""
		if err := errors.Join(errs...); err != nil {
			problem, _, _ = strings.Cut(err.Error(), "\n")
		}
		fmt.Println(problem)
	}
}
