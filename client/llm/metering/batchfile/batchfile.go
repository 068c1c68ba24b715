// Package batchfile parses the requests and the results of OpenAI's and Anthropic's batch jobs. It
// reads them as a stream, holds one item in memory at a time, and has no state.
//
// The Go API of this package may change in any release.
package batchfile

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"

	"github.com/leased-io/leased/client/llm/dialect"
)

const (
	// maxItemBytes bounds one request or result.
	maxItemBytes = 64 << 20
	// maxItems bounds the requests of a job. It is ten times what providers accept.
	maxItems = 1_000_000
)

// ErrInvalid is returned when content is malformed or too large, so that a retry cannot help.
var ErrInvalid = errors.New("invalid batch content")

// object is a JSON object. Unlike a struct, it matches names case-sensitively, as providers do.
type object map[string]json.RawMessage

// UnmarshalJSON rejects a duplicate member, of which a provider may use either.
func (o *object) UnmarshalJSON(data []byte) error {
	d, members := newDecoder(bytes.NewReader(data)), object{}
	*o = members
	return d.each('{', func() error {
		token, _ := d.Token() // data is valid JSON
		name, _ := token.(string)
		if members[name] != nil {
			return fmt.Errorf("the field %.200q occurs twice", name)
		}
		var value json.RawMessage
		err := d.value(&value)
		members[name] = value
		return err
	})
}

// text returns a member that is a string, or "".
func (o object) text(name string) (s string) {
	_ = json.Unmarshal(o[name], &s)
	return s
}

// InputOf returns the input file and the endpoint in the body that creates an OpenAI job. The file
// is empty unless the body names exactly one.
func InputOf(body []byte) (file, endpoint string) {
	var job object
	if json.Unmarshal(body, &job) != nil {
		return "", ""
	}
	return job.text("input_file_id"), job.text("endpoint")
}

// ReadInput calls visit for each request of an OpenAI input file, until it returns an error.
// endpoint is the job's, and applies to lines without a URL.
func ReadInput(
	p *dialect.Provider, endpoint string, file io.Reader, visit func(dialect.Request) error,
) error {
	return readLines(file, func(line object) error {
		return visitRequest(p, cmp.Or(line.text("url"), endpoint), line["body"], visit)
	})
}

// ReadInline calls visit for each request in the body that creates an Anthropic job, until it
// returns an error.
func ReadInline(p *dialect.Provider, body io.Reader, visit func(dialect.Request) error) error {
	d := newDecoder(body)
	request := func() error {
		var item object
		if err := d.next(&item); err != nil {
			return err
		}
		return visitRequest(p, "/v1/messages", item["params"], visit)
	}
	return d.each('{', func() error {
		name, err := d.Token()
		switch {
		case err != nil:
			return d.classify(err)
		case name == "requests":
			return d.each('[', request)
		}
		return d.next(new(json.RawMessage))
	})
}

func visitRequest(
	p *dialect.Provider, path string, body []byte, visit func(dialect.Request) error,
) error {
	call := callTo(p, path)
	if call.Class != dialect.Metered {
		return fmt.Errorf("%w: url %.200q is not a metered endpoint, such as /v1/chat/completions",
			ErrInvalid, path)
	}
	// Providers use the model in the body, whatever the URL names.
	call.Model = ""
	request, _ := call.ReadRequest(bytes.NewReader(body)) // it is in memory
	if denial := request.RejectDuplicate(); denial != nil {
		return fmt.Errorf("%w: %s", ErrInvalid, denial.Message)
	}
	return visit(request)
}

func callTo(p *dialect.Provider, path string) dialect.Call {
	return p.Call(&http.Request{Method: http.MethodPost, URL: &url.URL{Path: path}})
}

// resultLine is a line of OpenAI's output file, which has Response, or of Anthropic's results.
type resultLine struct {
	Response struct {
		Status int `json:"status_code"`
		Body   json.RawMessage
	}
	Result struct{ Message json.RawMessage }
}

// ReadResults calls visit for each successful request in a job's results. Providers do not bill
// the others. endpoint is the job's, or empty if it names none.
func ReadResults(
	p *dialect.Provider, endpoint string, file io.Reader, visit func(dialect.Result),
) error {
	call := callTo(p, cmp.Or(endpoint, "/v1/messages"))
	return readLines(file, func(line resultLine) error {
		body := line.Response.Body
		if body == nil {
			body = line.Result.Message
		}
		if bytes.HasPrefix(body, []byte("{")) && line.Response.Status < http.StatusMultipleChoices {
			answer := call.NewAnswer(http.StatusOK, nil)
			_, _ = answer.Write(body)
			answer.End()
			visit(answer.Result())
		}
		return nil
	})
}

// readLines calls visit for each value of a JSON Lines file.
func readLines[T any](file io.Reader, visit func(T) error) error {
	const byteOrderMark = "\ufeff"
	buffered := bufio.NewReader(file)
	start, err := buffered.Peek(len(byteOrderMark))
	if err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	if string(start) == byteOrderMark {
		_, _ = buffered.Discard(len(start))
	}
	for d := newDecoder(buffered); ; {
		var line T
		err := d.next(&line)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err == nil {
			err = visit(line)
		}
		if err != nil {
			return fmt.Errorf("line %d: %w", d.items, err)
		}
	}
}
