package objects

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/client/clienttest"
)

func TestIndexBacksOffAndLogsTheCause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fleet := clienttest.NewCoordinator()
		cluster, changes := fleet.Client().Admin(), []access.ObjectOwner{{Object: 1, Owner: 2}}
		fleet.Close() // every call now fails at once
		cause := cluster.SetObjectOwners(t.Context(), changes)
		if cause == nil {
			t.Fatal("got no error from a closed client")
		}
		var log strings.Builder
		x := NewIndex(cluster, slog.New(slog.NewTextHandler(&log, nil)))
		x.enqueue(changes...)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		x.Run(ctx)
		if n := strings.Count(log.String(), cause.Error()); n < 12 || n > 20 {
			t.Errorf("got %d warnings with %q in a minute, want 12 to 20", n, cause)
		}
	})
}
