package batchfile

import (
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"fmt"
	"io"
)

// decoder is a JSON decoder that bounds the number and the size of items, and distinguishes invalid
// content from a failure to read it. It matches names by their case, and rejects duplicates.
type decoder struct {
	*jsontext.Decoder
	source    io.Reader
	remaining int   // bytes that the current item may still read
	readErr   error // other than io.EOF
	items     int
}

func newDecoder(source io.Reader, options ...json.Options) *decoder {
	d := &decoder{source: source, remaining: maxItemBytes}
	d.Decoder = jsontext.NewDecoder(d, append(options, jsontext.AllowInvalidUTF8(true))...)
	return d
}

// Read supplies the embedded decoder.
func (d *decoder) Read(p []byte) (int, error) {
	if d.remaining == 0 {
		return 0, fmt.Errorf("an item exceeds %d MiB", maxItemBytes>>20)
	}
	n, err := d.source.Read(p[:min(len(p), d.remaining)])
	if d.remaining -= n; err != nil && !errors.Is(err, io.EOF) {
		d.readErr = err
	}
	return n, err
}

// next decodes an item into v. At the end of the content, the error matches io.EOF.
func (d *decoder) next(v any) error {
	d.items++
	d.remaining = maxItemBytes
	err := json.UnmarshalDecode(d.Decoder, v)
	if err == nil && d.items > maxItems {
		err = fmt.Errorf("it has more than %d items", maxItems)
	}
	return d.classify(err)
}

func (d *decoder) skipToken() error {
	_, err := d.ReadToken()
	return d.classify(err)
}

// classify wraps a decoding error in ErrInvalid, unless reading has failed.
func (d *decoder) classify(err error) error {
	if err == nil || d.readErr != nil {
		return d.readErr
	}
	return fmt.Errorf("%w: %w", ErrInvalid, err)
}
