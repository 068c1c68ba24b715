package transport

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"net"
	"testing"

	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"

	"github.com/leased-io/leased/transport/leasedv1"
	"github.com/leased-io/leased/transport/wire"
)

// TestCallers: a program is told from others by its certificate or host, and by what it draws when
// it starts. Only members may say that they call for somebody else.
func TestCallers(t *testing.T) {
	certOf := func(name string, hosts ...string) credentials.AuthInfo {
		return credentials.TLSInfo{State: tls.ConnectionState{PeerCertificates: []*x509.Certificate{
			{Subject: pkix.Name{CommonName: name}, DNSNames: hosts}}}}
	}
	other := Caller{Name: "Zoë / 2", Process: "xyz"}
	for _, tc := range []struct {
		name   string
		by     credentials.AuthInfo
		header metadata.MD
		want   Caller
	}{
		{"plain", nil, nil, Caller{Name: "127.0.0.1"}},
		{"plain, with a process", nil, metadata.Pairs(wire.ProcessHeader, "abc"),
			Caller{Name: "127.0.0.1", Process: "abc"}},
		{"a process that no client draws", nil, metadata.Pairs(wire.ProcessHeader, "a/b"),
			Caller{Name: "127.0.0.1"}},
		{"a certificate", certOf("billing"), metadata.Pairs(wire.ProcessHeader, "abc"),
			Caller{Name: "billing", Process: "abc"}},
		{"a certificate without a subject", certOf("", "billing.example"), nil,
			Caller{Name: "billing.example"}},
		{"a member for a client", certOf("n1", "leased-server.internal"),
			metadata.Pairs(ForwardedHeader, other.String()), other},
		{"a member with a malformed header", certOf("n1", "leased-server.internal"),
			metadata.Pairs(ForwardedHeader, "1"), Caller{Name: "n1"}},
		{"a client for another one", certOf("billing"),
			metadata.Pairs(ForwardedHeader, other.String()), Caller{Name: "billing"}},
		{"a node without certificates", nil, metadata.Pairs(ForwardedHeader, other.String()), other},
	} {
		ctx := peer.NewContext(t.Context(), &peer.Peer{
			Addr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 7}, AuthInfo: tc.by})
		if got := callerFrom(ctx, tc.header); got != tc.want {
			t.Errorf("%s: got %+v, want %+v", tc.name, got, tc.want)
		}
	}
	if (Caller{}).Number() != 0 || other.Number() == 0 ||
		other.Number() == (Caller{Name: other.Name}).Number() {
		t.Error("callers are not told apart by their numbers")
	}
}

// TestAForwardedCallKeepsItsCaller: the leader bounds the client, and not the follower that all the
// others call through as well.
func TestAForwardedCallKeepsItsCaller(t *testing.T) {
	leader := newFakeNode()
	direct, dial := serve(t, Config{Coordinator: leader, Cluster: leader})
	putBudget(t, direct, "llm", 100)
	follower := newFakeNode()
	follower.leader = Leader{ID: "a", API: "a:1"}
	through, _ := serve(t, Config{Coordinator: follower, Cluster: follower, Dial: dial})
	ctx := metadata.AppendToOutgoingContext(t.Context(), wire.ProcessHeader, "abc")
	for _, by := range []api{direct, through} {
		if _, err := by.leases.OpenSession(ctx, &leasedv1.OpenSessionRequest{Budget: "llm"}); err != nil {
			t.Fatal(err)
		}
		if leader.caller.Process != "abc" || leader.caller.Name == "" {
			t.Errorf("the leader was called by %+v", leader.caller)
		}
	}
}
