package gateway_test

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"net"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/llm"
	"github.com/leased-io/leased/gateway"
	"github.com/leased-io/leased/test/provider"
)

const converse = "/model/m/converse"

func signWith(err error) func(*gateway.Config) {
	return func(c *gateway.Config) {
		of("bedrock")(c)
		c.AWS = &gateway.AWS{Region: "eu-west-1", Service: "bedrock",
			Credentials: func() (aws.Credentials, error) {
				return aws.Credentials{AccessKeyID: "GATEWAY", SecretAccessKey: "secret"}, err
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

func TestUnsentSignedRequestsChargeNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newPipedWorld(t, provider.Config{})
		unreachable := func(c *gateway.Config) {
			c.Base = &http.Transport{DialContext: func(context.Context, string, string) (net.Conn, error) {
				return nil, net.ErrClosed
			}}
		}
		for _, d := range []*door{
			w.door(signWith(errors.New("expired"))), w.door(signWith(nil), unreachable),
		} {
			if resp, text := d.call(converse, `{"messages":[]}`); resp.StatusCode != 503 {
				t.Errorf("got %s %s", resp.Status, text)
			}
		}
		w.wantSpent(0, 0)
	})
}

// TestSignatureCoversTheEditedBody: the gateway signed the caller's body, and sent another one.
func TestSignatureCoversTheEditedBody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const body = `{"messages":[]}`
		w := newPipedWorld(t, provider.Config{})
		d := w.door(signWith(nil), func(c *gateway.Config) { c.Overshoot = llm.OvershootHard })
		for i, header := range []string{"X-Other: 1", "Idempotency-Key: 1"} { // which removes GetBody
			d.call(converse, body, header)
			got := w.provider.Requests()[i]
			want, _ := http.NewRequest(http.MethodPost, "http://"+got.Host+got.Path, nil)
			hash := sha256.Sum256([]byte(got.Body))
			at, _ := time.Parse("20060102T150405Z", got.Header.Get("X-Amz-Date"))
			err := v4.NewSigner().SignHTTP(t.Context(),
				aws.Credentials{AccessKeyID: "GATEWAY", SecretAccessKey: "secret"}, want,
				hex.EncodeToString(hash[:]), "bedrock", "eu-west-1", at)
			if err != nil || string(got.Body) == body ||
				got.Header.Get("Authorization") != want.Header.Get("Authorization") {
				t.Errorf("%s: got %s with %v, want an output cap and %v; %v", header, got.Body, got.Header,
					want.Header, err)
			}
		}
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
