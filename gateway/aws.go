package gateway

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"

	"github.com/leased-io/leased/internal/httpbody"
)

// AWS signs Bedrock requests with the gateway's own credentials, using Signature Version 4. The
// signature covers the host, path and body, so callers cannot sign themselves. See
// https://docs.aws.amazon.com/IAM/latest/UserGuide/create-signed-request.html
type AWS struct {
	Region  string // such as eu-west-1
	Service string // bedrock, or bedrock-mantle for hosts of that name
	// Credentials returns the signing credentials. It is called for each request, because temporary
	// credentials are rotated frequently.
	Credentials func() (aws.Credentials, error)
}

// AWSOf returns the region and service of a Bedrock host name, or empty values for another host.
func AWSOf(host string) (region, service string) {
	// bedrock-runtime.eu-west-1.amazonaws.com; a VPC endpoint has its ID in front.
	labels := strings.Split(host, ".")
	if strings.HasPrefix(host, "vpce-") {
		labels = labels[1:]
	}
	if len(labels) < 4 || !strings.HasPrefix(labels[0], "bedrock") {
		return "", ""
	}
	if labels[0] == "bedrock-mantle" {
		return labels[1], labels[0]
	}
	return labels[1], "bedrock"
}

// signing is a transport that signs what it sends.
type signing struct {
	http.RoundTripper
	*AWS
	maxBuffered int64 // bytes of a body that can be read only once
}

// RoundTrip signs a request and sends it.
func (s signing) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	if err := s.sign(r); err != nil {
		if r.Body != nil {
			_ = r.Body.Close()
		}
		return nil, fmt.Errorf("sign request: %w", err)
	}
	return s.RoundTripper.RoundTrip(r)
}

// hash returns the hash of the body as it is sent, which may differ from the caller's.
func (s signing) hash(r *http.Request) (string, error) {
	sum := sha256.New()
	switch {
	case r.Body == nil || r.Body == http.NoBody:
	case r.GetBody != nil:
		body, err := r.GetBody()
		if err != nil {
			return "", err
		}
		defer body.Close()
		var content io.Reader = body
		if b, ok := body.(interface{ Unwrap() io.Reader }); ok {
			content = b.Unwrap() // otherwise the engine charges a request that cannot connect
		}
		if _, err := io.Copy(sum, content); err != nil {
			return "", err
		}
	default:
		text, err := io.ReadAll(io.LimitReader(r.Body, s.maxBuffered+1))
		if err != nil {
			return "", err
		}
		if int64(len(text)) > s.maxBuffered {
			return "", errors.New("the request body is too large")
		}
		_, _ = sum.Write(text)
		r.Body = httpbody.ReadCloser{Reader: bytes.NewReader(text), Closer: r.Body}
		r.ContentLength = int64(len(text))
	}
	return hex.EncodeToString(sum.Sum(nil)), nil
}

// sign adds the signature headers. Only the host and the X-Amz- headers are signed, because a proxy
// on the way to AWS may change the others.
func (s signing) sign(r *http.Request) error {
	key, err := s.Credentials()
	if err != nil {
		return fmt.Errorf("AWS credentials: %w", err)
	}
	hash, err := s.hash(r)
	if err != nil {
		return err
	}
	r.URL.RawPath = awsPath(r.URL)
	signed := &http.Request{Method: r.Method, URL: r.URL, Host: cmp.Or(r.Host, r.URL.Host),
		Header: http.Header{}}
	for name, values := range r.Header {
		if strings.HasPrefix(name, "X-Amz-") {
			signed.Header[name] = values
		}
	}
	// A shared signer would cache the derived key by key ID, and miss a corrected secret.
	err = v4.NewSigner().SignHTTP(r.Context(), key, signed, hash, s.Service, s.Region, time.Now())
	if err != nil {
		return err
	}
	r.Host = signed.Host // the signer removes a default port
	maps.Copy(r.Header, signed.Header)
	return nil
}

// awsPath returns a path as AWS's SDKs send it: all but letters, digits and -._~ are encoded.
func awsPath(u *url.URL) string {
	segments := strings.Split(u.EscapedPath(), "/")
	for i, segment := range segments {
		if plain, err := url.PathUnescape(segment); err == nil {
			segments[i] = strings.ReplaceAll(url.QueryEscape(plain), "+", "%20")
		}
	}
	return strings.Join(segments, "/")
}
