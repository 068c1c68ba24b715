package gatewayserver

import (
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
)

// isolateAWS hides the machine's AWS configuration, and returns the path of the config file.
func isolateAWS(t *testing.T) string {
	t.Helper()
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "AWS_") {
			t.Setenv(name, "")
		}
	}
	dir := t.TempDir()
	t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	t.Setenv("AWS_SHARED_CREDENTIALS_FILE", filepath.Join(dir, "credentials"))
	t.Setenv("AWS_CONFIG_FILE", filepath.Join(dir, "config"))
	return filepath.Join(dir, "config")
}

func TestAWSCredentialSources(t *testing.T) {
	writeFile(t, isolateAWS(t), []byte("[profile team]\nregion = eu-north-1\n"+
		"aws_access_key_id = PROFILE\naws_secret_access_key = secret\n"))
	const bedrock = "bedrock-runtime.us-east-1.amazonaws.com" // never contacted
	want := func(source, host, id, region string) {
		t.Helper()
		s, err := newSigner(source, "", &url.URL{Host: host})
		if err != nil {
			t.Fatal(err)
		}
		got, err := s.Credentials()
		got.Source = "" // the SDK names its provider
		if want := (aws.Credentials{AccessKeyID: id, SecretAccessKey: "secret"}); got != want ||
			err != nil || s.Region != region {
			t.Errorf("%s: got %+v in %s, %v; want %s in %s", source, got, s.Region, err, id, region)
		}
	}
	t.Setenv("AWS_PROFILE", "team")
	want(awsSourceChain, "127.0.0.1", "PROFILE", "eu-north-1")
	want(awsSourceChain, bedrock, "PROFILE", "us-east-1")
	if _, err := newSigner(awsSourceEnv, "", &url.URL{Host: bedrock}); err == nil {
		t.Error("the source env uses a profile")
	}
	t.Setenv("AWS_PROFILE", "absent")
	if _, err := newSigner(awsSourceChain, "", &url.URL{Host: bedrock}); err == nil {
		t.Error("an unknown profile is accepted")
	}
	t.Setenv("AWS_PROFILE", "")
	t.Setenv("AWS_ACCESS_KEY_ID", "ENV")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "secret")
	want(awsSourceChain, bedrock, "ENV", "us-east-1")
	want(awsSourceEnv, bedrock, "ENV", "us-east-1")
}

// TestAWSCredentialsFile checks that the default profile is selected, and read again after
// rotation.
func TestAWSCredentialsFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "credentials")
	for _, key := range []string{"one", "two"} {
		file := "[x]\naws_access_key_id=x\n\n[default]\naws_access_key_id = " + key +
			"\naws_secret_access_key=a=b\n[y]\naws_session_token=y\n"
		writeFile(t, path, []byte(file))
		got, err := readCredentials(path)
		got.Source = "" // the SDK names the file
		if want := (aws.Credentials{AccessKeyID: key, SecretAccessKey: "a=b"}); got != want ||
			err != nil {
			t.Errorf("got %+v, %v", got, err)
		}
	}
}
