package httpapi

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admission"
	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/client/llm/metering"
)

const (
	// maxEstimateBytes bounds the body of /v1/estimate, which is parsed as a stream and not kept. It
	// has room for the clients' largest request, even if every character is escaped.
	maxEstimateBytes = 1 << 30
	// The product of these bounds fits into an int64.
	maxOutputWeight, maxTokens = 1000, 1 << 40
)

// llmAPIs maps the values of the parameter "api" to a provider and its route.
var llmAPIs = map[string]struct{ provider, path string }{
	"chat":        {"openai", "chat/completions"},
	"responses":   {"openai", "responses"},
	"completions": {"openai", "completions"},
	"embeddings":  {"openai", "embeddings"},
	"messages":    {"anthropic", "messages"},
}

// estimateQuery has the query parameters of /v1/estimate.
type estimateQuery struct {
	account checkRequest
	api     string
	call    metering.DirectCall
}

type estimateResponse struct {
	Allowed bool        `json:"allowed"`
	Input   int64       `json:"input_tokens"`
	Output  int64       `json:"output_tokens"`
	Cost    client.Cost `json:"cost"`
}

// estimate responds with the cost to reserve for an LLM request. No error quotes the body.
func (h *handler) estimate(w http.ResponseWriter, r *http.Request) {
	var request admission.Request
	q, err := parseEstimateQuery(r.URL.RawQuery)
	if err == nil {
		request, err = q.account.request()
	}
	if err != nil {
		reject(w, http.StatusBadRequest, "invalid", err.Error())
		return
	}
	route := q.call.Provider.Call(
		&http.Request{Method: http.MethodPost, URL: &url.URL{Path: llmAPIs[q.api].path}})
	parsed, err := route.ReadRequest(http.MaxBytesReader(w, r.Body, maxEstimateBytes))
	if err == nil && parsed.Model == "" && parsed.TextBytes == 0 {
		err = errors.New("has neither a model nor a prompt, must be the JSON of an LLM request")
	}
	if err != nil {
		rejectBody(w, err, maxEstimateBytes)
		return
	}
	request.Caller, q.call.Request = callerOf(r), parsed
	capacity, d := h.service.Capacity(r.Context(), request)
	if d.Outcome != admission.Allowed {
		writeDecision(w, &d)
		return
	}
	usage, cost := q.call.Estimate(&capacity)
	writeJSON(w, estimateResponse{true, usage.InputTokens(), usage.Output, cost})
}

func parseEstimateQuery(raw string) (*estimateQuery, error) {
	values, err := url.ParseQuery(raw)
	if err != nil {
		return nil, fmt.Errorf("query: %w", err)
	}
	q := &estimateQuery{call: metering.DirectCall{OutputWeight: 1}}
	for name, all := range values {
		if len(all) > 1 {
			return nil, fmt.Errorf("%.40s: has %d values, must have one", name, len(all))
		}
		if err := q.set(name, all[0]); err != nil {
			return nil, fmt.Errorf("%.40s: is %.40q, %w", name, all[0], err)
		}
	}
	api, known := llmAPIs[q.api]
	if !known {
		return nil, fmt.Errorf(
			"api: is %.40q, must be chat, responses, completions, embeddings or messages", q.api)
	}
	q.call.Provider, err = dialect.Named(api.provider)
	return q, err
}

// set stores one parameter. Its error says what the value must be.
func (q *estimateQuery) set(name, value string) (err error) {
	switch name {
	case "api":
		q.api = value
	case "budget":
		q.account.Budget = value
	case "key":
		q.account.Key = &value
	case dialect.InputTokens:
		q.call.Input, err = parseTokens(value)
	case dialect.OutputTokens:
		q.call.Output, err = parseTokens(value)
	case "output_weight":
		q.call.OutputWeight, err = parseOutputWeight(value)
	default:
		label, isLabel := strings.CutPrefix(name, "label.")
		if !isLabel {
			return errors.New("must be omitted, since there is no such parameter")
		}
		if q.account.Labels == nil {
			q.account.Labels = map[string]string{}
		}
		q.account.Labels[label] = value
	}
	return err
}

func parseTokens(value string) (*int64, error) {
	if n, err := strconv.ParseInt(value, 10, 64); err == nil && 0 <= n && n <= maxTokens {
		return &n, nil
	}
	return nil, fmt.Errorf("must be an integer in 0..%d", int64(maxTokens))
}

func parseOutputWeight(value string) (float64, error) {
	if n, err := strconv.ParseFloat(value, 64); err == nil && 0 <= n && n <= maxOutputWeight {
		return n, nil
	}
	return 0, fmt.Errorf("must be a number in 0..%d", maxOutputWeight)
}
