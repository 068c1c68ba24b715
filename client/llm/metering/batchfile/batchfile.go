// Package batchfile parses the requests and the results of OpenAI's and Anthropic's batch jobs. It
// reads them as a stream, holds one item in memory at a time, and has no state.
//
// The Go API of this package may change in any release.
package batchfile

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/json/jsontext"
	"encoding/json/v2"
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

// InputOf returns the input file and the endpoint in the body that creates an OpenAI job. The file
// is empty unless the body names exactly one.
func InputOf(body []byte) (file, endpoint string) {
	var job struct {
		File     string `json:"input_file_id"`
		Endpoint string `json:"endpoint"`
	}
	if json.Unmarshal(body, &job, jsontext.AllowInvalidUTF8(true)) != nil {
		return "", ""
	}
	return job.File, job.Endpoint
}

// item is a line of OpenAI's input file, which has Body, or a request of Anthropic's job.
type item struct {
	URL    string         `json:"url"`
	Body   jsontext.Value `json:"body"`
	Params jsontext.Value `json:"params"`
}

// ReadInput calls visit for each request of an OpenAI input file, until it returns an error.
// endpoint is the job's, and applies to lines without a URL.
func ReadInput(
	p *dialect.Provider, endpoint string, file io.Reader, visit func(dialect.Request) error,
) error {
	return readLines(file, func(line item) error {
		return visitRequest(p, cmp.Or(line.URL, endpoint), line.Body, visit)
	})
}

// ReadInline calls visit for each request in the body that creates an Anthropic job, until it
// returns an error.
func ReadInline(p *dialect.Provider, body io.Reader, visit func(dialect.Request) error) error {
	d := newDecoder(body)
	err := d.skipToken()
	for err == nil && d.StackDepth() > 0 {
		inRequests := d.StackDepth() == 2 && jsontext.Pointer("/requests").Contains(d.StackPointer())
		if !inRequests || d.PeekKind() == ']' {
			err = d.skipToken()
			continue
		}
		var request item
		if err := d.next(&request); err != nil {
			return err
		}
		err = visitRequest(p, "/v1/messages", request.Params, visit)
	}
	return err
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
	if denial := request.Validate(); denial != nil {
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
		Status int            `json:"status_code"`
		Body   jsontext.Value `json:"body"`
	} `json:"response"`
	Result struct {
		Message jsontext.Value `json:"message"`
	} `json:"result"`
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
	}, jsontext.AllowDuplicateNames(true)) // they must not keep the usage from being read
}

// readLines calls visit for each value of a JSON Lines file.
func readLines[T any](file io.Reader, visit func(T) error, options ...json.Options) error {
	const byteOrderMark = "\ufeff"
	buffered := bufio.NewReader(file)
	start, err := buffered.Peek(len(byteOrderMark))
	if err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	if string(start) == byteOrderMark {
		_, _ = buffered.Discard(len(start))
	}
	for d := newDecoder(buffered, options...); ; {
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
