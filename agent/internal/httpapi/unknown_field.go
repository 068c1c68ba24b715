package httpapi

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/leased-io/leased/internal/yamlfile"
)

// unknownFieldError is a field of a request's body that its object cannot have.
type unknownFieldError struct {
	path, name string // path is that of the object, and empty for the body
	known      []string
}

// Error keeps the words `unknown field "NAME"`, which the SDKs search for.
func (e *unknownFieldError) Error() string {
	advice := yamlfile.OneOf(e.name, e.known)
	if strings.HasPrefix(advice, "one of ") {
		advice = "use " + advice
	}
	return fmt.Sprintf("%s: unknown field %.100q: %s", cmp.Or(strings.TrimPrefix(e.path, "."), "body"),
		e.name, advice)
}

// locateUnknownField adds the path and the valid names to an error about an unknown field, which
// encoding/json omits. It returns other errors unchanged. text is what was decoded into body.
func locateUnknownField(err error, text io.Reader, body any) error {
	quoted, isUnknown := strings.CutPrefix(err.Error(), "json: unknown field ")
	name, _ := strconv.Unquote(quoted)
	var value any
	if !isUnknown || json.NewDecoder(text).Decode(&value) != nil {
		return err
	}
	if found := findUnknownField(reflect.TypeOf(body), value, "", name); found != nil {
		return found
	}
	return err
}

// findUnknownField searches a JSON value that is meant for type t. The type bounds the recursion.
func findUnknownField(t reflect.Type, value any, path, name string) *unknownFieldError {
	items, _ := value.([]any)
	object, _ := value.(map[string]any)
	switch t.Kind() {
	case reflect.Pointer:
		return findUnknownField(t.Elem(), value, path, name)
	case reflect.Slice:
		for i, item := range items {
			at := path + "[" + strconv.Itoa(i) + "]"
			if found := findUnknownField(t.Elem(), item, at, name); found != nil {
				return found
			}
		}
	case reflect.Struct:
		var known []string
		for _, field := range reflect.VisibleFields(t) {
			tag, _, _ := strings.Cut(field.Tag.Get("json"), ",")
			if tag == "" { // an embedded struct, whose fields follow
				continue
			}
			known = append(known, tag)
			if found := findUnknownField(field.Type, object[tag], path+"."+tag, name); found != nil {
				return found
			}
		}
		if _, has := object[name]; has && !slices.Contains(known, strings.ToLower(name)) {
			return &unknownFieldError{path, name, known}
		}
	}
	return nil
}
