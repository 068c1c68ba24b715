package agent

import (
	"context"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/leased-io/leased/client"
)

func (f *fixture) writeKeys(keys string) {
	write(f.t, f.config.BudgetFiles[0], "budgets: [{name: b, keyed: true, "+
		"limits: [{metric: requests, amount: 9, per: 1d}], keys: {"+keys+"}}]")
}

// Each start of an agent renewed the temporary settings of its files, so scaling up blocked
// customers again.
func TestAStartRenewsNoTemporarySetting(t *testing.T) {
	inBubble(t, func(t *testing.T, f *fixture) {
		const blocked, raised = `{"budget": "b", "key": "x"}`, `{"budget": "b", "key": "y"}`
		f.writeKeys("x: {blocked: true, blocked_for: 30s}, " +
			"y: {limits: [{metric: requests, amount: 50, for: 30s}]}")
		f.start()
		f.want(429, `"key_blocked":true`, "/v1/check", blocked)
		f.want(200, `"limit":50,`, "/v1/check", raised)
		sleep(time.Minute)

		second := newFixture(t, f.cluster)
		second.config.BudgetFiles = f.config.BudgetFiles
		second.start()
		second.want(200, "", "/v1/check", blocked)
		second.want(200, `"limit":9,`, "/v1/check", raised)

		f.writeKeys("x: {blocked: true, blocked_for: 1h}")
		sleep(reloadTime)
		second.want(429, "blocked", "/v1/check", blocked)
	})
}

func TestATemporaryBlockSurvivesAnInterruptedStart(t *testing.T) {
	inBubble(t, func(t *testing.T, f *fixture) {
		f.options = append(f.options, client.WithDialOptions(grpc.WithChainUnaryInterceptor(func(
			ctx context.Context, method string, req, reply any, cc *grpc.ClientConn,
			invoke grpc.UnaryInvoker, opts ...grpc.CallOption,
		) error {
			if strings.HasSuffix(method, "/SetKeys") {
				return status.Error(codes.Unavailable, "the request is lost")
			}
			return invoke(ctx, method, req, reply, cc, opts...)
		})))
		f.writeKeys("x: {blocked: true, blocked_for: 1h}")
		f.start()
		f.stop()
		second := newFixture(t, f.cluster)
		second.config.BudgetFiles = f.config.BudgetFiles
		second.start()
		second.want(429, "blocked", "/v1/check", `{"budget": "b", "key": "x"}`)
	})
}

func TestKeySettingsWithoutEffectAreLogged(t *testing.T) {
	inBubble(t, func(t *testing.T, f *fixture) {
		f.writeKeys("x: {blocked: true}, y: {blocked: true}")
		f.start()
		f.want(200, "", "/v1/auth/b/key=header:K,ip", "", "X-Forwarded-For", "192.0.2.1")
		if log := f.log.String(); strings.Contains(log, "level=WARN") {
			t.Errorf("got warnings about sound keys:\n%s", log)
		}
		f.writeKeys(`x: {blocked: false}, "192.0.2.7:80": {blocked: true}, ` +
			"2001:db8::/48: {limits: [{metric: requests, amount: 5}]}")
		sleep(reloadTime)
		var warnings string
		for line := range strings.Lines(f.log.String()) {
			if strings.Contains(line, "level=WARN") {
				warnings += line
			}
		}
		if strings.Contains(warnings, "2001:db8::") {
			t.Errorf("got a warning about the override of a network:\n%s", warnings)
		}
		for _, want := range []string{"has a port", `unblocked: \"x\", \"y\"`} {
			if !strings.Contains(warnings, want) {
				t.Errorf("no warning contains %q:\n%s", want, warnings)
			}
		}
	})
}

// A file used to match an address only in a rule's first alternative, and a network never.
func TestAFileNamesCallersBehindAProxy(t *testing.T) {
	inBubble(t, func(t *testing.T, f *fixture) {
		ask := func(status int, address string, headers ...string) {
			t.Helper()
			f.want(status, "", "/v1/auth/b/key=header:K,ip", "",
				append(headers, "X-Forwarded-For", address)...)
		}
		f.writeKeys("192.0.2.1: {blocked: true}, 10.0.0.0/8: {blocked: true}, " +
			`"2001:db8::1": {blocked: true}, "%2:192.0.2.2": {blocked: true}`)
		f.start()
		blocked := []string{"192.0.2.1", "10.1.2.3", "2001:db8::2", "192.0.2.2"}
		for _, address := range blocked {
			ask(429, address)
		}
		ask(200, "192.0.2.3", "K", "192.0.2.1")
		f.writeKeys("")
		sleep(reloadTime)
		for _, address := range blocked {
			ask(200, address)
		}
	})
}
