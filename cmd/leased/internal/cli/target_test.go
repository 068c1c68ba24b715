package cli_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/cmd/leased/internal/clitest"
	"github.com/leased-io/leased/test/testcluster"
)

// TestCallBatchTimeout checks that --timeout bounds the wait for each response and not the whole
// batch, which may apply 10,000 budgets.
func TestCallBatchTimeout(t *testing.T) { clitest.InCluster(t, testCallBatchTimeout) }

func testCallBatchTimeout(t *testing.T, c *testcluster.Cluster) {
	target := cli.Target{Endpoints: c.Endpoints(), Timeout: cli.DefaultTimeout}
	began := time.Now()
	ctx := clitest.WithClientOptions(t.Context())
	err := target.CallBatch(ctx, func(ctx context.Context, _ *client.Client, reset func()) error {
		for range 5 {
			clitest.Sleep(cli.DefaultTimeout - time.Second)
			reset()
		}
		if ctx.Err() != nil {
			return errors.New("cancelled although responses arrived")
		}
		<-ctx.Done()
		return nil
	})
	want := 5*(cli.DefaultTimeout-time.Second) + cli.DefaultTimeout
	if took := time.Since(began); err != nil || took != want {
		t.Errorf("got %v after %s, want nil after %s", err, took, want)
	}
}
