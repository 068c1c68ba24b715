package gateway_test

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/leased-io/leased/core/budget"
	"github.com/leased-io/leased/gateway"
	"github.com/leased-io/leased/test/provider"
)

const converse = "/model/m/converse"

func signWith(err error) func(*gateway.Config) {
	return func(c *gateway.Config) {
		of("bedrock")(c)
		c.AWS = &gateway.AWS{Region: "eu-west-1", Service: "bedrock",
			Credentials: func() (gateway.AWSCredentials, error) {
				return gateway.AWSCredentials{AccessKeyID: "GATEWAY", SecretAccessKey: "secret"}, err
			}}
	}
}

// TestSignedCallersAreLimitedByKeyID: each signature had an account of its own.
func TestSignedCallersAreLimitedByKeyID(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newPipedWorld(t, provider.Config{}, keyed,
			func(b *budget.Budget) { b.Limits[0].Amount = 2 })
		d := w.door(signWith(nil), each("key"), maxWait(0))
		for i, tt := range []struct {
			id   string
			want int
		}{{"A", 200}, {"A", 200}, {"A", 429}, {"B", 200}} {
			resp, text := d.call(converse, `{"messages":[]}`, fmt.Sprintf("Authorization: "+
				"AWS4-HMAC-SHA256 Credential=%s/20260101/r/bedrock/aws4_request, Signature=%d", tt.id, i))
			if resp.StatusCode != tt.want {
				t.Errorf("request %d: got %s %s, want %d", i, resp.Status, text, tt.want)
			}
		}
	})
}

func TestMissingAWSCredentialsChargeNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newPipedWorld(t, provider.Config{})
		resp, text := w.door(signWith(errors.New("expired"))).call(converse, `{"messages":[]}`)
		if resp.StatusCode != 503 || len(w.provider.Requests()) > 0 {
			t.Errorf("got %s %s, and %d upstream requests", resp.Status, text, len(w.provider.Requests()))
		}
		w.wantSpent(0, 0)
	})
}

func TestAWSOf(t *testing.T) {
	for host, want := range map[string][2]string{
		"bedrock-runtime.eu-west-1.amazonaws.com":             {"eu-west-1", "bedrock"},
		"bedrock-mantle.us-east-1.api.aws":                    {"us-east-1", "bedrock-mantle"},
		"vpce-1.bedrock-runtime.us-west-2.vpce.amazonaws.com": {"us-west-2", "bedrock"},
		"vpce-1":         {},
		"api.openai.com": {},
	} {
		if region, service := gateway.AWSOf(host); [2]string{region, service} != want {
			t.Errorf("%s: got %q and %q, want %q", host, region, service, want)
		}
	}
}
