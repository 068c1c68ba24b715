package budget

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Bounds of templates.
const (
	// MaxLabels bounds the labels of a template, and of a session.
	MaxLabels = 8
	// MaxLabelNameLen bounds the name of a label, in bytes. Its value has the bounds of a key.
	MaxLabelNameLen = 64
)

// plainTemplate is the template of a keyed budget that has no other.
const plainTemplate = "{key}"

// separators are the characters that text between two labels may begin with. Template.Key escapes
// them in values.
const separators = "/:|,;@#"

const (
	allowedTemplate = "text with 1..8 labels in braces, such as {org}/{team}"
	allowedLabel    = "1..64 of a-z 0-9 _, starting with a letter or digit"
)

// Template builds an account key from labels. It is text with labels in braces, such as
// "{org}/{team}". The zero Template has no labels and builds the empty key.
type Template struct {
	text  string
	parts []templatePart
}

// templatePart is fixed text, or the value of a label if that is set.
type templatePart struct {
	text, label string
}

// ParseTemplate parses a template with 1..MaxLabels distinct labels. Text between two labels must
// begin with one of / : | , ; @ #. The error describes the allowed syntax.
func ParseTemplate(text string) (Template, error) {
	if len(text) > MaxKeyLen {
		return Template{}, fmt.Errorf("1..%d bytes", MaxKeyLen)
	}
	if !validText(text) {
		return Template{}, errors.New(allowedKey)
	}
	t := Template{text: text}
	for rest := text; rest != ""; {
		before, after, open := strings.Cut(rest, "{")
		if strings.Contains(before, "}") {
			return Template{}, errors.New(allowedTemplate)
		}
		if before != "" {
			t.parts = append(t.parts, templatePart{text: before})
		}
		if !open {
			break
		}
		label, tail, closed := strings.Cut(after, "}")
		switch {
		case !closed:
			return Template{}, errors.New(allowedTemplate)
		case !validLabel(label):
			return Template{}, fmt.Errorf("labels of %s, and not %s", allowedLabel, Quote(label))
		case slices.Contains(t.Labels(), label):
			return Template{}, fmt.Errorf("each label once, and %s is there twice", label)
		case !t.apart(before):
			return Template{}, fmt.Errorf("between two labels text that begins with one of %s, as "+
				"before %s", strings.Join(strings.Split(separators, ""), " "), label)
		}
		t.parts = append(t.parts, templatePart{label: label})
		rest = tail
	}
	if n := len(t.Labels()); n < 1 || n > MaxLabels {
		return Template{}, errors.New(allowedTemplate)
	}
	return t, nil
}

// apart reports whether text keeps another label apart from those before it.
func (t Template) apart(text string) bool {
	return len(t.Labels()) == 0 || text != "" && strings.Contains(separators, text[:1])
}

// String returns the text of the template.
func (t Template) String() string { return t.text }

// Labels returns the names of the labels, in their order in the text.
func (t Template) Labels() (names []string) {
	for _, p := range t.parts {
		if p.label != "" {
			names = append(names, p.label)
		}
	}
	return names
}

// Key builds the key from labels, ignoring labels that are not in the template. Different values
// never produce the same key: if there are several labels, separators and percent signs in values
// are percent-encoded. The error is a *FieldError that names a missing label, or the key if it
// would be too long.
func (t Template) Key(labels Labels) (string, error) {
	if t.text == plainTemplate { // the usual one
		if value, ok := labels.Get("key"); ok {
			return value, ValidateKey(true, value)
		}
	}
	several := len(t.Labels()) > 1
	var key strings.Builder
	for _, p := range t.parts {
		if p.label == "" {
			key.WriteString(p.text)
			continue
		}
		value, ok := labels.Get(p.label)
		if !ok {
			return "", t.misses(p.label)
		}
		if !several {
			key.WriteString(value)
			continue
		}
		for i := range len(value) {
			if c := value[i]; c == '%' || strings.IndexByte(separators, c) >= 0 {
				fmt.Fprintf(&key, "%%%02X", c)
			} else {
				key.WriteByte(c)
			}
		}
	}
	if key.Len() > MaxKeyLen {
		return "", &FieldError{Field: "key", Value: strconv.Itoa(key.Len()) + " bytes",
			Allowed: fmt.Sprintf("at most %d, made of %s", MaxKeyLen, Quote(t.text))}
	}
	return key.String(), nil
}

func (t Template) misses(label string) *FieldError {
	return &FieldError{Field: "labels." + label, Value: "nothing",
		Allowed: "a value, since the key is " + Quote(t.text)}
}

// Fits returns nil if labels are exactly those of the template. Otherwise it returns a *FieldError
// that names a missing or an unknown label.
func (t Template) Fits(labels Labels) error {
	names := t.Labels()
	for _, name := range names {
		if _, ok := labels.Get(name); !ok {
			return t.misses(name)
		}
	}
	for _, l := range labels {
		if slices.Contains(names, l.Name) {
			continue
		}
		allowed := "no label, since the budget has no keys"
		if len(names) > 0 {
			allowed = "the labels of the key " + Quote(t.text) + " only: " + strings.Join(names, ", ")
		}
		return &FieldError{Field: "labels." + l.Name, Value: Quote(l.Value), Allowed: allowed}
	}
	return nil
}

// KeyTemplate returns the template of a valid budget, which makes the keys of its accounts.
func (b Budget) KeyTemplate() Template {
	text := b.Template
	if text == "" && b.Keyed {
		text = plainTemplate
	}
	if text == "" {
		return Template{}
	}
	t, err := ParseTemplate(text)
	if err != nil {
		panic("budget: the template of a valid budget is none: " + err.Error())
	}
	return t
}

func validLabel(name string) bool {
	return len(name) <= MaxLabelNameLen && validName(name, metricByte)
}

// validText reports whether text is UTF-8 without control characters.
func validText(text string) bool {
	return utf8.ValidString(text) && !strings.ContainsFunc(text, unicode.IsControl)
}
