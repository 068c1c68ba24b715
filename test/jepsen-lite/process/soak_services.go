//go:build linux

package process

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/test/provider"
)

//go:embed testdata/soak-budgets.yaml
var serviceBudgets string

// gatewayConfig takes the URL of the fake provider.
const gatewayConfig = `prices: prices.yaml
deployments:
  - {name: fake, upstream: %q, provider: openai, key_file: provider.key, budget: provider}
routes: [{models: ["gpt-*"], deployments: [fake]}]
limits: [{budget: spend}]
`

// The prices of the fake provider, in microdollars per token.
const inputPrice, outputPrice = 2, 10

// services are the agents and the gateway of a soak, and their callers. They run for the whole
// soak, so that slow growth shows.
type services struct {
	agents   []*service
	gateway  *service
	provider *provider.Server
	upstream *httptest.Server

	virtualKeys int                    // the number created so far
	token       atomic.Pointer[string] // of the newest virtual key

	callers     []*caller
	stopCallers context.CancelFunc
	running     sync.WaitGroup
}

// service is an agent or a gateway process.
type service struct {
	proc            *proc
	url, metricsURL string
}

func (v *services) all() []*service { return append([]*service{v.gateway}, v.agents...) }

// startServices starts two agents, a gateway and their callers. After an error, the processes end
// with the stage.
func (s *stage) startServices(ctx context.Context) (err error) {
	v := &s.services
	v.provider = provider.New(provider.Config{})
	v.upstream = httptest.NewServer(v.provider)
	if err := s.configureServices(); err != nil {
		return err
	}
	for _, name := range []string{"agent-1", "agent-2"} {
		agent, err := s.startService(name, "--http-listen", "agent", "--listen", "127.0.0.1:0",
			"--trace-dir", s.current().dir, "--trace-run", s.current().name)
		if err != nil {
			return err
		}
		v.agents = append(v.agents, agent)
	}
	v.gateway, err = s.startService("gateway", "--listen", "gateway",
		"--config", filepath.Join(s.o.Scratch, "gateway.yaml"),
		"--spend-journal", filepath.Join(s.o.Scratch, "spend-journal"))
	if err != nil {
		return err
	}
	ctx, v.stopCallers = context.WithCancel(ctx)
	v.callers = v.newCallers()
	for _, c := range v.callers {
		v.running.Go(func() { c.run(ctx) })
	}
	for _, p := range v.all() {
		v.running.Go(func() { s.levels.scrapeService(ctx, p) })
	}
	return nil
}

// configureServices writes the services' files, and creates their budgets and keys.
func (s *stage) configureServices() error {
	for name, content := range map[string]string{
		"budgets.yaml": serviceBudgets,
		"gateway.yaml": fmt.Sprintf(gatewayConfig, s.services.upstream.URL),
		"provider.key": "provider-secret",
		"prices.yaml": fmt.Sprintf("prices: [{model: gpt-4o, input: %d, output: %d}]",
			inputPrice, outputPrice),
	} {
		if err := os.WriteFile(filepath.Join(s.o.Scratch, name), []byte(content), 0o600); err != nil {
			return err
		}
	}
	_, applyErr := s.leased("budget", "apply", "-f", filepath.Join(s.o.Scratch, "budgets.yaml"))
	_, blockErr := s.leased("key", "block", "tenants", blockedTenant)
	_, keyErr := s.rotateVirtualKey()
	return errors.Join(applyErr, blockErr, keyErr)
}

// startService starts leased with args, and waits until it is ready. listenFlag is the flag for
// the address that callers use.
func (s *stage) startService(name, listenFlag string, args ...string) (*service, error) {
	port, portErr := s.reservePort()
	metricsPort, metricsErr := s.reservePort()
	certErr := s.certs.equip(s.tlsDir(name), name, false)
	if err := errors.Join(portErr, metricsErr, certErr); err != nil {
		return nil, err
	}
	h := s.fleets[0].host
	address, metrics := hostPort(h.address, port), hostPort(h.address, metricsPort)
	args = append(args, listenFlag, address, "--metrics-listen", metrics,
		"--endpoints", strings.Join(s.endpoints(), ","), "--tls-dir", s.tlsDir(name))
	p, err := startProc(h, s.logs(), name, append([]string{s.o.Leased}, args...))
	if err != nil {
		return nil, err
	}
	probe := &http.Client{Timeout: scrapeTimeout, Transport: &http.Transport{DisableKeepAlives: true}}
	started := &service{proc: p, url: "http://" + address, metricsURL: "http://" + metrics}
	return started, s.await(s.ctx, foundBound, name+" to be ready", func() (bool, string) {
		_, err := values(s.ctx, probe, started.metricsURL+"/readyz")
		return err == nil, fmt.Sprint(err)
	})
}

// stopServices stops the callers and then the processes, and checks the recorded spend.
func (s *stage) stopServices() {
	v := &s.services
	v.stopCallers()
	v.running.Wait()
	for _, p := range v.all() {
		if p.proc.died() {
			s.fail(judgeProcesses, "%s ended by itself: %v", p.proc.name, p.proc.err)
		} else if err := p.proc.end(stopBound); err != nil {
			s.fail(judgeStop, "%v", err)
		}
	}
	v.upstream.Close()
	s.checkSpend()
}

// checkSpend compares the usage history with the provider's bill.
func (s *stage) checkSpend() {
	ctx, cancel := context.WithTimeout(s.ctx, commandTimeout)
	defer cancel()
	page, err := s.admin.Admin().Usage(ctx, "spend", admin.UsageQuery{Sum: true})
	if err != nil {
		s.fail(judgeLedger, "read the recorded spend: %v", err)
		return
	}
	var recorded, billed int64
	for _, row := range page.Rows {
		recorded += int64(row.Used)
	}
	for _, e := range s.services.provider.Ledger() {
		billed += e.Input*inputPrice + e.Output*outputPrice
	}
	if recorded != billed || billed == 0 {
		s.fail(judgeLedger, "the cluster recorded %d microdollars, and the provider billed %d",
			recorded, billed)
	}
	s.out.figure(judgeLedger, "%d microdollars recorded and billed", billed)
}
