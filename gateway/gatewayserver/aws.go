package gatewayserver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awsconfig "github.com/aws/aws-sdk-go-v2/config"

	"github.com/leased-io/leased/gateway"
)

// Sources of credentials other than a file.
const (
	awsSourceChain = "default" // the AWS SDK's default credential chain
	awsSourceEnv   = "env"
)

const (
	// awsCredentialsTimeout bounds a request's wait for STS, SSO or a credentials endpoint.
	awsCredentialsTimeout = 15 * time.Second
	// awsExpiryWindow is how long before their expiry credentials are refreshed, so that they are
	// still valid when a large request has been uploaded.
	awsExpiryWindow = 2 * time.Minute
)

var errNoAccessKey = errors.New("aws_access_key_id or aws_secret_access_key is missing")

// newSigner returns the signing configuration for Bedrock, or nil if source is empty. source is
// awsSourceChain, awsSourceEnv or a file. It does not use the network: the credential chain is
// first consulted for a request. An error begins with the name of the setting.
func newSigner(source, region string, upstream *url.URL) (*gateway.AWS, error) {
	if source == "" {
		return nil, nil
	}
	hostRegion, service := gateway.AWSOf(upstream.Hostname())
	s := &gateway.AWS{Region: cmp.Or(region, hostRegion), Service: cmp.Or(service, "bedrock"),
		Credentials: func() (aws.Credentials, error) { return readCredentials(source) }}
	var err error
	switch {
	case source == awsSourceChain:
		err = useCredentialChain(s)
	case s.Region != "":
		_, err = s.Credentials()
	}
	if err != nil {
		return nil, fmt.Errorf("credentials: %w", err)
	}
	if s.Region == "" {
		return nil, errors.New("region is required: the upstream host name contains no region")
	}
	return s, nil
}

// useCredentialChain sets the credentials of s, and its region if it has none.
func useCredentialChain(s *gateway.AWS) error {
	cfg, err := awsconfig.LoadDefaultConfig(context.Background(),
		awsconfig.WithDefaultRegion(s.Region), // STS needs one
		// The mode "auto" would query the instance metadata service while loading.
		awsconfig.WithDefaultsMode(aws.DefaultsModeStandard),
		awsconfig.WithCredentialsCacheOptions(func(o *aws.CredentialsCacheOptions) {
			o.ExpiryWindow = awsExpiryWindow
		}))
	if err != nil {
		return err
	}
	s.Region = cmp.Or(s.Region, cfg.Region)
	s.Credentials = func() (aws.Credentials, error) {
		ctx, cancel := context.WithTimeout(context.Background(), awsCredentialsTimeout)
		defer cancel()
		return requireAccessKey(cfg.Credentials.Retrieve(ctx))
	}
	return nil
}

// readCredentials returns the credentials in the environment or the file. It is called for each
// request, because tools that rotate credentials rewrite the file.
func readCredentials(source string) (aws.Credentials, error) {
	if source == awsSourceEnv {
		env, err := awsconfig.NewEnvConfig()
		return requireAccessKey(env.Credentials, err)
	}
	// The SDK ignores a file that it cannot open, and reads a file of any size.
	if _, err := readSecretFile(source, strings.NewReader("")); err != nil {
		return aws.Credentials{}, err
	}
	profile, err := awsconfig.LoadSharedConfigProfile(context.Background(), "default",
		func(o *awsconfig.LoadSharedConfigOptions) {
			o.CredentialsFiles, o.ConfigFiles = []string{source}, []string{}
		})
	if _, missing := errors.AsType[awsconfig.SharedConfigProfileNotExistError](err); missing {
		err = errNoAccessKey
	}
	return requireAccessKey(profile.Credentials, err)
}

// requireAccessKey passes on a result of the SDK, but rejects credentials without an access key.
func requireAccessKey(c aws.Credentials, err error) (aws.Credentials, error) {
	if err == nil && !c.HasKeys() {
		err = errNoAccessKey
	}
	return c, err
}
