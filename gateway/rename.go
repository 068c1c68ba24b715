package gateway

import (
	"bytes"
	"encoding/json"
	"net/url"
	"slices"
	"strings"

	"github.com/leased-io/leased/client/llm/dialect"
)

// renameInURL replaces a model name in the path and the query of a URL.
func renameInURL(u *url.URL, from, to string) {
	if query := u.Query(); query.Get("model") == from || query.Get("deployment") == from {
		for _, name := range []string{"model", "deployment"} {
			if query.Get(name) == from {
				query.Set(name, to)
			}
		}
		u.RawQuery = query.Encode()
	}
	segments := strings.Split(u.EscapedPath(), "/")
	for i := 1; i < len(segments); i++ {
		segment, _ := url.PathUnescape(segments[i]) // EscapedPath is valid
		method, found := strings.CutPrefix(segment, from)
		if found && (method == "" || method[0] == ':') &&
			slices.Contains([]string{"models", "model", "deployments", "engines"}, segments[i-1]) {
			segments[i] = url.PathEscape(to) + method
			u.RawPath = strings.Join(segments, "/")
			u.Path, _ = url.PathUnescape(u.RawPath)
			return
		}
	}
}

// renameInBody returns the edit that replaces the model name of a JSON or multipart body. It is the
// zero Edit if the body does not name that model.
func renameInBody(body []byte, from, to string) dialect.Edit {
	decoder := json.NewDecoder(bytes.NewReader(body))
	if start, _ := decoder.Token(); start != json.Delim('{') {
		return renameInForm(body, from, to)
	}
	var value json.RawMessage
	for decoder.More() {
		name, err := decoder.Token()
		if err != nil || decoder.Decode(&value) != nil {
			break
		}
		var model string
		if name == "model" && json.Unmarshal(value, &model) == nil && model == from {
			quoted, _ := json.Marshal(to) // a string always encodes
			size := int64(len(value))
			return dialect.Edit{At: decoder.InputOffset() - size, Drop: size, Insert: string(quoted)}
		}
	}
	return dialect.Edit{}
}

func renameInForm(body []byte, from, to string) dialect.Edit {
	_, part, _ := bytes.Cut(body, []byte(`; name="model"`+"\r"))
	_, value, _ := bytes.Cut(part, []byte("\n\r\n"))
	if !bytes.HasPrefix(value, []byte(from+"\r\n")) {
		return dialect.Edit{}
	}
	return dialect.Edit{At: int64(len(body) - len(value)), Drop: int64(len(from)), Insert: to}
}
