package main

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/internal/testcluster"
)

// TestTimeoutOfAJob: --timeout once bounded a whole apply, so that one of 10,000 budgets could not
// succeed. It bounds the wait for an answer.
func TestTimeoutOfAJob(t *testing.T) { inCluster(t, testTimeoutOfAJob) }

func testTimeoutOfAJob(t *testing.T, c *testcluster.Cluster) {
	to := target{endpoints: c.Endpoints(), timeout: defaultTimeout}
	began := time.Now()
	ctx := withClientOptions(t.Context())
	err := to.work(ctx, func(ctx context.Context, _ *client.Client, answered func()) error {
		for range 5 {
			sleep(defaultTimeout - time.Second)
			answered()
		}
		if ctx.Err() != nil {
			return errors.New("ended while answers came")
		}
		<-ctx.Done()
		return nil
	})
	want := 5*(defaultTimeout-time.Second) + defaultTimeout
	if took := time.Since(began); err != nil || took != want {
		t.Errorf("got %v after %s, want nil after %s", err, took, want)
	}
}
