package trace

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
)

// decoder turns lines into events. A trace repeats itself, so the decoder predicts each kind from
// the previous line and each field from the previous field, and verifies a prediction with one
// comparison. It also keeps the last string of each field, which saves most allocations.
type decoder struct {
	last      [len(fields)]string
	kind      uint8                            // the number of the previous line's kind
	nextKind  [numKinds]known                  // by the number of the kind before
	nextField [numKinds][len(fields) + 1]uint8 // by kind and the number of the field before, plus one
}

// fieldPrefixes has the text that precedes each field's value in a canonical line.
var fieldPrefixes = func() (prefixes [len(fields)]string) {
	for i := range fields {
		prefixes[i] = `,"` + fields[i].name + `":`
	}
	return prefixes
}()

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
	s := scanner{rest: line, ok: true}
	s.literal(`{"kind":"`)
	kind := &d.nextKind[d.kind%numKinds]
	if name := s.untilQuote(); string(kind.kind) != string(name) {
		*kind = kinds[string(name)]
	}
	if kind.kind == "" {
		return false
	}
	e.Kind, d.kind = kind.kind, kind.number
	s.literal(`,"at":`)
	e.At = s.int64()
	predicted := &d.nextField[kind.number%numKinds]
	for next := 0; s.ok && len(s.rest) > 1; {
		i := int(predicted[next])
		if i < next || !s.skip(fieldPrefixes[i]) {
			for i = next; i < len(fields) && !s.skip(fieldPrefixes[i]); i++ {
			}
			if i == len(fields) {
				return false
			}
			predicted[next] = uint8(i)
		}
		d.value(&s, i, e)
		next = i + 1
	}
	s.literal(`}`)
	return s.ok && len(s.rest) == 0
}

func (d *decoder) value(s *scanner, i int, e *Event) {
	f := &fields[i]
	switch {
	case f.i64 != nil:
		*f.i64(e) = s.int64()
	case f.u64 != nil:
		*f.u64(e) = s.uint64()
	case f.text != nil:
		s.literal(`"`)
		if text := s.untilQuote(); d.last[i] != string(text) {
			d.last[i] = string(text)
		}
		*f.text(e) = d.last[i]
	case f.flag != nil:
		s.literal(`true`)
		*f.flag(e) = true
	default:
		v := s.int64()
		*f.number(e) = int(v)
		s.ok = s.ok && int64(int(v)) == v
	}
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
	switch name {
	case "kind":
		return &e.Kind
	case "at":
		return &e.At
	}
	for i := range fields {
		f := &fields[i]
		if f.name != name {
			continue
		}
		switch {
		case f.i64 != nil:
			return f.i64(e)
		case f.u64 != nil:
			return f.u64(e)
		case f.text != nil:
			return f.text(e)
		case f.flag != nil:
			return f.flag(e)
		default:
			return f.number(e)
		}
	}
	return nil
}
