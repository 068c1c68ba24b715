package httpapi

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"strconv"
	"strings"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admission"
	"github.com/leased-io/leased/internal/budgetfile"
)

type declareRequest struct {
	Budget json.RawMessage `json:"budget"`
	Update bool            `json:"update"`
}

type declareResponse struct {
	Allowed bool `json:"allowed"`
	Created bool `json:"created"`
	Matches bool `json:"matches"`

	Reason  string  `json:"reason,omitempty"`
	Version string  `json:"version,omitempty"`
	Schema  *schema `json:"schema,omitempty"`
}

type claimRequest struct {
	Versions map[string]string `json:"versions"`
}

type claimResponse struct {
	Allowed bool     `json:"allowed"`
	Renew   []string `json:"renew,omitempty"`
}

// declareHeader says why a caller declares. It is no field of the body, which older agents reject.
const declareHeader = "X-Leased-Declare"

var declareModes = map[string]admission.DeclareMode{"": admission.DeclareUnmarked,
	"start": admission.DeclareStart, "renew": admission.DeclareRenew,
	"compare": admission.DeclareCompare}

func (h *handler) declare(w http.ResponseWriter, r *http.Request) {
	var body declareRequest
	if !readBody(w, r, &body) {
		return
	}
	b, err := parseBudget(body.Budget)
	var options admission.DeclareOptions
	if err == nil {
		options, err = declareOptions(r.Header.Get(declareHeader), body)
	}
	if err != nil {
		reject(w, http.StatusBadRequest, "invalid", err.Error())
		return
	}
	result, d := h.service.DeclareFor(r.Context(), callerOf(r), b, options)
	if d.Outcome != admission.Allowed {
		writeDecision(w, &d)
		return
	}
	writeJSON(w, declareResponse{Allowed: true, Created: result.Created, Matches: result.Matches,
		Reason: result.Reason, Version: result.Version, Schema: (*schema)(result.Schema)})
}

func (h *handler) claim(w http.ResponseWriter, r *http.Request) {
	var body claimRequest
	if !readBody(w, r, &body) {
		return
	}
	renew, d := h.service.ClaimFor(r.Context(), callerOf(r), body.Versions)
	if d.Outcome != admission.Allowed {
		writeDecision(w, &d)
		return
	}
	writeJSON(w, claimResponse{Allowed: true, Renew: renew})
}

// declareOptions parses the value of declareHeader. The body has a valid budget.
func declareOptions(header string, body declareRequest) (admission.DeclareOptions, error) {
	if mode, known := declareModes[header]; known {
		return admission.DeclareOptions{Mode: mode, Overwrite: body.Update}, nil
	}
	invalid := fmt.Errorf("%s: is %.40q, must be start, renew, compare or, with update, "+
		"limits= and indexes into budget.limits, such as limits=0,2", declareHeader, header)
	var all, selected struct {
		Name   string            `json:"name"`
		Limits []json.RawMessage `json:"limits"`
	}
	indexes, found := strings.CutPrefix(header, "limits=")
	if !found || !body.Update || json.Unmarshal(body.Budget, &all) != nil {
		return admission.DeclareOptions{}, invalid
	}
	selected.Name = all.Name
	for text := range strings.SplitSeq(indexes, ",") {
		i, err := strconv.Atoi(text)
		if err != nil || i < 0 || i >= len(all.Limits) || len(selected.Limits) == len(all.Limits) {
			return admission.DeclareOptions{}, invalid
		}
		selected.Limits = append(selected.Limits, all.Limits[i])
	}
	raw, err := json.Marshal(selected)
	if err != nil {
		return admission.DeclareOptions{}, err
	}
	b, err := parseBudget(raw)
	return admission.DeclareOptions{Mode: admission.DeclareStart, Overwrite: true,
		Limits: b.Limits}, err
}

// filePosition matches the start of each problem that parseBudget finds in its budget file.
var filePosition = regexp.MustCompile(`(?m)^\d+:\d+: (?:(budget)s\[0\])?`)

// parseBudget parses a JSON object as the only budget of a budget file, since YAML includes JSON.
func parseBudget(raw json.RawMessage) (budget.Budget, error) {
	var fields map[string]any
	decoder := json.NewDecoder(bytes.NewReader(raw))
	decoder.UseNumber()
	if decoder.Decode(&fields) != nil || fields == nil {
		return budget.Budget{}, errors.New("budget: must be an object with the fields of a budget")
	}
	for _, name := range []string{"keys", "keys_file"} {
		if _, found := fields[name]; found {
			return budget.Budget{}, fmt.Errorf("budget.%s: is allowed only in a budget file", name)
		}
	}
	// Encoding the object again removes the escapes that YAML lacks, such as surrogate pairs.
	file, err := json.Marshal(map[string]any{"budgets": []any{fields}})
	if err != nil {
		return budget.Budget{}, err
	}
	budgets, err := budgetfile.Parse(file)
	if err != nil {
		problems := filePosition.ReplaceAllString(err.Error(), "$1")
		return budget.Budget{}, fmt.Errorf("%.1000s", problems)
	}
	return budgets[0], nil
}
