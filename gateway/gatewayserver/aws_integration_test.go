//go:build integration

package gatewayserver

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"sync/atomic"
	"testing"
	"time"
)

// TestAWSCredentialsAreRefreshed uses a fake container credentials endpoint. Its first key is about
// to expire, and its second one is not.
func TestAWSCredentialsAreRefreshed(t *testing.T) {
	var issued atomic.Int64
	endpoint := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		n := issued.Add(1)
		expiry := time.Now().Add(time.Minute + time.Duration(n-1)*time.Hour)
		fmt.Fprintf(w, `{"AccessKeyId":"KEY%d","SecretAccessKey":"s","Token":"t","Expiration":%q}`, n,
			expiry.Format(time.RFC3339))
	}))
	defer endpoint.Close()
	isolateAWS(t)
	t.Setenv("AWS_CONTAINER_CREDENTIALS_FULL_URI", endpoint.URL)
	s, err := newSigner(awsSourceChain, "eu-west-1", &url.URL{})
	if err != nil || issued.Load() != 0 {
		t.Fatalf("got %v after %d requests, want neither", err, issued.Load())
	}
	for _, want := range []string{"KEY1", "KEY2", "KEY2"} {
		got, err := s.Credentials()
		if err != nil || got.AccessKeyID != want || got.SessionToken != "t" {
			t.Errorf("got %+v, %v; want %s", got, err, want)
		}
	}
}
