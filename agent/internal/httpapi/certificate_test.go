package httpapi

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"testing"
	"testing/synctest"

	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/peer"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/client/admission"
	"github.com/leased-io/leased/client/admission/admissiontest"
	"github.com/leased-io/leased/client/admission/grpcapi"
)

// verified returns the state of a connection with a new client certificate.
func verified(name string) *tls.ConnectionState {
	chain := []*x509.Certificate{{Subject: pkix.Name{CommonName: name}}}
	return &tls.ConnectionState{PeerCertificates: chain, VerifiedChains: [][]*x509.Certificate{chain}}
}

func TestACertificateOwnsItsReservations(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		connect, ctx := newLogins(t, budget.KindSliding), t.Context()
		ops := connect("ops").Admin()
		policy, err := ops.GetAccess(ctx)
		if err == nil {
			policy.Clients = append(policy.Clients,
				access.Client{Name: access.Everybody, Lease: []access.Scope{{Budget: "*"}}})
			_, err = ops.PutAccess(ctx, policy, false)
		}
		if err != nil {
			t.Fatal(err)
		}
		mux := newMux(t, admission.DefaultConfig(connect("ops")))
		allowed := func(want bool, certificate, token, path, body string) {
			t.Helper()
			r := post(ctx, path, body)
			r.TLS = verified(certificate)
			r.Header.Set("Authorization", "Bearer "+token)
			if w := admissiontest.Serve(mux, r); (w.Code == 200) != want {
				t.Errorf("%s by %q with token %q: got %d %s", path, certificate, token, w.Code, w.Body)
			}
		}
		for id, local := range map[string]string{"order-1": "false", "local:order-1": "true"} {
			allowed(true, "app", "", "reserve",
				`{"budget":"logins","key":"alice","id":"order-1","local":`+local+`}`)
			settle := `{"id":"` + id + `","used":0}`
			allowed(false, "other", "", "settle", settle)
			allowed(false, "app", "app", "settle", settle) // the token is another owner
			r := post(ctx, "release", `{"id":"`+id+`"}`)
			r.TLS = verified("other")
			admissiontest.Serve(mux, r) // it may succeed, but only for the caller's own ID
			allowed(true, "app", "", "settle", settle)
		}
		allowed(false, "ops", "", "reset", `{"budget":"logins","key":"alice"}`)

		allowed(true, "app", "", "check", `{"budget":"search","limit":{"amount":5,"per":"1m"}}`)
		records, err := ops.Audit(ctx, admin.AuditQuery{Limit: 1})
		if err != nil || len(records) != 1 || records[0].ForClient != "app" {
			t.Errorf("got %+v (%v), want a record for the certificate's name", records, err)
		}
	})
}

func TestOnlyAVerifiedCertificateNamesACaller(t *testing.T) {
	unverified := verified("app")
	unverified.VerifiedChains = nil
	for want, state := range map[string]*tls.ConnectionState{"app": verified("app"), "": unverified} {
		r := post(t.Context(), "check", "")
		r.TLS = state
		ctx := peer.NewContext(t.Context(), &peer.Peer{AuthInfo: credentials.TLSInfo{State: *state}})
		var none access.Grants
		byHTTP, byGRPC := callerOf(r).AuditName(none), grpcapi.Caller(ctx).AuditName(none)
		if byHTTP != want || byGRPC != want {
			t.Errorf("got %q by HTTP and %q by gRPC, want %q", byHTTP, byGRPC, want)
		}
	}
}
