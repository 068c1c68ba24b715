package admin

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"

	"github.com/leased-io/leased/client/internal/machine"
	"github.com/leased-io/leased/transport/leasedv1"
)

// A list of keys failed if the leader's scan took longer than the call timeout.
func TestAccountsOutlastsTheCallTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const scanTime = 10 * time.Second
		m := machine.New("n1", "127.0.0.1:1")
		server := m.Serve(m)
		defer server.Stop()
		slowScan := func(ctx context.Context, method string, req, resp any, conn *grpc.ClientConn,
			invoke grpc.UnaryInvoker, opts ...grpc.CallOption,
		) error {
			if _, scans := req.(*leasedv1.ListAccountsRequest); scans {
				<-time.After(scanTime)
			}
			return invoke(ctx, method, req, resp, conn, opts...)
		}
		c, err := New([]string{"127.0.0.1:1"}, WithDialOptions(grpc.WithContextDialer(server.Dial),
			grpc.WithChainUnaryInterceptor(slowScan)))
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		ctx, cancel := context.WithTimeout(t.Context(), 2*scanTime)
		defer cancel()
		if _, err := c.PutBudget(ctx, hourlyBudget); err != nil {
			t.Fatal(err)
		}
		if _, err := c.Accounts(ctx, hourlyBudget.Name, AccountQuery{Top: true}); err != nil {
			t.Error(err)
		}
	})
}
