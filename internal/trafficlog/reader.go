// Package trafficlog reads access logs as one stream of records in time order.
//
// Open detects each file's format, fields and date order from a sample of its first lines. The
// caller then selects fields and calls Next. Lines pass through an input (decompression and
// decoding), a scanner, the format's parser, a source (time and values) and the sorter, which all
// files share. Memory does not grow with the length of a file, and no stage allocates for a line.
// formats.go describes the text formats, prefixes and envelopes as data.
//
// A line that cannot be read is counted in the Summary. A file that can be read in two ways is an
// error. docs/reference/log-formats.md describes the formats.
package trafficlog

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"sync/atomic"
	"time"
)

// Reader reads records from several files. Only Progress may be called concurrently.
type Reader struct {
	options Options
	inputs  []*input
	sources []*source // the files that have records, oldest first
	fields  []Field
	read    atomic.Int64
	total   int64

	sorter  sorter
	late    int64 // records that came too late to be sorted
	record  Record
	summary Summary
	err     error // ended the reading
}

// File describes a file that has records.
type File struct {
	Name   string   `json:"name"`
	Format string   `json:"format"`
	Fields []string `json:"fields"` // as found in the first lines
}

// Field is a field that the caller wants in each record.
type Field struct {
	// Name is the field's name in the file, or a standard name such as "ip".
	Name string
	// Number converts the value to digits with an optional decimal point. A line with a negative
	// number or other text in this field is unreadable.
	Number bool
	// Optional allows files without the field.
	Optional bool
}

// Record is one request.
type Record struct {
	Time time.Time // in UTC
	// Resolution is a minute or a second if no time of the file so far is more precise, or else 0.
	Resolution time.Duration
	File       string
	Line       int64
	// Values has the selected fields in UTF-8. An absent value is empty.
	Values [][]byte
	// UsageOnly marks the late usage of an earlier request to the gateway. It has a cost, but is
	// not another request.
	UsageOnly bool
}

// Open opens the files and detects their formats. The path "-" reads stdin. Files without requests
// are ignored, unless there are no others.
func Open(paths []string, stdin io.Reader, o Options) (*Reader, error) {
	if err := o.validate(); err != nil {
		return nil, err
	}
	if len(paths) == 0 || len(paths) > maxFiles {
		return nil, fmt.Errorf("got %d log files, want 1 to %d", len(paths), maxFiles)
	}
	r := &Reader{options: o, sorter: newSorter(cmp.Or(o.SortBuffer, DefaultSortBuffer)),
		summary: Summary{Resolution: time.Minute}}
	var err error
	for _, path := range paths {
		if err = r.open(path, stdin); errors.Is(err, errEmpty) {
			r.summary.note(err.Error())
		} else if err != nil {
			return nil, errors.Join(err, r.Close())
		}
	}
	if len(r.sources) == 0 {
		return nil, errors.Join(err, r.Close())
	}
	// This order breaks ties between equal times, so the order of paths does not matter.
	slices.SortFunc(r.sources, func(a, b *source) int {
		return cmp.Or(cmp.Compare(a.position, b.position), cmp.Compare(a.Name, b.Name))
	})
	for _, in := range r.inputs {
		if in.info == nil || !in.info.Mode().IsRegular() {
			r.total = 0
			break
		}
		r.total += in.info.Size()
	}
	return r, nil
}

func (r *Reader) open(path string, stdin io.Reader) error {
	in, err := openInput(path, stdin)
	if err != nil {
		return err
	}
	repeated := slices.ContainsFunc(r.inputs, func(other *input) bool {
		return other.name == in.name || os.SameFile(other.info, in.info)
	})
	r.inputs = append(r.inputs, in)
	if repeated {
		return fmt.Errorf("%s is listed twice, which would double its requests", in.name)
	}
	if err := in.start(&r.read); err != nil {
		return fmt.Errorf("%s: %w", in.name, err)
	}
	s, err := newSource(in, r.options)
	if err == nil {
		r.warnOfCopy(in)
		r.sources = append(r.sources, s)
	}
	return err
}

// warnOfCopy warns if a file starts like an earlier one. That is not an error, because two hosts
// can log the same requests, such as health checks.
func (r *Reader) warnOfCopy(in *input) {
	for _, s := range r.sources {
		if bytes.HasPrefix(s.in.sample, in.sample) || bytes.HasPrefix(in.sample, s.in.sample) {
			r.summary.note(fmt.Sprintf("Warning: %s and %s start with the same lines. If one is a "+
				"copy, its requests were counted twice.", s.Name, in.name))
			return
		}
	}
}

// Close closes the files.
func (r *Reader) Close() error {
	var errs []error
	for _, in := range r.inputs {
		errs = append(errs, in.close())
	}
	return errors.Join(errs...)
}

// Files returns the files that have records, oldest first.
func (r *Reader) Files() []File {
	files := make([]File, len(r.sources))
	for i, s := range r.sources {
		files[i] = s.File
	}
	return files
}

// Has reports whether the first lines of any file have the field.
func (r *Reader) Has(field string) bool {
	return slices.ContainsFunc(r.sources, func(s *source) bool { return s.has(field) })
}

// DefaultKey returns a field of all files that identifies the caller, or "".
func (r *Reader) DefaultKey() string {
	for _, field := range []string{"key", "ip", "user"} {
		if !slices.ContainsFunc(r.sources, func(s *source) bool { return !s.has(field) }) {
			return field
		}
	}
	return ""
}

// Select sets the fields of Record.Values. Call it once, before Next. A JSON field may be absent
// from the first lines of a long file, so it is Next that reports an unknown one there.
func (r *Reader) Select(fields ...Field) error {
	r.fields, r.record.Values = slices.Clone(fields), make([][]byte, len(fields))
	for _, s := range r.sources {
		for _, f := range fields {
			mayAppear := s.isJSON() && (!s.in.complete || r.Has(f.Name))
			if !f.Optional && !mayAppear && !s.has(f.Name) {
				return s.unknownField(f.Name)
			}
			if err := s.addColumn(f); err != nil {
				return err
			}
		}
		s.learnDecimalMark()
	}
	return nil
}

// Next returns the next record, which is valid until the next call, or io.EOF after the last one.
func (r *Reader) Next() (*Record, error) {
	for r.err == nil && len(r.sorter.ready) == 0 {
		r.err = r.fill()
	}
	if r.err != nil {
		return nil, r.err
	}
	e, rec := r.sorter.pop(), &r.record
	rec.Time, rec.File = time.Unix(0, e.time).UTC(), r.sources[e.source].Name
	rec.Line, rec.UsageOnly, rec.Resolution = e.line, e.usageOnly, r.sources[e.source].resolution()
	unpackValues(rec.Values, r.sorter.valuesOf(e))
	r.summary.Records++
	if e.time%int64(time.Second) != 0 {
		r.summary.Resolution = 0
	} else if e.time%int64(time.Minute) != 0 {
		r.summary.Resolution = min(r.summary.Resolution, time.Second)
	}
	return rec, nil
}

// Reject counts the last record as unreadable. cause is a constant phrase, and detail shows the
// value at fault. With Options.Strict, the next call of Next fails.
func (r *Reader) Reject(cause, detail string) {
	r.summary.Records--
	err := r.report(&lineError{cause: cause}, r.record.File, r.record.Line, []byte(detail))
	r.err = cmp.Or(r.err, err)
}

// report counts an unreadable line, or returns the error with which it ends the reading.
func (r *Reader) report(e *lineError, file string, line int64, text []byte) error {
	if e.fatal || r.options.Strict {
		return e.at(file, line, text)
	}
	r.summary.count(e.cause, file, line, text)
	return nil
}

// Progress returns the bytes read and the size of all files, before decompression. total is 0 if a
// file is a pipe.
func (r *Reader) Progress() (read, total int64) { return r.read.Load(), r.total }

// Summary returns the counts so far, with the most frequent problem first.
func (r *Reader) Summary() Summary {
	s := r.summary
	s.Problems, s.Notes = slices.Clone(s.Problems), slices.Clone(s.Notes)
	slices.SortStableFunc(s.Problems, func(a, b Problem) int { return cmp.Compare(b.Count, a.Count) })
	for _, source := range r.sources {
		if source.times.sawLocal && source.times.zone == nil {
			s.note("times without a zone are read as UTC")
		}
		if source.times.sawRepeated {
			s.note("Times in the hour that repeats when daylight saving time ends were placed by the " +
				"order of the lines.")
		}
		if source.times.sawRelative {
			s.note(fmt.Sprintf("%s has relative times, which are counted from 1970-01-01",
				printable(source.timeField)))
		}
	}
	return s
}
