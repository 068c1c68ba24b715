package trace

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"reflect"
	"slices"
	"unsafe"
)

// decoder turns lines into events. A trace repeats itself, so the decoder predicts each field from
// the previous one, and verifies the prediction with one comparison. It also keeps the last string
// of each field, which saves most allocations.
type decoder struct {
	padded    []byte // the line
	last      [maxFields]string
	kinds     [256]known                 // by a hash of the name
	nextField [numKinds][maxFields]uint8 // by kind and the number of the field before
}

var (
	lineStart   = newLiteral(`{"kind":`)
	trueLiteral = newLiteral("true")
)

// decode reads one line, without its newline, into e. Canonical lines, as appendEvent writes
// them, are read by hand; any other JSON takes the slow way, with the same strictness: known
// names, each at most once, a known kind, no null.
func (d *decoder) decode(line []byte, e *Event) error {
	if d.canonical(line, e) {
		return nil
	}
	*e = Event{}
	return decodeAny(line, e)
}

// canonical decodes line if it has the fields in the order of the schema and no spaces,
// escapes or numbers out of range. It reports false, with e in an undefined state, otherwise.
func (d *decoder) canonical(line []byte, e *Event) bool {
	*e = Event{}
	d.padded = append(append(d.padded[:0], line...), padding[:]...)
	if !lineStart.starts(d.padded) {
		return false
	}
	name, length := parseString(d.padded[lineStart.length:])
	kind := d.kindOf(name)
	if kind.kind == "" {
		return false
	}
	e.Kind = kind.kind
	rest, predicted := d.padded[lineStart.length+length:], &d.nextField[kind.number%numKinds]
	for previous := 0; rest[0] != '}'; { // field 0 is the kind
		i := int(predicted[previous])
		if i <= previous || !fields[i].prefix.starts(rest) {
			for i = previous + 1; i < len(fields) && !fields[i].prefix.starts(rest); i++ {
			}
			if i == len(fields) {
				return false
			}
			predicted[previous] = uint8(i)
		}
		rest = rest[fields[i].prefix.length:]
		length := d.value(rest, i, e)
		if length == 0 {
			return false
		}
		rest, previous = rest[length:], i
	}
	return len(rest) == len("}")+len(padding)
}

// kindOf returns the kind of a name, or the zero value.
func (d *decoder) kindOf(name []byte) known {
	if len(name) == 0 {
		return known{}
	}
	cached := &d.kinds[name[0]*7+name[len(name)-1]+byte(len(name))*32]
	if string(cached.kind) != string(name) {
		*cached = kinds[string(name)]
	}
	return *cached
}

// value parses the value of field i at the start of text, and returns its length or 0.
func (d *decoder) value(text []byte, i int, e *Event) (length int) {
	target := unsafe.Add(unsafe.Pointer(e), fields[i].offset) //nolint:gosec // reflect is slower
	switch fields[i].kind {
	case reflect.Int64:
		*(*int64)(target), length = parseInt(text)
	case reflect.Uint64:
		*(*uint64)(target), length = parseUint(text)
	case reflect.Int:
		if v, n := parseInt(text); int64(int(v)) == v {
			*(*int)(target), length = int(v), n
		}
	case reflect.String:
		var content []byte
		if content, length = parseString(text); d.last[i] != string(content) {
			d.last[i] = string(content)
		}
		*(*string)(target) = d.last[i]
	case reflect.Bool:
		if trueLiteral.starts(text) {
			*(*bool)(target), length = true, trueLiteral.length
		}
	default:
	}
	return length
}

// decodeAny decodes any JSON object of the schema with encoding/json.
func decodeAny(line []byte, e *Event) error {
	dec := json.NewDecoder(bytes.NewReader(line))
	if open, err := dec.Token(); err != nil || open != json.Delim('{') {
		return errors.New("not a JSON object")
	}
	seen := make(map[string]bool, len(fields))
	for dec.More() {
		token, err := dec.Token()
		if err != nil {
			return fmt.Errorf("not JSON: %w", err)
		}
		name, _ := token.(string)
		if seen[name] {
			return fmt.Errorf("field %q twice", name)
		}
		seen[name] = true
		target := fieldOf(name, e)
		if target == nil {
			return fmt.Errorf("unknown field %q", name)
		}
		var raw json.RawMessage
		if err := dec.Decode(&raw); err != nil {
			return fmt.Errorf("not JSON: %w", err)
		}
		if string(raw) == "null" {
			return fmt.Errorf("field %q is null: leave it out", name)
		}
		if err := json.Unmarshal(raw, target); err != nil {
			return fmt.Errorf("field %q is %.60s, want %s", name, raw, wanted(target))
		}
	}
	if _, err := dec.Token(); err != nil {
		return fmt.Errorf("not JSON: %w", err)
	}
	if _, err := dec.Token(); !errors.Is(err, io.EOF) {
		return errors.New("more than one JSON value in the line")
	}
	kind, known := kinds[string(e.Kind)]
	if !known {
		return fmt.Errorf("unknown kind %q", e.Kind)
	}
	e.Kind = kind.kind
	return nil
}

// wanted says what a field may be.
func wanted(target any) string {
	switch target.(type) {
	case *string, *Kind:
		return "text"
	case *bool:
		return "true or false"
	default:
		return "a whole number without a point, of 64 bits"
	}
}

// fieldOf returns a pointer to the field of e that is called name, or nil.
func fieldOf(name string, e *Event) any {
	i := slices.IndexFunc(fields, func(f field) bool { return f.name == name })
	if i < 0 {
		return nil
	}
	return reflect.ValueOf(e).Elem().Field(i).Addr().Interface()
}
