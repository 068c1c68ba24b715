package main

import (
	"errors"
	"net/url"
	"os"
	"strings"

	"github.com/spf13/pflag"

	"github.com/leased-io/leased/gateway"
)

// gatewayAWS says how a gateway signs calls for Bedrock.
type gatewayAWS struct {
	credentials string // empty: it does not
	region      string
}

// fromEnv has credentials taken from the environment, in place of a file.
const fromEnv = "env"

func (a *gatewayAWS) addFlags(flags *pflag.FlagSet) {
	flags.StringVar(&a.credentials, "aws-credentials", "",
		"sign Bedrock requests with the [default] profile of this `file`, or with env: "+
			"AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_SESSION_TOKEN")
	flags.StringVar(&a.region, "aws-region", "",
		"AWS `region` for request signing (default: detected from the host)")
}

// signer returns what signs calls; nil: nobody does.
func (a *gatewayAWS) signer(upstream *url.URL) (*gateway.AWS, error) {
	if a.credentials == "" {
		return nil, nil
	}
	region, service := gateway.AWSOf(upstream.Hostname())
	if a.region != "" {
		region = a.region
	}
	if region == "" {
		return nil, failf(exitUsage,
			"--aws-region is required: the upstream host name contains no region")
	}
	if service == "" {
		service = "bedrock"
	}
	if _, err := a.read(); err != nil {
		return nil, failf(exitUsage, "--aws-credentials: %w", err)
	}
	return &gateway.AWS{Region: region, Service: service, Credentials: a.read}, nil
}

// read reads the credentials. Those in a file are replaced by whoever has made it.
func (a *gatewayAWS) read() (gateway.AWSCredentials, error) {
	lookUp := os.Getenv
	if a.credentials != fromEnv {
		text, err := readText(a.credentials, strings.NewReader("")) // it is read again and again
		if err != nil {
			return gateway.AWSCredentials{}, err
		}
		of := defaultProfile(text)
		lookUp = func(name string) string { return of[strings.ToLower(name)] }
	}
	c := gateway.AWSCredentials{
		AccessKeyID: lookUp("AWS_ACCESS_KEY_ID"), SecretAccessKey: lookUp("AWS_SECRET_ACCESS_KEY"),
		SessionToken: lookUp("AWS_SESSION_TOKEN"),
	}
	if c.AccessKeyID == "" || c.SecretAccessKey == "" {
		return c, errors.New("aws_access_key_id or aws_secret_access_key is missing")
	}
	return c, nil
}

// defaultProfile returns the settings of [default] in a file as AWS's tools write it.
func defaultProfile(text string) map[string]string {
	settings, in := map[string]string{}, false
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		if strings.HasPrefix(line, "[") {
			in = strings.TrimSpace(strings.Trim(line, "[]")) == "default"
		}
		if name, value, ok := strings.Cut(line, "="); in && ok {
			settings[strings.ToLower(strings.TrimSpace(name))] = strings.TrimSpace(value)
		}
	}
	return settings
}
