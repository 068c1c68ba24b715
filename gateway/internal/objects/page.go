package objects

import (
	"bytes"
	"encoding/json"
	"errors"
)

// entryFields are the fields in which providers return the entries of a list.
var entryFields = []string{"data", "files", "cachedContents", "fileSearchStores", "operations",
	"batches", "batchPredictionJobs", "invocationJobSummaries"}

// pageToken names an opaque cursor, in a response and in the query for the next page.
type pageToken struct{ field, parameter string }

var pageTokens = []pageToken{
	{"nextPageToken", "pageToken"}, {"nextPageToken", "page_token"}, // Google
	{"nextToken", "nextToken"}, // Bedrock
	{"next_page", "page"},      // Anthropic
}

// page is one response of a provider to a request for a list.
type page struct {
	fields     map[string]json.RawMessage // nil if the response is a bare array
	entryField string
	entries    []json.RawMessage
	hasMore    bool
	token      string // empty on the last page, and if the cursors are IDs
	tokenName  pageToken
}

var errNotAList = errors.New("the provider's response is not a list in JSON, or is too large")

func parsePage(body []byte) (*page, error) {
	p := &page{}
	if json.Unmarshal(body, &p.fields) != nil && json.Unmarshal(body, &p.entries) != nil {
		return nil, errNotAList
	}
	for _, name := range entryFields {
		if json.Unmarshal(p.fields[name], &p.entries) == nil {
			p.entryField = name
			break
		}
	}
	for _, name := range pageTokens {
		if json.Unmarshal(p.fields[name.field], &p.token) == nil {
			p.tokenName = name
			break
		}
	}
	p.hasMore = string(p.fields["has_more"]) == "true"
	return p, nil
}

// encode returns a response in the provider's format. It omits unknown fields, which may describe
// the entries of other teams.
func (p *page) encode() ([]byte, error) {
	entries := append([]json.RawMessage{}, p.entries...) // never null
	if p.fields == nil {
		return marshal(entries)
	}
	out := map[string]any{"object": p.fields["object"], "has_more": p.hasMore,
		"first_id": nil, "last_id": nil, p.tokenName.field: nil}
	if len(entries) > 0 {
		out["first_id"] = parseEntry(entries[0]).ID
		out["last_id"] = parseEntry(entries[len(entries)-1]).ID
	}
	if out[p.entryField] = entries; p.token != "" {
		out[p.tokenName.field] = p.token
	}
	for name := range out {
		if p.fields[name] == nil {
			delete(out, name)
		}
	}
	return marshal(out)
}

// marshal keeps the URLs in entries as they are.
func marshal(v any) ([]byte, error) {
	var out bytes.Buffer
	encoder := json.NewEncoder(&out)
	encoder.SetEscapeHTML(false)
	err := encoder.Encode(v)
	return out.Bytes(), err
}
