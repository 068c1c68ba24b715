package dialect

import (
	"net/http"
	"net/url"
	"testing"
)

// TestSignedRequestsHaveTheirKeyID: the whole Authorization header was the key, and it changes with
// each request.
func TestSignedRequestsHaveTheirKeyID(t *testing.T) {
	const scope = "/20260101/eu-west-1/bedrock/aws4_request"
	for _, tt := range []struct{ authorization, query, want, wantQuery string }{
		{authorization: "AWS4-HMAC-SHA256 Credential=AKID" + scope + ", Signature=1", want: "AKID"},
		{authorization: "AWS4-ECDSA-P256-SHA256 Signature=2,Credential=AKID" + scope, want: "AKID"},
		{authorization: "AWS4-HMAC-SHA256 Credential=AKID, Signature=3", want: "AKID"},
		{authorization: "AWS4-HMAC-SHA256 Signature=4"},
		{query: "X-Amz-Credential=AKID" + url.QueryEscape(scope) + "&X-Amz-Signature=5&a=b",
			want: "AKID", wantQuery: "a=b"},
		{query: "b=%2f&a", wantQuery: "b=%2f&a"},
	} {
		header := http.Header{"Authorization": {tt.authorization}, "X-Amz-Date": {"20260101T000000Z"},
			"X-Amz-Security-Token": {"token"}}
		u := &url.URL{RawQuery: tt.query}
		if got := Account(header, u); got != "" {
			t.Errorf("%+v: got the account %q, want none", tt, got)
		}
		if got := TakeKey(header, u); got != tt.want || len(header) > 0 || u.RawQuery != tt.wantQuery {
			t.Errorf("%+v: got %q, leaving %v and %q", tt, got, header, u.RawQuery)
		}
	}
}

// TestEveryProviderSendsItsKey: requests to Bedrock were sent without one.
func TestEveryProviderSendsItsKey(t *testing.T) {
	for _, name := range Names() {
		header := http.Header{}
		provider(t, name).Authorize(&http.Request{Header: header, URL: &url.URL{}}, "secret")
		if got := header.Get("Authorization"); name == "bedrock" && got != "Bearer secret" {
			t.Errorf("bedrock: got %q, want a bearer token", got)
		}
		if got := TakeKey(header, &url.URL{}); got != "secret" {
			t.Errorf("%s: got %q, want the key", name, got)
		}
	}
}
