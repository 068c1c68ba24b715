package demo

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/leased-io/leased/budget"
)

// Bounds of a recorded workload.
const (
	// maxRequests bounds what is held in memory: a day of a busy service.
	maxRequests = 5_000_000
	// maxRequestTokens is far above any model's context. It keeps sums inside 64 bits.
	maxRequestTokens = 100_000_000
	// maxLength keeps the times of a recording that starts over again and again inside 64 bits.
	maxLength = 400 * 24 * time.Hour
)

// ReadRecording reads recorded requests: their times and tokens. That is a table with a header, or
// JSON with an object for each request, compressed or not. Columns go by their names, in any order,
// and others are ignored: those of the public traces of Azure, BurstGPT and Mooncake are known, and
// many more.
//
// What can be read in two ways is refused, with both. notes say what of the file is not replayed.
func ReadRecording(r io.Reader) (w Workload, notes []string, err error) {
	text, err := openText(r)
	if err != nil {
		return nil, nil, err
	}
	rows, err := openRows(text)
	if err != nil {
		return nil, nil, err
	}
	var (
		requests []Request
		at       []time.Time
		empty    int
		stamps   stamps
	)
	for {
		next, err := rows.next()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return nil, nil, err
		}
		if len(requests) == maxRequests {
			notes = append(notes, fmt.Sprintf("only its first %d requests are replayed", maxRequests))
			break
		}
		when, request, err := next.request(&stamps)
		switch {
		case err != nil:
			return nil, nil, fmt.Errorf("%s %d: %w", next.what, next.number, err)
		case request.Tokens() == 0:
			empty++
			continue
		}
		requests, at = append(requests, request), append(at, when)
	}
	if empty > 0 {
		notes = append(notes, fmt.Sprintf("%d requests with 0 tokens are skipped", empty))
	}
	if len(requests) == 0 {
		return nil, nil, errors.New("no requests: want at least two, at different times")
	}
	start, end := slices.MinFunc(at, time.Time.Compare), slices.MaxFunc(at, time.Time.Compare)
	switch length := end.Sub(start); {
	case length == 0:
		return nil, nil, fmt.Errorf("%d requests have the same time: want at least two, "+
			"at different times", len(requests))
	case length > maxLength:
		return nil, nil, fmt.Errorf("the requests range from %s to %s: a recording may span at most %s",
			start.Format(time.DateOnly), end.Format(time.DateOnly), budget.FormatPer(maxLength))
	}
	for i := range requests {
		requests[i].At = at[i].Sub(start)
	}
	// A log has requests in the order of their ends.
	slices.SortStableFunc(requests, func(a, b Request) int { return cmp.Compare(a.At, b.At) })
	return newReplay(requests), notes, nil
}

// recorded is one request as it is in the file.
type recorded struct {
	what    string // line or object
	number  int
	names   [numColumns]string // of its columns, as they are in the file
	unit    time.Duration      // of a time that is a number; 0: it is not known
	columns [numColumns]string
}

// request reads it.
func (r recorded) request(known *stamps) (at time.Time, request Request, err error) {
	at, err = known.read(r.columns[columnTime], r.unit)
	if err != nil {
		return at, request, fmt.Errorf("%s is %.60q: %w", r.names[columnTime], r.columns[columnTime], err)
	}
	if request.In, err = r.tokens(columnIn); err == nil {
		request.Out, err = r.tokens(columnOut)
	}
	return at, request, err
}

func (r recorded) tokens(c column) (int64, error) {
	text := strings.TrimSpace(r.columns[c])
	n, err := budget.ParseAmount(text)
	switch {
	case errors.Is(err, budget.ErrAmount), err == nil && (n < 0 || n > maxRequestTokens):
		return 0, fmt.Errorf("%s is %.60q, want a whole number in 0..%d", r.names[c], text,
			maxRequestTokens)
	case err != nil:
		return 0, fmt.Errorf("%s is %.60q: %w", r.names[c], text, err)
	}
	return int64(n), nil
}
