package client

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/client/internal/fake"
	"github.com/leased-io/leased/transport/wire"

	"google.golang.org/grpc/codes"

	"github.com/leased-io/leased/transport/leasedv1"
)

// fakeServers lets the nodes answer for a cluster of servers a, b and c, of which b may go.
type fakeServers struct {
	gone     bool
	lose     int    // so many answers to a removal are lost, once it is done
	follower string // who says so of itself, and names a as the leader; "all": nobody leads
}

func (s *fakeServers) intercept(
	_ context.Context, req any, decide func() (any, error),
) (any, error) {
	switch req := req.(type) {
	case *leasedv1.StatusRequest:
		if s.follower == "all" {
			return &leasedv1.StatusResponse{Node: "b", State: "candidate"}, nil
		}
	case *leasedv1.RemoveMemberRequest:
		switch req.GetId() {
		case "":
			return nil, fake.Refuse(codes.InvalidArgument, "INVALID", "id: is empty")
		case "c":
			return nil, fake.Refuse(codes.FailedPrecondition, wire.ReasonQuorum,
				"transport: the quorum would be lost: only a answers")
		}
		removed := !s.gone && req.GetId() == "b"
		s.gone = s.gone || removed
		if s.lose > 0 {
			s.lose--
			return nil, fake.Lost()
		}
		return &leasedv1.RemoveMemberResponse{Removed: removed}, nil
	}
	return decide()
}

func TestRemoveMember(t *testing.T) {
	for name, test := range map[string]struct {
		servers fakeServers
		id      string
		want    bool
		err     error
	}{
		"done":                  {fakeServers{}, "b", true, nil},
		"no member":             {fakeServers{}, "x", false, nil},
		"again":                 {fakeServers{gone: true}, "b", false, nil},
		"by an earlier attempt": {fakeServers{lose: 2}, "b", false, nil},
		"the quorum would go":   {fakeServers{}, "c", false, ErrQuorum},
		"nonsense":              {fakeServers{}, "", false, ErrInvalid},
		"never an answer":       {fakeServers{lose: 1 << 30}, "b", false, ErrUnavailable},
	} {
		t.Log(name)
		bubble(t, 3, func(t *testing.T, f *fake.Cluster, c *Client) {
			f.Intercept(test.servers.intercept)
			got, err := c.Admin().RemoveMember(within(t, time.Minute), test.id)
			if test.err != nil {
				wantErr(t, err, test.err)
				if text := err.Error(); !strings.HasPrefix(text, "leased: remove member ") ||
					strings.Count(text, "quorum") > 1 {
					t.Errorf("got %s", text)
				}
			} else if err != nil {
				t.Errorf("%s: %v", name, err)
			}
			if got != test.want {
				t.Errorf("%s: got %t, want %t", name, got, test.want)
			}
		})
	}
}

// TestMembers: the leader is asked, whoever is asked first.
func TestMembers(t *testing.T) {
	bubble(t, 3, func(t *testing.T, f *fake.Cluster, c *Client) {
		for _, addr := range f.Addrs() {
			if addr != "a:1" {
				f.Node(addr).Intercept(func(context.Context, any, func() (any, error)) (any, error) {
					return &leasedv1.StatusResponse{Node: "b", State: "follower", Leader: "a"}, nil
				})
			}
		}
		for range 5 {
			got, err := c.Admin().Members(within(t, time.Minute))
			if err != nil || len(got) != 1 || got[0].ID != "a" || !got[0].Leader {
				t.Fatalf("got %+v, %v", got, err)
			}
		}
		s := fakeServers{follower: "all"}
		f.Intercept(s.intercept)
		_, err := c.Admin().Members(within(t, time.Minute))
		wantErr(t, err, ErrUnavailable, context.DeadlineExceeded)
	})
}

func TestNodeStatus(t *testing.T) {
	bubble(t, 3, func(t *testing.T, f *fake.Cluster, c *Client) {
		pass(time.Second)
		f.Put("llm", perMinute("requests", 1)) // the third log entry, which advances cluster time
		got, err := c.Admin().Status(within(t, time.Second), "b:1")
		if err != nil {
			t.Fatal(err)
		}
		if got.Node != "b:1" || got.Leader != "a:1" || got.Term != 1 || got.AppliedIndex != 3 ||
			got.ClusterTime != time.Second || len(got.Members) != 1 || !got.Members[0].Voter {
			t.Errorf("got %+v", got)
		}
		_, err = c.Admin().Status(within(t, time.Second), "elsewhere:1")
		wantErr(t, err, ErrUnavailable)
		_, err = c.Admin().Status(within(t, time.Second), "nonsense")
		wantErr(t, err, ErrInvalid)
	})
}
