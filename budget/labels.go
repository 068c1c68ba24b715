package budget

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
)

// Label identifies on whose behalf a session admits requests, such as an organization, a team or an
// API key. Templates build account keys from labels.
type Label struct {
	Name  string `cbor:"1,keyasint"` // 1..MaxLabelNameLen bytes of a-z 0-9 _
	Value string `cbor:"2,keyasint"` // 1..MaxKeyLen bytes of UTF-8
}

// Labels are sorted by name. Each name occurs once.
type Labels []Label

// LabelsOf converts a map to sorted Labels.
func LabelsOf(values map[string]string) Labels {
	var labels Labels
	for _, name := range slices.Sorted(maps.Keys(values)) {
		labels = append(labels, Label{Name: name, Value: values[name]})
	}
	return labels
}

// Get returns the value of a label, and whether there is such a label.
func (ls Labels) Get(name string) (string, bool) {
	for _, l := range ls {
		if l.Name == name {
			return l.Value, true
		}
	}
	return "", false
}

// Key returns the value of the label "key" if that is the only label.
func (ls Labels) Key() (string, bool) {
	if len(ls) == 1 && ls[0].Name == "key" {
		return ls[0].Value, true
	}
	return "", false
}

// Validate returns the first problem of the labels, a *FieldError, or nil.
func (ls Labels) Validate() error {
	if len(ls) > MaxLabels {
		return &FieldError{Field: "labels", Value: strconv.Itoa(len(ls)) + " labels",
			Allowed: fmt.Sprintf("0..%d labels", MaxLabels)}
	}
	for i, l := range ls {
		switch {
		case !validLabel(l.Name):
			return &FieldError{Field: "labels", Value: Quote(l.Name), Allowed: allowedLabel}
		case i > 0 && cmp.Compare(ls[i-1].Name, l.Name) >= 0:
			return &FieldError{Field: "labels." + l.Name, Value: "this place",
				Allowed: "labels in order of name, each once"}
		case ValidateKey(true, l.Value) != nil:
			return &FieldError{Field: "labels." + l.Name, Value: Quote(l.Value), Allowed: allowedKey}
		}
	}
	return nil
}
