package rpc

import "testing"

// Concurrent callers share one refusal, so Named must not modify it.
func TestNamedLeavesTheRefusalUnchanged(t *testing.T) {
	const text = `open "llm": no such label`
	refusal := &Refusal{Err: ErrInvalid, Message: text}
	got := Named("budget", "llm", refusal).Error()
	if want := `leased: budget "llm": invalid argument: no such label`; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	if refusal.Message != text {
		t.Errorf("the refusal now says %q", refusal.Message)
	}
}

// TestPrefixIsNotCutFromWords: "must be released: use" once became "must be reuse".
func TestPrefixIsNotCutFromWords(t *testing.T) {
	got := Errorf("open: %w: slots must be released: use Release", ErrInvalid).Error()
	if want := "leased: open: invalid argument: slots must be released: use Release"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
