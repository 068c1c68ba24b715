package servecmd

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestCheckReportsWhatIsIgnored(t *testing.T) {
	dir := t.TempDir()
	rules, policies := filepath.Join(dir, "rules.yaml"), filepath.Join(dir, "policies.yaml")
	for name, text := range map[string]string{
		rules:    "domain: d\ndescriptors: [{key: k, detailed_metric: true}]",
		policies: "limiters: {a: {concurrency: {aggregate: min}}}",
	} {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for name, value := range map[string]string{"REDIS_AUTH": "hidden", "LIMIT_RESET_HEADER": "R",
		"THROTTLEKIT_REDIS": "hidden", "GRPC_MAX_CONNECTION_AGE": "1h", "SHADOW_MODE": "true"} {
		t.Setenv(name, value)
	}
	for _, c := range []struct{ flags, named, unnamed string }{
		{"--fail=open --envoy-config=" + rules,
			"detailed_metric REDIS_AUTH LIMIT_RESET_HEADER --fail",
			"hidden GRPC_MAX THROTTLEKIT_"},
		{"--fail=open --throttlekit-config=" + policies,
			"concurrency.aggregate THROTTLEKIT_REDIS", "hidden REDIS_AUTH --fail SHADOW_MODE"},
	} {
		got := leased(t, "", append([]string{"agent", "--check"}, strings.Fields(c.flags)...)...)
		if got.Code != 0 || !strings.Contains(got.Out, "is valid") {
			t.Errorf("%s: got %+v", c.flags, got)
		}
		for _, word := range strings.Fields(c.named + " " + c.unnamed) {
			if strings.Contains(got.Err, word) != slices.Contains(strings.Fields(c.named), word) {
				t.Errorf("%s: %s is wrongly named or missing in\n%s", c.flags, word, got.Err)
			}
		}
	}
}
