package demo

import (
	"errors"
	"fmt"
	"io"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/trafficlog"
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

// ReadRecording reads the times and tokens of recorded requests, in any format of
// docs/reference/log-formats.md. That includes the public traces of Azure, BurstGPT and Mooncake.
//
// An unreadable or ambiguous line is an error. notes list assumptions and skipped requests.
func ReadRecording(r io.Reader) (w Workload, notes []string, err error) {
	requests, notes, err := readRequests(r)
	switch n := len(requests); {
	case err != nil:
		return nil, nil, recordingError{err}
	case n == 0:
		return nil, nil, errors.New("no requests: want at least two, at different times")
	case requests[n-1].At == 0:
		return nil, nil, fmt.Errorf("%d requests have the same time: want at least two, "+
			"at different times", n)
	}
	return newReplay(requests), notes, nil
}

// withoutFileName removes trafficlog's name for a stream from a message. The caller knows the file.
var withoutFileName = strings.NewReplacer(
	"standard input: ", "", "standard input:", "line ", "standard input", "the file")

// recordingError is an error of trafficlog without its hint, which names a flag of "leased replay".
type recordingError struct{ err error }

func (e recordingError) Unwrap() error { return e.err }

func (e recordingError) Error() string {
	if hint, ok := errors.AsType[*trafficlog.HintError](e.err); ok {
		return withoutFileName.Replace(hint.Cause)
	}
	return withoutFileName.Replace(e.err.Error())
}

// readRequests returns the requests that have tokens, in order, with times relative to the first.
func readRequests(r io.Reader) (requests []Request, notes []string, err error) {
	log, err := trafficlog.Open([]string{"-"}, r,
		trafficlog.Options{Strict: true, SortBuffer: maxRequests})
	if err != nil {
		return nil, nil, err
	}
	defer log.Close()
	if err := log.Select(tokenFields[:]...); err != nil {
		return nil, nil, err
	}
	var start time.Time
	empty := 0
	for {
		record, err := log.Next()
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
		request, err := parseTokens(record)
		switch {
		case err != nil:
			return nil, nil, err
		case request.Tokens() == 0:
			empty++
			continue
		case len(requests) == 0:
			start = record.Time
		}
		if request.At = record.Time.Sub(start); request.At > maxLength {
			return nil, nil, fmt.Errorf("the requests range from %s to %s: a recording may span at most %s",
				start.Format(time.DateOnly), record.Time.Format(time.DateOnly), budget.FormatPer(maxLength))
		}
		requests = append(requests, request)
	}
	if empty > 0 {
		notes = append(notes, fmt.Sprintf("%d requests with 0 tokens are skipped", empty))
	}
	for _, note := range log.Summary().Notes {
		if !strings.Contains(note, "read as UTC") { // the demo uses only the gaps between requests
			notes = append(notes, withoutFileName.Replace(note))
		}
	}
	return requests, notes, nil
}

var tokenFields = [...]trafficlog.Field{
	{Name: "input_tokens", Number: true}, {Name: "output_tokens", Number: true},
}

// parseTokens returns a request with the tokens of a record.
func parseTokens(record *trafficlog.Record) (Request, error) {
	var tokens [len(tokenFields)]int64
	for i, field := range tokenFields {
		n, err := strconv.ParseFloat(string(record.Values[i]), 64)
		if err != nil || n != math.Trunc(n) || n > maxRequestTokens {
			return Request{}, fmt.Errorf("line %d: %s is %.60q, want a whole number in 0..%d",
				record.Line, field.Name, record.Values[i], maxRequestTokens)
		}
		tokens[i] = int64(n)
	}
	return Request{In: tokens[0], Out: tokens[1]}, nil
}
