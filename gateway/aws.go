package gateway

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"
)

// AWS signs Bedrock requests with the gateway's own credentials, using Signature Version 4. The
// signature covers the host, path and body, so callers cannot sign themselves. See
// https://docs.aws.amazon.com/IAM/latest/UserGuide/create-signed-request.html
type AWS struct {
	Region  string // such as eu-west-1
	Service string // bedrock, or bedrock-mantle for hosts of that name
	// Credentials returns the signing credentials. It is called for each request, because temporary
	// credentials are rotated frequently.
	Credentials func() (AWSCredentials, error)
}

// AWSCredentials are an access key.
type AWSCredentials struct {
	AccessKeyID, SecretAccessKey string
	SessionToken                 string // set only for temporary credentials
}

// AWSOf returns the region and service of a Bedrock host name, or empty values for another host.
func AWSOf(host string) (region, service string) {
	part := strings.Split(host, ".") // bedrock-runtime.eu-west-1.amazonaws.com
	if len(part) < 4 || !strings.HasPrefix(part[0], "bedrock") {
		return "", ""
	}
	service = "bedrock"
	if part[0] == "bedrock-mantle" {
		service = part[0]
	}
	return part[1], service
}

// signing is a transport that signs what it sends.
type signing struct {
	http.RoundTripper
	*AWS
	most int64 // bytes of a body that is not held
}

// RoundTrip signs a call and sends it.
func (s signing) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	hash, err := s.hash(r)
	if err != nil {
		return nil, err
	}
	key, err := s.Credentials()
	if err != nil {
		return nil, fmt.Errorf("AWS credentials: %w", err)
	}
	s.sign(r, key, hash, time.Now())
	return s.RoundTripper.RoundTrip(r)
}

// hash returns the hash of a body.
func (s signing) hash(r *http.Request) (string, error) {
	sum := sha256.New()
	if held := callerOf(r.Context()).body; held != nil {
		held.mu.Lock()
		_, _ = sum.Write(held.data)
		held.mu.Unlock()
	} else if r.Body != nil && r.Body != http.NoBody {
		text, err := io.ReadAll(io.LimitReader(r.Body, s.most+1))
		_ = r.Body.Close()
		if err == nil && int64(len(text)) > s.most {
			err = errors.New("the request body is too large to sign")
		}
		if err != nil {
			return "", fmt.Errorf("read request: %w", err)
		}
		_, _ = sum.Write(text)
		r.Body, r.ContentLength = io.NopCloser(strings.NewReader(string(text))), int64(len(text))
	}
	return hex.EncodeToString(sum.Sum(nil)), nil
}

// sign sets the header that has the signature, and the headers that it covers.
func (s signing) sign(r *http.Request, key AWSCredentials, hash string, now time.Time) {
	at := now.UTC().Format("20060102T150405Z")
	r.Header.Set("X-Amz-Date", at)
	if key.SessionToken != "" {
		r.Header.Set("X-Amz-Security-Token", key.SessionToken)
	}
	// The path is encoded once more than it is sent.
	parts := strings.Split(r.URL.EscapedPath(), "/")
	for i, part := range parts {
		if plain, err := url.PathUnescape(part); err == nil {
			parts[i] = awsEscape(plain)
		}
	}
	r.URL.RawPath = strings.Join(parts, "/")
	for i, part := range parts {
		parts[i] = awsEscape(part)
	}
	host := r.Host
	if host == "" {
		host = r.URL.Host
	}
	headers := []string{"host:" + host}
	names := []string{"host"}
	for name, values := range r.Header {
		if name = strings.ToLower(name); strings.HasPrefix(name, "x-amz-") {
			headers = append(headers, name+":"+strings.TrimSpace(strings.Join(values, ",")))
			names = append(names, name)
		}
	}
	slices.Sort(headers)
	slices.Sort(names)
	signed := strings.Join(names, ";")
	call := strings.Join([]string{r.Method, strings.Join(parts, "/"),
		strings.ReplaceAll(r.URL.Query().Encode(), "+", "%20"), strings.Join(headers, "\n") + "\n",
		signed, hash}, "\n")
	callHash := sha256.Sum256([]byte(call))
	scope := at[:8] + "/" + s.Region + "/" + s.Service + "/aws4_request"
	by := []byte("AWS4" + key.SecretAccessKey)
	for _, text := range strings.Split(scope, "/") {
		by = awsSum(by, text)
	}
	signature := awsSum(by, "AWS4-HMAC-SHA256\n"+at+"\n"+scope+"\n"+hex.EncodeToString(callHash[:]))
	r.Header.Set("Authorization", fmt.Sprintf("AWS4-HMAC-SHA256 Credential=%s/%s, SignedHeaders=%s, "+
		"Signature=%x", key.AccessKeyID, scope, signed, signature))
}

func awsSum(key []byte, text string) []byte {
	sum := hmac.New(sha256.New, key)
	_, _ = sum.Write([]byte(text))
	return sum.Sum(nil)
}

// awsEscape encodes all but letters, digits and -._~
func awsEscape(text string) string {
	return strings.ReplaceAll(url.QueryEscape(text), "+", "%20")
}
