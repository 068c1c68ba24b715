package spend

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"google.golang.org/grpc"

	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/client/llm"
	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/gateway"
	"github.com/leased-io/leased/internal/budgetfile"
	"github.com/leased-io/leased/node"
	"github.com/leased-io/leased/spec/twin"
	"github.com/leased-io/leased/test/jepsen-lite/sim/hosts"
	"github.com/leased-io/leased/test/provider"
	"github.com/leased-io/leased/test/testcluster"
	"github.com/leased-io/leased/trace"
)

// The dollar budgets. Each selects its account by the label of the same name.
const (
	failClosed = "closed"
	parent     = "parent" // it fails closed too, and its child has an account for each member
	failOpen   = "open"
	shadow     = "shadow"
)

const budgetFile = `
budgets:
  - {name: closed, key: "{closed}", limits: [{metric: microdollars, amount: %[1]d, align: month}]}
  - name: by-model
    key: "{closed}/{model}"
    parent: closed
    limits: [{metric: microdollars, amount: 1_000_000_000, kind: sliding, per: 24h}]
  - {name: parent, key: "{parent}", limits: [{metric: microdollars, amount: %[1]d, align: month}]}
  - name: member
    key: "{parent}/{member}"
    parent: parent
    limits: [{metric: microdollars, amount: %[1]d, align: month}]
  - name: open
    key: "{open}"
    degraded: open
    limits: [{metric: microdollars, amount: %[1]d, align: month}]
  - name: shadow
    key: "{shadow}"
    mode: shadow
    limits: [{metric: microdollars, amount: %[1]d, align: month}]
  - {name: upstream, degraded: open, limits: [{metric: tokens, amount: 100_000_000, per: 1m}]}
`

// options are the settings of a platform.
type options struct {
	Nodes       int
	Budget      int64 // of each team, in microdollars per month
	MaxWait     time.Duration
	Hierarchy   bool // requests are charged to a child of the fail-closed budget
	TokenLimits bool // deployments have a rate limit
	Hard        bool // the overshoot mode is hard instead of bounded
}

// platform is a cluster, three gateways and their providers.
type platform struct {
	options
	history
	t        *testing.T
	cluster  *testcluster.Cluster
	admin    *admin.Client
	logs     map[string]raft.LogStore // by node
	traceDir string
	tokens   map[*team]string
	gateways [3]atomic.Pointer[process]
	traffic  sync.WaitGroup // the callers that run during the faults
}

// process is one run of a gateway.
type process struct {
	gateway *gateway.Gateway
	config  gateway.Config
	callers *http.Transport
	// clusterLink leads to the cluster, and httpLink to callers and providers.
	clusterLink, httpLink link

	// Only the test's goroutine uses these.
	outages outages
	killed  time.Time // zero while it runs
}

func newPlatform(t *testing.T, o options) *platform {
	t.Helper()
	p := &platform{options: o, t: t, logs: map[string]raft.LogStore{}, traceDir: t.TempDir(),
		tokens:  map[*team]string{},
		history: history{results: newResults(), cache: map[cacheKey][]*call{}}}
	configure := func(c *node.Config) {
		p.logs[c.ID], c.TraceDir = c.Stores.Logs, p.traceDir
		c.TraceRotateEvery = 211
		c.TraceClock = trace.Clock{Name: "bubble", Now: func() int64 { return time.Now().UnixNano() }}
		// With the defaults, idle replication would take most of the CPU time.
		c.CommitTimeout = time.Second
		c.HeartbeatTimeout, c.LeaderLeaseTimeout = time.Second, time.Second
	}
	p.cluster = testcluster.New(t, testcluster.Config{Nodes: o.Nodes, Configure: configure})
	p.putBudgets()
	p.admin = p.cluster.Admin()
	var keys []access.VirtualKey
	for _, team := range allTeams {
		key, token := admin.NewVirtualKey(team.name)
		key.Labels = map[string]string{team.budget: team.payer().name, "member": team.name}
		key.AllowFiles, key.AllowBatches = true, true
		keys, p.tokens[team] = append(keys, key), token
	}
	p.must(p.admin.CreateVirtualKeys(t.Context(), keys, nil))
	for i := range p.gateways {
		p.startGateway(i)
	}
	return p
}

func (p *platform) putBudgets() {
	budgets, err := budgetfile.Parse(fmt.Appendf(nil, budgetFile, p.Budget))
	p.must(err)
	p.cluster.Put(budgets...)
}

func (p *platform) must(err error) {
	p.t.Helper()
	if err != nil {
		p.t.Fatal(err)
	}
}

func (p *platform) startGateway(slot int) {
	g := &process{config: gateway.DefaultConfig()}
	upstream := provider.Pipe(p.t, http.HandlerFunc(p.serveProvider))
	upstream.DialContext = g.httpLink.wrap(upstream.DialContext)
	g.config.Base, g.config.VirtualKeys, g.config.MaxWait = upstream, true, p.MaxWait
	if p.Hard {
		g.config.Overshoot = llm.OvershootHard
	}
	g.config.LegacyObjectTeams = []string{"*"} // the calls have invented file IDs
	g.config.Client = p.cluster.Client(client.WithDialOptions(grpc.WithContextDialer(
		func(ctx context.Context, endpoint string) (net.Conn, error) {
			if g.clusterLink.is(linkDown) {
				return nil, errLinkDown
			}
			return g.clusterLink.attach(p.cluster.Dial(ctx, endpoint))
		})))
	var err error
	g.gateway, err = gateway.Open(p.t.Context(), p.withRouting(g.config, "east", false))
	p.must(err)
	p.t.Cleanup(g.kill)
	g.callers = provider.Pipe(p.t, g.gateway)
	g.callers.DialContext = g.httpLink.wrap(g.callers.DialContext)
	p.processes = append(p.processes, g)
	p.gateways[slot].Store(g)
}

// withRouting adds the reloadable settings: a provider has a deployment in region, and a backup.
func (p *platform) withRouting(c gateway.Config, region string, roundRobin bool) gateway.Config {
	var err error
	c.Prices, err = llm.LoadPrices("testdata/prices.yaml")
	p.must(err)
	for _, name := range []string{failClosed, "member", failOpen, shadow} {
		if name == failClosed && p.Hierarchy {
			name = "by-model"
		}
		c.Limits = append(c.Limits, gateway.Limit{Budget: name, MissingLabel: gateway.MissingLabelSkip})
	}
	for _, vendor := range []string{"anthropic", "openai", "gemini"} {
		route := gateway.Route{RoundRobin: roundRobin}
		for _, a := range apis {
			if a.provider == vendor {
				route.Models = append(route.Models, a.model)
			}
		}
		for _, name := range []string{vendor + "." + region, vendor + ".backup"} {
			d := gateway.Deployment{Name: name, Upstream: &url.URL{Scheme: "http", Host: name + ".test"},
				Key: func() string { return name }}
			if d.Provider, _ = dialect.Named(vendor); p.TokenLimits {
				d.Budget = "upstream"
			}
			c.Deployments, route.Deployments = append(c.Deployments, d), append(route.Deployments, name)
		}
		c.Routes = append(c.Routes, route)
	}
	return c
}

// kill ends a gateway as SIGKILL would. It cuts the links first, so that nothing is flushed.
func (g *process) kill() {
	if !g.killed.IsZero() {
		return
	}
	g.killed = time.Now()
	g.outages = append(g.outages, interval{g.killed, g.killed.AddDate(1, 0, 0)})
	g.clusterLink.set(linkDown)
	g.httpLink.set(linkDown)
	ctx, cancel := context.WithTimeout(context.Background(), time.Millisecond)
	defer cancel()
	_, _ = g.gateway.Close(ctx), g.config.Client.Close(ctx) // they only stop the goroutines
}

// restartGatewaysAfter lets a long time pass without gateways, which would only take CPU time.
func (p *platform) restartGatewaysAfter(d time.Duration) {
	for _, g := range p.processes {
		g.kill()
	}
	p.pause(d)
	for slot := range p.gateways {
		p.startGateway(slot)
	}
}

func (p *platform) hasKilledGateway() bool { return len(p.processes) > len(p.gateways) }

// readUsage reads the usage history, as leased usage does.
func (p *platform) readUsage() (sample, error) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	s := sample{interval: interval{from: time.Now()}, usage: map[account]usage{}}
	for _, name := range []string{failClosed, parent, failOpen, shadow} {
		page, err := p.admin.Usage(ctx, name, admin.UsageQuery{Hourly: true})
		if err != nil {
			return s, err
		}
		for _, row := range page.Rows {
			a := account{row.Key, row.Start.Month()}
			u := s.usage[a]
			s.usage[a] = usage{u.used + int64(row.Used), u.estimated + int64(row.Estimated)}
		}
	}
	s.to = time.Now()
	return s, nil
}

// checkCluster stops the cluster. It replays the log with the state machine's invariants, and gives
// the nodes' traces to the trace checker.
func (p *platform) checkCluster() {
	const checkEvery = 16 // entries; a check takes longer than an entry
	log := p.logs[p.cluster.Leader()]
	for _, id := range p.cluster.Running() {
		p.cluster.Stop(id)
	}
	last, err := log.LastIndex()
	p.must(err)
	replica := fsm.NewFSM(nil)
	for index := uint64(1); index <= last; index++ {
		var entry raft.Log
		if p.must(log.GetLog(index, &entry)); entry.Type == raft.LogCommand {
			replica.Apply(entry.Index, entry.Term, entry.Data)
		}
		if (last-index)%checkEvery == 0 {
			replica.View(func(s *fsm.State) { err = fsm.Check(s) })
			p.must(err)
		}
	}
	files, err := filepath.Glob(filepath.Join(p.traceDir, "*"))
	p.must(err)
	report, err := twin.Check(files, twin.Options{})
	p.must(err)
	// Gateways trace no admissions from holds. The bill checks those instead.
	onlyLog := len(report.Reasons) == 1 && strings.Contains(report.Reasons[0], "no admission")
	if report.Violation != nil || report.Verdict != twin.Valid && !onlyLog {
		p.t.Errorf("the trace is %s: %v %v", report.Verdict, report.Violation, report.Reasons)
	}
	p.must(hosts.VerifySuffix(files, report.LastIndex, twin.Options{}))
}

// sleep waits in virtual time, and reports whether ctx has outlasted the wait.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
	return ctx.Err() == nil
}
