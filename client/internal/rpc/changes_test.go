package rpc

import (
	"context"
	"testing"
)

func TestChangedSince(t *testing.T) {
	var tracker *ChangeTracker
	isAPI := func(name string) bool { return name == "api" }
	tracker = NewChangeTracker(func(_ context.Context, c Change) {
		if isAPI(c.Budget) && !tracker.ChangedSince(0, isAPI) {
			t.Error("a change is passed on before it is recorded")
		}
	})
	tracker.Report(t.Context(), Change{Budget: "api"})
	version := tracker.Version()
	for n := range maxRemembered + 2 {
		if got := tracker.ChangedSince(version, isAPI); got != (n > maxRemembered) {
			t.Fatalf("got %t after %d changes of another budget", got, n)
		}
		tracker.Report(t.Context(), Change{Budget: "other"})
	}
}
