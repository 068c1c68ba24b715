package client

import (
	"context"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/client/internal/fake"
	"github.com/leased-io/leased/transport/leasedv1"
)

func TestLimitersRefuseAnOlderCluster(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
		f.PutKeyed("llm", perHour(100))
		f.Intercept(func(_ context.Context, req any, decide func() (any, error)) (any, error) {
			resp, err := decide()
			if _, opens := req.(*leasedv1.OpenSessionRequest); !opens || err != nil {
				return resp, err
			}
			opened := &leasedv1.OpenSessionResponse{}
			encoded, err := proto.Marshal(resp.(proto.Message))
			if err == nil {
				err = proto.Unmarshal(encoded, opened)
			}
			opened.Direct = false
			return opened, err
		})
		_, err := c.Keyed(within(t, time.Second), "llm")
		wantErr(t, err, admin.ErrUnsupported)
		_, err = c.Limiter(within(t, time.Second), "llm", WithKey("ann"))
		wantErr(t, err, admin.ErrUnsupported)
	})
}
