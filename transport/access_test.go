package transport

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/transport/leasedv1"
	"github.com/leased-io/leased/transport/wire"
)

// TestEachMethodNeedsSomething: whoever adds a method says what its caller has to be allowed.
func TestEachMethodNeedsSomething(t *testing.T) {
	for _, service := range []grpc.ServiceDesc{leasedv1.Leases_ServiceDesc,
		leasedv1.Budgets_ServiceDesc, leasedv1.Reservations_ServiceDesc, leasedv1.Cluster_ServiceDesc,
		leasedv1.Decisions_ServiceDesc, leasedv1.Documents_ServiceDesc, healthv1.Health_ServiceDesc} {
		var names []string
		for _, m := range service.Methods {
			names = append(names, m.MethodName)
		}
		for _, s := range service.Streams {
			names = append(names, s.StreamName)
		}
		for _, name := range names {
			if _, is := needs["/"+service.ServiceName+"/"+name]; !is {
				t.Errorf("%s/%s is missing in needs", service.ServiceName, name)
			}
		}
	}
}

// shared is a cluster of ops, who operates it, and of a and b, who may do everything with the
// budget of their name. They show their names as tokens.
func shared(t testing.TB) *fakeNode {
	t.Helper()
	node := newFakeNode()
	may := func(name string) access.Client {
		of := []access.Scope{{Budget: name}}
		return access.Client{Name: name, Tokens: []access.TokenHash{access.HashToken(name)},
			Lease: of, Change: of, Read: of}
	}
	var do []fsm.Command
	for _, name := range []string{"a", "b"} {
		do = append(do, fsm.Command{PutBudget: &fsm.PutBudget{Budget: budget.Budget{Name: name,
			Limits: []budget.Limit{{Metric: "requests", Amount: 9, Per: time.Minute}}}}})
	}
	do = append(do, fsm.Command{PutAccess: &fsm.PutAccess{Clients: []access.Client{may("a"), may("b"),
		{Name: "ops", Tokens: []access.TokenHash{access.HashToken("ops")}, Operate: true}}}})
	for _, cmd := range do {
		if res, err := node.Propose(t.Context(), cmd); err != nil || res.Code != fsm.CodeDone {
			t.Fatal(res, err)
		}
	}
	return node
}

func as(ctx context.Context, token string) context.Context {
	return metadata.AppendToOutgoingContext(ctx, wire.TokenHeader, token)
}

// TestDeniedAtEveryDoor: a, who may do everything with its own budget, gets nothing of b's, by any
// method, at the leader and through a follower. Nothing says whether what it names exists.
func TestDeniedAtEveryDoor(t *testing.T) {
	leader := shared(t)
	overview := func(by access.Grants, _ string) ([]byte, error) { return []byte(by.Name), nil }
	watch := func([]string) (Watch, error) { return nil, errors.New("watched") }
	direct, dial := serve(t, Config{Coordinator: leader, Cluster: leader, Overview: overview,
		Watch: watch})
	follower := shared(t)
	follower.leader = Leader{ID: "a", API: "a:1"}
	through, _ := serve(t, Config{Coordinator: follower, Cluster: follower, Overview: overview,
		Watch: watch, Dial: dial})
	for way, c := range map[string]api{"directly": direct, "through a follower": through} {
		ctx := as(t.Context(), "a")
		theirs, err := c.leases.OpenSession(as(t.Context(), "b"),
			&leasedv1.OpenSessionRequest{Budget: "b"})
		if err != nil {
			t.Fatal(err)
		}
		reservations := leasedv1.NewReservationsClient(c)
		limit := &leasedv1.Limit{Metric: "requests", Amount: 1, PerNanos: int64(time.Minute)}
		put := func(b *leasedv1.Budget) error {
			_, err := c.budgets.PutBudget(ctx, &leasedv1.PutBudgetRequest{Budget: b})
			return err
		}
		for what, do := range map[string]func(name string) error{
			"open": func(name string) error {
				_, err := c.leases.OpenSession(ctx, &leasedv1.OpenSessionRequest{Budget: name})
				return err
			},
			"reserve": func(name string) error {
				_, err := reservations.Reserve(ctx, &leasedv1.ReserveRequest{Id: make([]byte, 16),
					Budget: name, Cost: map[string]int64{"requests": 1}})
				return err
			},
			"watch": func(name string) error {
				s, err := c.leases.Watch(ctx, &leasedv1.WatchRequest{Budgets: []string{name}})
				if err == nil {
					_, err = s.Recv()
				}
				return err
			},
			"put": func(name string) error {
				return put(&leasedv1.Budget{Name: name, Limits: []*leasedv1.Limit{limit}})
			},
			"draw on": func(name string) error {
				return put(&leasedv1.Budget{Name: "a", Parent: name, Limits: []*leasedv1.Limit{limit}})
			},
			"delete": func(name string) error {
				_, err := c.budgets.DeleteBudget(ctx, &leasedv1.DeleteBudgetRequest{Name: name})
				return err
			},
			"set limit": func(name string) error {
				_, err := c.budgets.SetLimit(ctx,
					&leasedv1.SetLimitRequest{Budget: name, Metric: "requests", Amount: 1})
				return err
			},
			"get": func(name string) error {
				_, err := c.budgets.GetBudget(ctx, &leasedv1.GetBudgetRequest{Name: name})
				return err
			},
			"backup": func(string) error {
				_, _, err := readBackup(ctx, c)
				return err
			},
			"restore": func(string) error {
				_, err := leasedv1.NewRecoveryClient(c).Restore(ctx,
					&leasedv1.RestoreRequest{Upload: 1, Data: []byte{0}})
				return err
			},
			"remove": func(name string) error {
				_, err := c.cluster.RemoveMember(ctx, &leasedv1.RemoveMemberRequest{Id: name})
				return err
			},
			"get access": func(string) error {
				_, err := c.cluster.GetAccess(ctx, &leasedv1.GetAccessRequest{})
				return err
			},
			"put access": func(string) error {
				_, err := c.cluster.PutAccess(ctx, &leasedv1.PutAccessRequest{Expect: 1, Open: true})
				return err
			},
		} {
			there, nowhere := do("b"), do("c")
			if status.Code(there) != codes.PermissionDenied ||
				strings.ReplaceAll(nowhere.Error(), `"c"`, `"b"`) != there.Error() {
				t.Errorf("%s, %s: got %v, and %v of what does not exist", way, what, there, nowhere)
			}
		}

		acquired, err := c.leases.Acquire(ctx, &leasedv1.AcquireRequest{Session: theirs.GetSession(),
			Seq: 1, Revision: theirs.GetRevision(), Asks: []*leasedv1.Ask{{Need: 1, Want: 1}}})
		if err != nil || acquired.GetOutcome() != leasedv1.Outcome_OUTCOME_UNKNOWN_SESSION {
			t.Errorf("%s: acquired in another's session: %v %v", way, acquired, err)
		}
		returned, err := c.leases.Return(ctx,
			&leasedv1.ReturnRequest{Session: theirs.GetSession(), Close: true})
		if err != nil || returned.GetSessionKnown() {
			t.Errorf("%s: closed another's session: %v %v", way, returned, err)
		}
		acquired, err = c.leases.Acquire(as(t.Context(), "b"), &leasedv1.AcquireRequest{
			Session: theirs.GetSession(), Seq: 1, Revision: theirs.GetRevision(),
			Asks: []*leasedv1.Ask{{Need: 1, Want: 1}}})
		if err != nil || acquired.GetOutcome() != leasedv1.Outcome_OUTCOME_GRANTED {
			t.Errorf("%s: in its own session: %v %v", way, acquired, err)
		}

		list, err := c.budgets.ListBudgets(ctx, &leasedv1.ListBudgetsRequest{})
		if err != nil || len(list.GetBudgets()) != 1 ||
			list.GetBudgets()[0].GetBudget().GetName() != "a" {
			t.Errorf("%s: listed %v %v", way, list, err)
		}
		if seen, err := c.cluster.Overview(ctx, &leasedv1.OverviewRequest{}); err != nil ||
			string(seen.GetJson()) != "a" {
			t.Errorf("%s: overview %v %v", way, seen, err)
		}
		checkStatus(t, way, c)
		checkMixed(t, way, c)
	}
}

// checkStatus checks that who may see one budget is told how the nodes are and where their API is,
// but not how much there is. Who may see none is only told what programs need.
func checkStatus(t *testing.T, way string, c api) {
	t.Helper()
	var trailer metadata.MD
	some, err := c.cluster.Status(as(t.Context(), "a"), &leasedv1.StatusRequest{},
		grpc.Trailer(&trailer))
	if got := trailer.Get(wire.MembersTrailer); len(got) != 1 || got[0] != "a:1" {
		t.Errorf("%s: got the members %q, want a:1", way, got)
	}
	if err != nil || !some.GetPartial() || some.GetState() == "" || len(some.GetMembers()) != 1 ||
		some.GetMembers()[0].GetApiAddress()+some.GetMembers()[0].GetRaftAddress() != "" ||
		some.GetBudgets() != 0 || some.GetDigest() != "" {
		t.Errorf("%s: status %v %v", way, some, err)
	}
	none, err := c.cluster.Status(t.Context(), &leasedv1.StatusRequest{})
	if err != nil || !none.GetPartial() || none.GetState() != "" || len(none.GetMembers()) != 0 {
		t.Errorf("%s: status for nobody %v %v", way, none, err)
	}
}

// checkMixed checks that what a client may not do keeps nothing else of a batch back, also on a
// stream.
func checkMixed(t *testing.T, way string, c api) {
	t.Helper()
	ctx, cancel := context.WithCancel(as(t.Context(), "a"))
	defer cancel()
	req := &leasedv1.OpenSessionsRequest{Requests: []*leasedv1.OpenSessionRequest{
		{Budget: "b"}, {Budget: "a"}, {Budget: "b"}}}
	alone, err := c.leases.OpenSessions(ctx, req)
	if err != nil {
		t.Fatal(err)
	}
	stream, err := c.leases.Exchange(ctx)
	if err == nil {
		err = stream.Send(&leasedv1.ExchangeRequest{Id: 1,
			Call: &leasedv1.ExchangeRequest_OpenSessions{OpenSessions: req}})
	}
	if err != nil {
		t.Fatal(err)
	}
	streamed, err := stream.Recv()
	if err != nil {
		t.Fatal(err)
	}
	for _, batch := range [][]*leasedv1.OpenSessionResult{
		alone.GetResults(), streamed.GetOpenSessions().GetResults()} {
		if len(batch) != 3 || batch[0].GetFailure().GetReason() != wire.ReasonNotAllowed ||
			batch[1].GetResponse().GetSession() == 0 || batch[2].GetResponse() != nil {
			t.Errorf("%s: a mixed batch: %v", way, batch)
		}
	}
}

// TestUnknownToken: who shows a token that nobody has is nobody, whatever else there is.
func TestUnknownToken(t *testing.T) {
	node := shared(t)
	c, _ := serve(t, Config{Coordinator: node, Cluster: node})
	_, open := c.leases.OpenSession(as(t.Context(), "old"), &leasedv1.OpenSessionRequest{Budget: "a"})
	_, list := c.budgets.ListBudgets(as(t.Context(), "old"), &leasedv1.ListBudgetsRequest{})
	for _, err := range []error{open, list} {
		if status.Code(err) != codes.Unauthenticated || reasonOf(err) != wire.ReasonUnknownToken {
			t.Errorf("got %v", err)
		}
	}
}

// TestNobodyIsRefusedByAnOldLeader: a node that leads no more may not have heard yet that somebody
// was allowed something, or that a session was opened.
func TestNobodyIsRefusedByAnOldLeader(t *testing.T) {
	node := shared(t)
	c, _ := serve(t, Config{Coordinator: node, Cluster: node})
	node.err = ErrNotLeader
	ctx := as(t.Context(), "a")
	_, open := c.leases.OpenSession(ctx, &leasedv1.OpenSessionRequest{Budget: "b"})
	_, acquire := c.leases.Acquire(ctx, &leasedv1.AcquireRequest{Session: 99, Seq: 1})
	_, get := c.budgets.GetBudget(ctx, &leasedv1.GetBudgetRequest{Name: "b"})
	for _, err := range []error{open, acquire, get} {
		if reasonOf(err) != wire.ReasonNotLeader {
			t.Errorf("got %v", err)
		}
	}
}

// TestNobodyLocksHimselfOut: rights that their author could not change again are refused, and so
// are those that nobody could, unless that is meant.
func TestNobodyLocksHimselfOut(t *testing.T) {
	node := shared(t)
	c, _ := serve(t, Config{Coordinator: node, Cluster: node})
	ctx := as(t.Context(), "ops")
	is, err := c.cluster.GetAccess(ctx, &leasedv1.GetAccessRequest{})
	if err != nil || is.GetRevision() != 1 || len(is.GetClients()) != 3 {
		t.Fatal(is, err)
	}
	put := func(change func(*leasedv1.PutAccessRequest)) error {
		req := &leasedv1.PutAccessRequest{Expect: 1}
		for _, c := range is.GetClients() {
			req.Clients = append(req.Clients, &leasedv1.AccessClient{Name: c.GetName(),
				Tokens: c.GetTokens(), Operate: c.GetOperate()})
		}
		change(req)
		_, err := c.cluster.PutAccess(ctx, req)
		return err
	}
	last := len(is.GetClients()) - 1
	for name, err := range map[string]error{
		"without a right": put(func(r *leasedv1.PutAccessRequest) {
			r.Clients[0].Operate, r.Clients[last].Operate = true, false
		}),
		"without a token": put(func(r *leasedv1.PutAccessRequest) { r.Clients[last].Tokens = nil }),
		"without operators": put(func(r *leasedv1.PutAccessRequest) {
			r.Clients = r.Clients[:last]
		}),
	} {
		if status.Code(err) != codes.InvalidArgument {
			t.Errorf("%s: got %v", name, err)
		}
	}
	if err := put(func(r *leasedv1.PutAccessRequest) { r.Clients, r.Open = nil, true }); err != nil {
		t.Error(err)
	}
	if _, err := c.leases.OpenSession(t.Context(),
		&leasedv1.OpenSessionRequest{Budget: "b"}); err != nil {
		t.Errorf("once everybody may do everything: %v", err)
	}
}

// TestOnlyMembersSpeakForOthers: whom a call is for is believed of another node alone. A token
// needs no belief.
func TestOnlyMembersSpeakForOthers(t *testing.T) {
	certOf := func(name string, hosts ...string) credentials.AuthInfo {
		return credentials.TLSInfo{State: tls.ConnectionState{PeerCertificates: []*x509.Certificate{
			{Subject: pkix.Name{CommonName: name}, DNSNames: hosts}}}}
	}
	member := certOf("n1", "leased-server.internal")
	forOps := metadata.Pairs(ForwardedHeader, "/x", CertificateHeader, "ops")
	token := access.HashToken("t")
	for name, tc := range map[string]struct {
		by     credentials.AuthInfo
		header metadata.MD
		want   access.Caller
	}{
		"nobody":                   {nil, nil, access.Caller{}},
		"nobody for an operator":   {nil, forOps, access.Caller{}},
		"a client":                 {certOf("web"), nil, access.Caller{Name: "web"}},
		"a client for an operator": {certOf("web"), forOps, access.Caller{Name: "web"}},
		"a member":                 {member, nil, access.Caller{Name: "n1", Member: true}},
		"a member for a client":    {member, forOps, access.Caller{Name: "ops"}},
		"a member for nobody":      {member, metadata.Pairs(ForwardedHeader, "/x"), access.Caller{}},
		"a member for a member": {member, metadata.Pairs(ForwardedHeader, "/x",
			CertificateHeader, ofMember+"n+2"), access.Caller{Name: "n 2", Member: true}},
		"a token": {certOf("web"), metadata.Pairs(wire.TokenHeader, "t"),
			access.Caller{Name: "web", Token: token, HasToken: true}},
		"a member for a token": {member, metadata.Pairs(ForwardedHeader, "/x", wire.TokenHeader, "t"),
			access.Caller{Token: token, HasToken: true}},
	} {
		ctx := peer.NewContext(t.Context(), &peer.Peer{AuthInfo: tc.by})
		if got := provenFrom(ctx, tc.header); got != tc.want {
			t.Errorf("%s: got %+v, want %+v", name, got, tc.want)
		}
	}
	// What is passed on is what is read.
	ctx := passOn(withProven(t.Context(), access.Caller{Name: "Zoë / 2", Member: true}))
	header, _ := metadata.FromOutgoingContext(ctx)
	ctx = peer.NewContext(t.Context(), &peer.Peer{AuthInfo: member})
	if got := provenFrom(ctx, header); got != (access.Caller{Name: "Zoë / 2", Member: true}) {
		t.Errorf("passed on as %+v", got)
	}
}

// TestAKeySeesItself: who may lease for one key sees what its budget is, and of others nothing.
func TestAKeySeesItself(t *testing.T) {
	node := shared(t)
	c, _ := serve(t, Config{Coordinator: node, Cluster: node})
	ops := as(t.Context(), "ops")
	if _, err := c.budgets.PutBudget(ops, &leasedv1.PutBudgetRequest{Budget: &leasedv1.Budget{
		Name: "users", Keyed: true, Limits: []*leasedv1.Limit{{Metric: "requests", Amount: 9,
			PerNanos: int64(time.Minute)}}}}); err != nil {
		t.Fatal(err)
	}
	for _, key := range []string{"acme", "apex"} {
		if _, err := c.budgets.SetLimit(ops, &leasedv1.SetLimitRequest{Budget: "users",
			Metric: "requests", Amount: 5, Key: key}); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := c.cluster.PutAccess(ops, &leasedv1.PutAccessRequest{Expect: 1,
		Clients: []*leasedv1.AccessClient{
			{Name: "ops", Tokens: [][]byte{hashOf("ops")}, Operate: true},
			{Name: "acme", Tokens: [][]byte{hashOf("acme")}, Lease: []*leasedv1.AccessScope{
				{Budget: "users", Labels: map[string]string{"key": "acme"}}}},
		}}); err != nil {
		t.Fatal(err)
	}
	ctx := as(t.Context(), "acme")
	for _, key := range []string{"", "acme"} {
		got, err := c.budgets.GetBudget(ctx, &leasedv1.GetBudgetRequest{Name: "users", Key: key})
		if err != nil || slices.ContainsFunc(got.GetOverrides(),
			func(o *leasedv1.Override) bool { return o.GetKey() != key }) {
			t.Errorf("key %q: got %v %v", key, got, err)
		}
	}
	_, err := c.budgets.GetBudget(ctx, &leasedv1.GetBudgetRequest{Name: "users", Key: "apex"})
	if status.Code(err) != codes.PermissionDenied {
		t.Errorf("of another key: got %v", err)
	}
	for key, want := range map[string]codes.Code{"acme": codes.OK, "apex": codes.PermissionDenied} {
		_, err := c.leases.OpenSession(ctx, &leasedv1.OpenSessionRequest{Budget: "users", Key: key})
		if status.Code(err) != want {
			t.Errorf("session of %s: got %v, want %v", key, err, want)
		}
	}
}

func hashOf(token string) []byte {
	hash := access.HashToken(token)
	return hash[:]
}
