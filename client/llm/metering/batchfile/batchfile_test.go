package batchfile

import (
	"errors"
	"io"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/leased-io/leased/client/llm/dialect"
)

func TestReadRequests(t *testing.T) {
	const line, item = `{"body":{"max_tokens":5}}`, `{"params":{"max_tokens":5}}`
	for _, tt := range []struct {
		inline  bool
		content string
		want    int64 // the sum of the caps; -1 means ErrInvalid
	}{
		{false, "\ufeff" + line + "\r\n\n" + line, 10},
		{false, `{"url":"/v1/responses","body":{"max_output_tokens":7},"Body":{}}`, 7},
		{false, line + "\n" + line[:9], -1},
		{false, line + "]" + line, -1},
		{false, `{"url":"/v1/fine_tuning/jobs","body":{}}`, -1},
		{false, `{"body":{"model":"a","model":"b"}}`, -1},
		{true, `{"other":[1],"requests":[` + item + "," + item + `]}`, 10},
		{true, `{"requests":[` + item, -1},
		{true, `{"requests":{}}`, -1},
		{true, ``, -1},
	} {
		var got int64
		visit := func(r dialect.Request) error { got += r.MaxOutput; return nil }
		var err error
		if content := strings.NewReader(tt.content); tt.inline {
			err = ReadInline(new(dialect.Provider), content, visit)
		} else {
			err = ReadInput(new(dialect.Provider), "/v1/chat/completions", content, visit)
		}
		if errors.Is(err, ErrInvalid) {
			got, err = -1, nil
		}
		if got != tt.want || err != nil {
			t.Errorf("%q: got %d, %v; want %d", tt.content, got, err, tt.want)
		}
	}
}

// A download that breaks at any byte must not pass for a shorter file, or for an invalid one.
func TestInterruptedResultsCanBeRetried(t *testing.T) {
	const content = `{"result":{"message":{"usage":{"output_tokens":1}}}}` + "\n"
	for n := range len(content) + 1 {
		file := io.MultiReader(strings.NewReader(content[:n]), iotest.ErrReader(io.ErrUnexpectedEOF))
		err := ReadResults(new(dialect.Provider), "", file, func(dialect.Result) {})
		if err == nil || errors.Is(err, ErrInvalid) {
			t.Errorf("after %d bytes: got %v, want the read error", n, err)
		}
	}
}

func TestItemSizeIsBounded(t *testing.T) {
	d := newDecoder(strings.NewReader(`"more than eight bytes"`))
	d.remaining = 8
	if err := d.skipToken(); !errors.Is(err, ErrInvalid) {
		t.Errorf("got %v, want ErrInvalid", err)
	}
}
