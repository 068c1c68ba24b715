package batchfile

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
)

// decoder is a JSON decoder that bounds the number and the size of items, and distinguishes invalid
// content from a failure to read it.
type decoder struct {
	*json.Decoder
	source    io.Reader
	remaining int   // bytes that the current item may still read
	readErr   error // other than io.EOF
	items     int
}

func newDecoder(source io.Reader) *decoder {
	d := &decoder{source: source, remaining: maxItemBytes}
	d.Decoder = json.NewDecoder(d)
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
	err := d.value(v)
	if err == nil && d.items > maxItems {
		return d.classify(fmt.Errorf("it has more than %d items", maxItems))
	}
	return err
}

// value is next for a part of an item.
func (d *decoder) value(v any) error {
	d.remaining = maxItemBytes
	return d.classify(d.Decode(v))
}

// each reads an object or an array, and calls element to consume each of its elements.
func (d *decoder) each(open json.Delim, element func() error) error {
	token, err := d.Token()
	if err == nil && token != open {
		err = fmt.Errorf("expected %q before offset %d", open, d.InputOffset())
	}
	if err != nil {
		return d.classify(err)
	}
	for d.More() {
		if err := element(); err != nil {
			return err
		}
	}
	_, err = d.Token()
	return d.classify(err)
}

// classify wraps a decoding error in ErrInvalid, unless reading has failed.
func (d *decoder) classify(err error) error {
	if err == nil || d.readErr != nil {
		return d.readErr
	}
	if errors.Is(err, ErrInvalid) { // from the decoder of a nested object
		return err
	}
	return fmt.Errorf("%w: %w", ErrInvalid, err)
}
