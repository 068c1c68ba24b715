package transport

import (
	"fmt"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/leased-io/leased/transport/leasedv1"
)

// TestReadFingerprint: only the member that was asked, of the same cluster, may contribute a
// fingerprint. Any other would look like a diverged replica.
func TestReadFingerprint(t *testing.T) {
	ofIndex := func(index uint64) string { return fmt.Sprint("at ", index) }
	for name, tc := range map[string]struct {
		id, cluster, before string
		fingerprint         func(uint64) string
		want                string
		fails               bool
	}{
		"a member":           {id: "a", cluster: "ours", fingerprint: ofIndex, want: "at 7"},
		"an earlier release": {id: "a", cluster: "ours"},
		"another member":     {id: "b", cluster: "ours", fingerprint: ofIndex, fails: true},
		"another cluster":    {id: "a", cluster: "other", fingerprint: ofIndex, fails: true},
		"a new cluster":      {id: "a", fingerprint: ofIndex, fails: true},
		"a restored cluster": {id: "a", cluster: "new", before: "ours", fingerprint: ofIndex,
			fails: true},
	} {
		t.Run(name, func(t *testing.T) {
			own, other := newFakeNode(), newFakeNode()
			own.clusterID, other.clusterID, other.clusterBefore = "ours", tc.cluster, tc.before
			_, dial := serve(t, Config{Coordinator: other, Cluster: other, Fingerprint: tc.fingerprint})
			s, err := New(Config{Coordinator: own, Cluster: own, Dial: dial})
			if err != nil {
				t.Fatal(err)
			}
			defer s.Kill()
			got, err := s.ReadFingerprint(t.Context(), tc.id, "a:1", 7)
			if got != tc.want || (err != nil) != tc.fails {
				t.Errorf("got %q, %v, want %q, an error: %t", got, err, tc.want, tc.fails)
			}
		})
	}
}

func TestFingerprintOfAMalformedIndex(t *testing.T) {
	f := newFakeNode()
	none := func(uint64) string { return "" }
	a, _ := serve(t, Config{Coordinator: f, Cluster: f, Fingerprint: none})
	ctx := metadata.AppendToOutgoingContext(t.Context(), fingerprintIndexHeader, "-1")
	_, err := a.cluster.Status(ctx, &leasedv1.StatusRequest{})
	if status.Code(err) != codes.InvalidArgument {
		t.Errorf("got %v, want InvalidArgument", err)
	}
}
