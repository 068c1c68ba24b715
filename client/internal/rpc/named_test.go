package rpc

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
)

// The requests of a batch share one refusal, but only some of them may have been sent before.
func TestRetryLeavesTheRefusalUnchanged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		shared := &Refusal{Err: ErrInvalid}
		outcomes := []error{&Undecided{}, shared}
		err := new(Cluster).retry(t.Context(), func(context.Context) (err error) {
			err, outcomes = outcomes[0], outcomes[1:]
			return err
		})
		if got, ok := errors.AsType[*Refusal](err); !ok || !got.Repeated || shared.Repeated {
			t.Errorf("got %#v and the shared %#v, want only the first marked as repeated", err, shared)
		}
	})
}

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
