package agent

import (
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/budget/access"
)

// An agent with only --require-token serves nobody, so each message must name the next step.
func TestRequiredTokensNameEachMissingStep(t *testing.T) {
	inBubble(t, func(t *testing.T, f *fixture) {
		write(t, f.path(), budgetsOf("api=4"))
		f.config.Admission.RequireToken = true
		f.start()
		wantWarning := func(text string) {
			t.Helper()
			f.agent.WarnIfNoTokenWorks(t.Context())
			if log := f.log.String(); !strings.Contains(log, text) {
				t.Errorf("want %q in the log, got\n%s", text, log)
			}
		}
		wantWarning("--token-file")
		f.want(401, "leased access apply", "/v1/check", checkAPI, asWeb...)

		f.putAccess(access.Client{Name: "web", Lease: []access.Scope{{Budget: "*"}}})
		sleep(5 * time.Second)
		wantWarning("the cluster rejects the agent")
		f.want(403, "--token-file", "/v1/check", checkAPI, asWeb...)
	})
}
