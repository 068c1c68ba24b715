package trace

import (
	"io"
	"strings"
	"testing"
)

func TestSkipRepeat(t *testing.T) {
	const header = `{"kind":"header","at":1,"version":1,"run":"r","recorder":"n","role":"node",` +
		`"clock":"c"}` + "\n"
	open := func(line string) *Reader {
		r, err := newReader("n.jsonl", io.NopCloser(strings.NewReader(header+line)))
		if err != nil {
			t.Fatal(err)
		}
		return r
	}
	first := open(`{"kind":"grant","at":17,"amount":5}` + "\n")
	if _, err := first.Next(); err != nil {
		t.Fatal(err)
	}
	for line, want := range map[string]bool{
		`{"kind":"grant","at":17,"amount":5}` + "\n":    true,
		`{"kind":"grant","at":12345,"amount":5}` + "\n": true,
		`{"kind":"grant","at":17,"amount":50}` + "\n":   false,
		`{"kind":"charge","at":17,"amount":5}` + "\n":   false,
		`{"kind":"grant","at":17,"amount":5} x` + "\n":  false,
		`{"kind":"grant","at":17,"amount":5}`:           false,
	} {
		r := open(line)
		if got := r.SkipRepeat(first.Text()); got != want || (r.Line() == 2) != want {
			t.Errorf("%q: got %t and line %d, want %t", line, got, r.Line(), want)
		}
	}
}
