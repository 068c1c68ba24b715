package httpapi

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"reflect"
	"strconv"
	"strings"
	"time"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admission"
)

// MaxBodyBytes bounds a request's body. It has room for MaxBatch checks with the longest names.
const MaxBodyBytes = 256 << 10

type checkRequest struct {
	Budget string            `json:"budget"`
	Key    *string           `json:"key"`
	Labels map[string]string `json:"labels"`
	Cost   json.RawMessage   `json:"cost"`
	Limit  *inlineLimit      `json:"limit"`
}

type waitRequest struct {
	checkRequest
	Timeout int64 `json:"timeout_ms"`
}

type acquireRequest struct {
	checkRequest
	Timeout int64 `json:"timeout_ms"`
	TTL     int64 `json:"ttl_ms"`
	Hold    bool  `json:"hold"`
}

type reserveRequest struct {
	acquireRequest
	ID    string `json:"id"`
	Local bool   `json:"local"`
}

type resetRequest struct {
	checkRequest
	ID string `json:"id"`
}

type statusRequest struct{ checkRequest }

type batchRequest struct {
	Checks []checkRequest `json:"checks"`
}

type handleRequest struct {
	ID admission.Handle `json:"id"`
}

type settleRequest struct {
	ID   admission.Handle `json:"id"`
	Used json.RawMessage  `json:"used"`
}

func (b checkRequest) request() (r admission.Request, err error) {
	r = admission.Request{Budget: b.Budget, Labels: b.Labels}
	if b.Key != nil {
		if b.Labels != nil {
			return r, errors.New("key: must be omitted if labels are given")
		}
		r.Labels = map[string]string{admission.KeyLabel: *b.Key}
	}
	if r.Cost, err = parseCost("cost", b.Cost); err != nil || b.Limit == nil {
		return r, err
	}
	err = b.Limit.addTo(&r)
	return r, err
}

func (b waitRequest) request() (admission.Request, error) {
	r, err := b.checkRequest.request()
	if err == nil {
		r.MaxWait, err = parseMillis("timeout_ms", b.Timeout, 1, admission.MaxWait)
	}
	return r, err
}

func (b acquireRequest) request() (admission.Request, error) {
	r, err := b.checkRequest.request()
	if err == nil {
		r.MaxWait, err = parseMillis("timeout_ms", b.Timeout, 0, admission.MaxWait)
	}
	if err == nil {
		r.TTL, err = parseMillis("ttl_ms", b.TTL, 0, admission.MaxDurableTTL)
	}
	r.Hold = b.Hold
	return r, err
}

func (b reserveRequest) request() (admission.Request, error) {
	r, err := b.acquireRequest.request()
	r.ID, r.Local = b.ID, b.Local
	return r, err
}

func (b resetRequest) request() (admission.Request, error) {
	if b.Cost != nil {
		return admission.Request{}, errors.New("cost: must be omitted, since a reset cancels all usage")
	}
	r, err := b.checkRequest.request()
	r.ID = b.ID
	return r, err
}

func (b statusRequest) request() (admission.Request, error) {
	if b.Cost != nil {
		return admission.Request{}, errors.New("cost: must be omitted, since a status has no cost")
	}
	return b.checkRequest.request()
}

func parseMillis(field string, n, least int64, most time.Duration) (time.Duration, error) {
	if n < least || n > most.Milliseconds() {
		return 0, fmt.Errorf("%s: is %d, must be in %d..%d", field, n, least, most.Milliseconds())
	}
	return time.Duration(n) * time.Millisecond, nil
}

// parseCost parses a number of credits or an object of them by metric. It returns nil for none.
func parseCost(field string, raw json.RawMessage) (client.Cost, error) {
	if raw == nil || string(raw) == "null" {
		return nil, nil
	}
	if n, err := strconv.ParseInt(string(raw), 10, 64); err == nil {
		return client.Cost{admission.OnlyMetric: n}, nil
	}
	var amounts map[string]*int64
	err := json.Unmarshal(raw, &amounts)
	cost := make(client.Cost, len(amounts))
	for metric, n := range amounts {
		if n != nil {
			cost[metric] = *n
		}
	}
	if err != nil || len(cost) != len(amounts) {
		return nil, fmt.Errorf("%s: is %.40s, must be an integer or an object of integers by metric",
			field, raw)
	}
	return cost, nil
}

// readBody decodes a request's body, or rejects the request and returns false.
func readBody(w http.ResponseWriter, r *http.Request, body any) bool {
	var err error
	if r.ContentLength > MaxBodyBytes {
		err = &http.MaxBytesError{}
	} else {
		err = decode(http.MaxBytesReader(w, r.Body, MaxBodyBytes), body)
	}
	if err != nil {
		rejectBody(w, err, MaxBodyBytes)
	}
	return err == nil
}

// rejectBody responds to an error from reading a body that may have maxBytes.
func rejectBody(w http.ResponseWriter, err error, maxBytes int) {
	_, tooLarge := errors.AsType[*http.MaxBytesError](err)
	switch {
	case tooLarge:
		w.Header().Set("Connection", "close")
		reject(w, http.StatusRequestEntityTooLarge, "invalid",
			fmt.Sprintf("body: must have at most %d bytes", maxBytes))
	case errors.Is(err, os.ErrDeadlineExceeded):
		reject(w, http.StatusRequestTimeout, "invalid", "body: was not received in time")
	default:
		reject(w, http.StatusBadRequest, "invalid", describe(err))
	}
}

var errTrailingData = errors.New("data follows the object")

// decode reads one JSON value. It reads to the end of r, after which net/http notices a client that
// disconnects while it waits.
func decode(r io.Reader, body any) error {
	var text bytes.Buffer
	decoder := json.NewDecoder(io.TeeReader(r, &text))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(body); err != nil {
		return locateUnknownField(err, &text, body)
	}
	switch _, err := decoder.Token(); {
	case err == nil:
		return errTrailingData
	case !errors.Is(err, io.EOF):
		return err
	}
	return nil
}

var jsonKinds = map[reflect.Kind]string{
	reflect.Bool: "true or false", reflect.Int64: "an integer", reflect.String: "a string",
	reflect.Slice: "an array", reflect.Map: "an object", reflect.Struct: "an object",
}

// limitExamples has a valid value for the text fields of an inline limit.
var limitExamples = map[string]string{"per": `"1m"`, "kind": `"bucket"`, "align": `"day"`,
	"zone": `"Europe/Berlin"`}

// describe returns a decoding error without the names of Go types.
func describe(err error) string {
	if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		field := cmp.Or(wrong.Field, "body")
		want := jsonKinds[wrong.Type.Kind()]
		if _, name, _ := strings.Cut(field, "limit."); limitExamples[name] != "" {
			want += ", such as " + limitExamples[name]
		}
		return fmt.Sprintf("%.100s: is %.40s, must be %s", field, wrong.Value, want)
	}
	if unknown, ok := errors.AsType[*unknownFieldError](err); ok {
		return unknown.Error()
	}
	if errors.Is(err, io.EOF) {
		return "body: is empty, must be a JSON object"
	}
	return fmt.Sprintf("body: %.200s", strings.TrimPrefix(err.Error(), "json: "))
}
