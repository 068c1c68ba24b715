package transport

import (
	"net"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/transport/leasedv1"
	"github.com/leased-io/leased/transport/wire"
)

// TestTokenOnlyNeedsAKnownToken: a client without a certificate gets nothing from any method unless
// access control is in force and knows its token.
func TestTokenOnlyNeedsAKnownToken(t *testing.T) {
	for name, node := range map[string]*fakeNode{"open": newFakeNode(), "closed": shared(t)} {
		s, err := New(Config{Coordinator: node, Cluster: node})
		if err != nil {
			t.Fatal(err)
		}
		c, _ := serveOn(t, s)
		bare := metadata.AppendToOutgoingContext(t.Context(), tokenOnlyHeader, "1")
		guess := access.Caller{TokenOnly: true, HasToken: true, Token: access.HashToken("guess")}
		for method := range needs {
			stream, err := c.NewStream(bare, &grpc.StreamDesc{ServerStreams: true}, method)
			if err == nil {
				err = stream.RecvMsg(&emptypb.Empty{})
			}
			if status.Code(err) != codes.Unauthenticated {
				t.Errorf("%s: %s without a token: got %v", name, method, err)
			}
			err = s.mayAsk(withProven(t.Context(), guess), method, nil)
			if status.Code(err) != codes.Unauthenticated {
				t.Errorf("%s: %s with an unknown token: got %v", name, method, err)
			}
		}
		watch, err := healthv1.NewHealthClient(c).Watch(as(bare, "guess"), &healthv1.HealthCheckRequest{})
		if err == nil {
			_, err = watch.Recv()
		}
		if status.Code(err) != codes.Unauthenticated {
			t.Errorf("%s: health stream with an unknown token: got %v", name, err)
		}
	}
}

// TestTokenOnlyIsForwarded: the leader decides, even if the follower's access rules are stale.
func TestTokenOnlyIsForwarded(t *testing.T) {
	for name, tc := range map[string]struct {
		leader, follower *fakeNode
		want             codes.Code
	}{
		"both have rules":        {shared(t), shared(t), codes.OK},
		"the rules were removed": {newFakeNode(), shared(t), codes.Unauthenticated},
		"the follower is behind": {shared(t), newFakeNode(), codes.Unavailable},
	} {
		_, dial := serve(t, Config{Coordinator: tc.leader, Cluster: tc.leader})
		tc.follower.leader = Leader{ID: "a", API: "a:1"}
		tc.follower.clusterID = tc.leader.clusterID
		c, _ := serve(t, Config{Coordinator: tc.follower, Cluster: tc.follower, Dial: dial})
		ctx := metadata.AppendToOutgoingContext(as(t.Context(), "ops"), tokenOnlyHeader, "1")
		_, err := c.budgets.ListBudgets(ctx, &leasedv1.ListBudgetsRequest{})
		if status.Code(err) != tc.want ||
			err != nil && !strings.Contains(err.Error(), "access control") {
			t.Errorf("%s: got %v, want %s", name, err, tc.want)
		}
	}
}

// TestTokenOnlyCannotImpersonate: only in plain text is a caller without a name taken for a node.
func TestTokenOnlyCannotImpersonate(t *testing.T) {
	ctx := peer.NewContext(t.Context(), &peer.Peer{
		Addr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 7}, AuthInfo: credentials.TLSInfo{}})
	header := metadata.Pairs(ForwardedHeader, "abc/ops", CertificateHeader, ofMember+"n1",
		wire.TokenHeader, "t")
	if got := callerFrom(ctx, header); got != (Caller{Name: "127.0.0.1"}) {
		t.Errorf("got caller %+v", got)
	}
	want := access.Caller{Token: access.HashToken("t"), HasToken: true, TokenOnly: true}
	if got := provenFrom(ctx, header); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
