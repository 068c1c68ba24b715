// Package ignored reports the fields that a front end accepts and that have no effect.
//
// Settings collects those of configuration files, and Fields counts those of requests. Both are
// bounded, whatever the input names. The Envoy and ThrottleKit front ends call them, and package
// agent logs the warnings and exports the metric.
package ignored

import (
	"fmt"
	"log/slog"
	"sync"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
)

// maxSettings bounds the different warnings of one configuration.
const maxSettings = 200

// Settings collects warnings, and merges those that differ only in their place. The zero value is
// empty.
type Settings struct {
	texts   []string // in order of appearance
	places  map[string]*places
	omitted int
}

type places struct {
	first  string
	others int
}

// Addf adds a warning about a place such as "file:line".
func (s *Settings) Addf(place, format string, args ...any) {
	switch text := fmt.Sprintf(format, args...); {
	case s.places[text] != nil:
		s.places[text].others++
	case len(s.texts) >= maxSettings:
		s.omitted++
	default:
		if s.places == nil {
			s.places = map[string]*places{}
		}
		s.texts, s.places[text] = append(s.texts, text), &places{first: place}
	}
}

// Warnings returns one line for each different warning.
func (s *Settings) Warnings() (lines []string) {
	for _, text := range s.texts {
		at := s.places[text]
		if at.others > 0 {
			text += fmt.Sprintf(" (and in %d more places)", at.others)
		}
		lines = append(lines, at.first+": "+text)
	}
	if s.omitted > 0 {
		lines = append(lines, fmt.Sprintf("%d more warnings are not shown", s.omitted))
	}
	return lines
}

// Fields counts the ignored fields of requests, and logs each one once. It is safe for concurrent
// use. A nil Fields reports nothing.
type Fields struct {
	log    *slog.Logger
	counts *prometheus.CounterVec
	logged sync.Map // by field, which the code names and never a request
}

// NewFields returns a reporter.
func NewFields(log *slog.Logger) *Fields {
	return &Fields{log: log, counts: prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "leased_agent_ignored_fields_total",
		Help: "Fields of requests that were set and had no effect."}, []string{"field"})}
}

// Collector returns the metric.
func (f *Fields) Collector() prometheus.Collector { return f.counts }

// NoteIf reports a field of a message if isSet is true.
func (f *Fields) NoteIf(isSet bool, m proto.Message, field string) {
	if isSet && f != nil {
		f.note(m, field)
	}
}

// NoteUnknown reports the fields that a newer version of the protocol has added to a message. It
// does not visit nested messages.
func (f *Fields) NoteUnknown(m proto.Message) {
	if unknown := m.ProtoReflect().GetUnknown(); len(unknown) > 0 && f != nil {
		number, _, _ := protowire.ConsumeTag(unknown)
		f.note(m, "unknown", "number", int(number))
	}
}

func (f *Fields) note(m proto.Message, field string, attributes ...any) {
	name := string(m.ProtoReflect().Descriptor().FullName()) + "." + field
	f.counts.WithLabelValues(name).Inc()
	if _, logged := f.logged.LoadOrStore(name, nil); !logged {
		f.log.Warn("a field of a request is ignored", append([]any{"field", name}, attributes...)...)
	}
}
