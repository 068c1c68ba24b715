package transport

import (
	"context"
	"slices"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/transport/leasedv1"
)

// unrestrictedMethods do not fail for a client without permissions. They show nothing of budgets,
// need a secret id or a session, or report a refusal inside the response.
var unrestrictedMethods = []string{"Status", "ReadClock", "Settle", "GetReservation", "Acquire",
	"Return", "OpenSessions", "AcquireBatch", "ReturnBatch", "DecideBatch", "Exchange"}

// validRequests has a request for each method that rejects an empty one as malformed.
func validRequests() map[string]string {
	const (
		id      = `"id": "AAAAAAAAAAAAAAAAAAAAAQ=="`
		hash    = `"AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAE="`
		ofA     = `{"budget": "a"}`
		acquire = `{"session": 1, "seq": 1, "revision": 1, "asks": [{"need": 1, "want": 1}]}`
		giveUp  = `{"session": 1, "close": true}`
	)
	return map[string]string{
		"OpenSession": ofA, "OpenSessions": `{"requests": [` + ofA + `]}`,
		"Acquire": acquire, "AcquireBatch": `{"requests": [` + acquire + `]}`,
		"Return": giveUp, "ReturnBatch": `{"requests": [` + giveUp + `]}`,
		"DecideBatch": `{"requests": [{"sessions": [{"session": 1, "revision": 1}], "floor": 9}]}`,
		"Exchange":    `{"id": 1, "open_sessions": {"requests": [` + ofA + `]}}`,
		"Watch":       `{"budgets": ["a"]}`,
		"PutBudget": `{"budget": {"name": "a",
			"limits": [{"metric": "m", "amount": 1, "per_nanos": 1000000000}]}}`,
		"Merge":        `{"budget": {"name": "a"}, "source": {"kind": "agent"}, "remove": true}`,
		"DeleteBudget": `{"name": "a"}`, "GetBudget": `{"name": "a"}`,
		"SetLimit":      `{"budget": "a", "metric": "requests", "amount": 1}`,
		"CreditAccount": `{"id": "x", "budget": "a", "reset_usage": true}`,
		"SetKeys":       `{"budget": "a", "keys": [{"key": "k", "blocked": true}], "set_block": true}`,
		"GetKey":        `{"budget": "a", "key": "k"}`,
		"CountKeys":     ofA, "ListKeySettings": ofA, "ListAccounts": ofA, "GetUsage": ofA,
		"Reserve": `{` + id + `, "budget": "a", "cost": {"requests": 1}}`,
		"Settle":  `{` + id + `}`, "GetReservation": `{` + id + `}`,
		"ReportShadow":  `{"seq": 1}`,
		"ReportSpend":   `{"reporter": "AAAAAAAAAAAAAAAAAAAAAQ==", "seq": 1}`,
		"ExchangeSizes": `{"ids": ["1"]}`,
		"GetSpendJob":   `{"job": "AAAAAAAAAAAAAAAAAAAAAQ=="}`,
		"RemoveMember":  `{"id": "b"}`, "PutAccess": `{"expect": 2, "open": true}`,
		"Restore":           `{"upload": 1, "data": "AA=="}`,
		"CreateVirtualKeys": `{"keys": [{"name": "k", "hash": ` + hash + `}]}`,
		"RevokeVirtualKeys": `{"hashes": [` + hash + `]}`,
	}
}

// apiMethods returns every method of every service of leased.v1.
func apiMethods() (methods []protoreflect.MethodDescriptor) {
	protoregistry.GlobalFiles.RangeFilesByPackage("leased.v1",
		func(file protoreflect.FileDescriptor) bool {
			for i := range file.Services().Len() {
				of := file.Services().Get(i).Methods()
				for j := range of.Len() {
					methods = append(methods, of.Get(j))
				}
			}
			return true
		})
	return methods
}

// firstResponse sends a method's valid request, and returns the first response.
func firstResponse(
	ctx context.Context, t *testing.T, c api, m protoreflect.MethodDescriptor,
) (proto.Message, error) {
	t.Helper()
	req, resp := dynamicpb.NewMessage(m.Input()), dynamicpb.NewMessage(m.Output())
	if text, ok := validRequests()[string(m.Name())]; ok {
		if err := protojson.Unmarshal([]byte(text), req); err != nil {
			t.Fatalf("%s: %v", m.Name(), err)
		}
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stream, err := c.NewStream(ctx, &grpc.StreamDesc{ClientStreams: m.IsStreamingClient(),
		ServerStreams: m.IsStreamingServer()}, "/"+string(m.Parent().FullName())+"/"+string(m.Name()))
	if err != nil {
		t.Fatal(err)
	}
	_ = stream.SendMsg(req) // RecvMsg returns the status
	return resp, stream.RecvMsg(resp)
}

// TestBackupPermissionAllowsOnlyBackups calls every method. Outside backups, a client with only the
// backup permission is treated like one without permissions, and nothing that it sends has an
// effect.
func TestBackupPermissionAllowsOnlyBackups(t *testing.T) {
	node := shared(t)
	clients, revision := node.state.Access()
	put := &fsm.PutAccess{Expect: revision, Clients: append(slices.Clone(clients),
		access.Client{Name: "cron", Tokens: []access.TokenHash{access.HashToken("cron")}, Backup: true})}
	if res, _ := node.Propose(t.Context(), fsm.Command{PutAccess: put}); res.Code != fsm.CodeDone {
		t.Fatal(res)
	}
	c, _ := serve(t, Config{Coordinator: node, Cluster: node, Backup: node.Backup,
		Overview: func(access.Grants, string) ([]byte, error) { return nil, nil },
		Watch:    func([]string) (Watch, error) { return nil, context.Canceled }})
	_, err := c.leases.OpenSession(as(t.Context(), "a"), &leasedv1.OpenSessionRequest{Budget: "a"})
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range apiMethods() {
		name, proposed := string(m.Name()), node.proposed
		resp, err := firstResponse(as(t.Context(), "cron"), t, c, m)
		if node.proposed != proposed && name != "Settle" { // the secret id is its permission
			t.Errorf("%s proposed a command", name)
		}
		switch {
		case name == "Backup":
			want, _ := firstResponse(as(t.Context(), "ops"), t, c, m)
			if err != nil || !proto.Equal(resp, want) {
				t.Errorf("%s: got %v, %v; an operator gets %v", name, resp, err, want)
			}
		case slices.Contains(unrestrictedMethods, name):
			want, wantErr := firstResponse(t.Context(), t, c, m)
			anonymous := strings.NewReplacer(`client \"cron\"`, "a client without certificate or token")
			if status.Code(err) != status.Code(wantErr) || status.Code(err) == codes.InvalidArgument ||
				anonymous.Replace(protojson.Format(resp)) != protojson.Format(want) {
				t.Errorf("%s: got %v, %v; an anonymous client gets %v, %v", name, resp, err, want, wantErr)
			}
		case status.Code(err) != codes.PermissionDenied:
			t.Errorf("%s: got %v, %v; want permission denied", name, resp, err)
		}
	}
}
