package admin

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestForEachBoundsConcurrency(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var calls [10]atomic.Int32
		start := time.Now()
		err := forEach(t.Context(), len(calls), 4, func(_ context.Context, i int) error {
			calls[i].Add(1)
			time.Sleep(time.Second) //nolint:forbidigo // in a bubble
			return nil
		})
		if took := time.Since(start); err != nil || took != 3*time.Second {
			t.Errorf("got %v after %s, want no error after three rounds", err, took)
		}
		for i := range calls {
			if n := calls[i].Load(); n != 1 {
				t.Errorf("index %d had %d calls, want 1", i, n)
			}
		}
	})
}

func TestForEachStopsAtTheFirstError(t *testing.T) {
	failure := errors.New("failure")
	var calls atomic.Int32
	err := forEach(t.Context(), 100, 4, func(ctx context.Context, i int) error {
		if calls.Add(1); i == 3 {
			return failure
		}
		<-ctx.Done()
		return ctx.Err()
	})
	if !errors.Is(err, failure) || calls.Load() != 4 {
		t.Errorf("got %v after %d calls, want the failure after 4", err, calls.Load())
	}
}
