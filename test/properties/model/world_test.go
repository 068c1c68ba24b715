package model

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admission"
	"github.com/leased-io/leased/client/wallet"
	"github.com/leased-io/leased/node"
	"github.com/leased-io/leased/test/testcluster"
)

const (
	// prompt is the longest time that counts as immediate. A round trip takes no virtual time.
	prompt = 100 * time.Millisecond
	// notifyTime is how long a connected client may take to learn of a change.
	notifyTime = 200 * time.Millisecond
	// reconnectTime is how long a client may take to catch up after an outage.
	reconnectTime = 15 * time.Second
)

// result is the outcome of a script.
type result struct {
	Property, Message string          // of the first violation that is not a known fault
	Known             map[string]bool // the known faults that occurred
	Transcript        string
	Skipped           bool // the true clock has skipped time
	counts
}

// counts say what scripts have exercised.
type counts struct {
	Exact     int   // the requests to which the lower bound applied
	Served    int   // the requests that had to be served after an edit
	Recalls   int   // the requests that took an account's last credits beside leases
	Lawful    int   // the requests that had to be served after a disaster
	Uncertain int64 // the uncertain credits in the usage reports
	Contended int64 // the credits that the operation contend has admitted
	// FailedOpen counts the admissions that failed open, each time that a usage report must have one.
	FailedOpen int

	// The trace checker counts these.
	Credits   int64 // the admitted credits
	FromParts int64 // those of them that came from parts
	Direct    int64 // the direct grants
	Epochs    int64 // the leaders' epochs
}

func (c *counts) add(more counts) {
	c.Exact += more.Exact
	c.Served += more.Served
	c.Recalls += more.Recalls
	c.Lawful += more.Lawful
	c.Uncertain += more.Uncertain
	c.Contended += more.Contended
	c.FailedOpen += more.FailedOpen
	c.Credits += more.Credits
	c.FromParts += more.FromParts
	c.Direct += more.Direct
	c.Epochs += more.Epochs
}

// world is the system under test together with its model. Only the script's goroutine uses it.
type world struct {
	t *testing.T
	result
	step step // the current one

	clock          *trueClock
	recording      *recording
	cluster        *testcluster.Cluster
	nodes          []string
	stores         map[string]*node.Stores // by node
	spareNodes     int                     // the nodes that a script may add
	usesDataDirs   bool                    // instead of stores in memory
	countsDowntime bool
	wrongClocks    bool // a node's wall clock has been wrong
	restores       int
	// restoredAt is the time of the last restore, whose gap in the usage history begins no earlier
	// than earliestGap.
	restoredAt, earliestGap time.Time

	down             bool
	lastEntry        time.Time     // during an outage: the earliest time that the log can end at
	healedAt         time.Time     // when the last partition between nodes ended
	allRebooted      bool          // during an outage: every host has rebooted
	onlyLaggingHosts bool          // during an outage: see runningHostsLag
	delay            time.Duration // see instant
	calendar         calendarLag
	hadAlignedInline bool // a restore keeps such a budget, although the model forgets it

	disturbed time.Time // the last disturbAll, as instant.earliest
	indebted  bool      // usage may exceed what was admitted, which ends the lower bound
	operators map[string]*client.Client
	processes map[string]*process
	fleet     *fleet // nil unless the script has disasterOperations

	expiryDelay time.Duration // by how much failures have postponed overrides and blocks
	expiries    int           // how many overrides and blocks have expired
	// expiriesLogged is the virtual time by which the log has the expiries of the last skip.
	expiriesLogged time.Time

	policies map[string]*policy
	removed  map[string][]*limit        // by budget: limits whose usage a successor inherits
	history  map[string][]budget.Budget // by budget: every definition that it has had
	saved    *backup
	resumed  bool // long limits do not wait for the last restore's lost leases

	sources     map[string]*source   // by path
	documents   map[string]documents // by budget
	latestTexts map[string]*text     // by budget
	// editedUntil is when the exact counters of a budget apply again, as instant.earliest.
	editedUntil map[string]time.Time

	virtualKeys map[string]access.VirtualKey // by name
	keyCopy     keyCopy

	usage          map[series][]charge // what the usage history must have
	usageInexact   bool                // the history may have more, and not mark it as uncertain
	leasesStranded bool                // the history may also have uncertain credits
	sessionsLost   bool                // a limiter has ended without a last report, so its marks stay
	spend          spendBooks

	creditRequests []creditRequest
	closes         int // how often a limiter or client was closed

	inline               map[string]*policy // the limits that requests have passed
	inlineUncountedUntil time.Time

	calls    sync.WaitGroup
	mu       sync.Mutex
	finished []*request // guarded by mu: not judged yet
	admitted []*request
	requests []*request // all that have begun
}

// process is a program with one client.
type process struct {
	name      string
	client    *client.Client
	limiters  map[string]*handle
	service   *admission.Service
	reporter  *wallet.Reporter // of the client that paid last
	served    map[caller]bool  // for which the service may have a limiter
	link      link
	isolated  bool
	revoked   string    // "token", "permission" or ""
	syncedAt  time.Time // from then on it knows the configuration, if it is connected
	resumedAt time.Time // the end of the latest skip
	// missedEdit reports that its limiters may still enforce an earlier definition of a budget.
	missedEdit bool
	// reportedUntil is the time up to which the cluster knows its admissions from parts.
	reportedUntil time.Time
}

// play runs a script up to the first violation, and checks its trace and a suffix of it.
func play(t *testing.T, s script) result { return playWith(t, s, traceOptions{suffixes: 1}) }

// playWith is play with other options for the trace.
func playWith(t *testing.T, s script, opts traceOptions) result {
	rec := &recording{traceOptions: opts, dir: t.TempDir()}
	// A search plays many scripts in one test.
	defer os.RemoveAll(rec.dir) //nolint:errcheck // a leftover directory affects no result
	r := simulate(t, s, rec)
	rec.verify(t, &r)
	return r
}

// simulate runs a script in a synctest bubble. The caller must verify the recording.
func simulate(t *testing.T, s script, rec *recording) result {
	var w *world
	synctest.Test(t, func(t *testing.T) {
		w = &world{t: t, result: result{Known: map[string]bool{}}, processes: map[string]*process{},
			policies: map[string]*policy{}, removed: map[string][]*limit{},
			history: map[string][]budget.Budget{}, inline: map[string]*policy{},
			usage: map[series][]charge{}, virtualKeys: map[string]access.VirtualKey{}}
		w.sources, w.documents = map[string]*source{}, map[string]documents{}
		w.latestTexts, w.editedUntil = map[string]*text{}, map[string]time.Time{}
		w.recording, w.spend, w.clock = rec, newSpendBooks(), newTrueClock()
		w.nodes = nodeNames(1)
		if len(s) > 0 && s[0].op.name == "cluster" {
			w.nodes = nodeNames(int(s[0].number("nodes")))
			w.countsDowntime = s[0].get("downtime") == "counted"
		}
		w.spareNodes, w.usesDataDirs = s.count("replace-members")*len(w.nodes), s.count("lose-quorum") > 0
		rec.disabled = s.hasDisasters()
		rec.start(w.clock)
		defer rec.close(t)
		w.newCluster()
		for _, name := range parameters["client"] {
			w.processes[name] = &process{name: name}
			w.newClient(w.processes[name])
		}
		defer w.close()
		w.putAccess()
		w.connect()
		for _, w.step = range s {
			if w.Property != "" {
				break
			}
			w.Transcript += w.step.String() + "\n"
			w.step.op.run(w, w.step)
			w.sleep(0)
		}
		// Closing the clients returns their leases, so a pending calendar leap can end a window at
		// once. The trace checker requires the last admission to be strictly earlier.
		w.sleep(time.Nanosecond)
	})
	return w.result
}

// note adds a comment to the transcript.
func (w *world) note(format string, args ...any) {
	w.Transcript += "\t# " + fmt.Sprintf(format, args...) + "\n"
}

// violate reports a violation of a property by a request, or by the current step if r is nil.
func (w *world) violate(property string, r *request, format string, args ...any) {
	message := fmt.Sprintf(format, args...)
	w.reportViolation(violation{property: property, message: message, request: r})
}

// reportViolation fails the script at the current step, unless the violation is a known fault.
func (w *world) reportViolation(v violation) {
	v.step = w.step
	for name, matches := range knownFaults {
		if matches(v) {
			w.note("known fault %s (%s): %s", name, v.property, v.message)
			w.Known[name] = true
			return
		}
	}
	if w.Property == "" {
		w.note("VIOLATION of %s: %s", v.property, v.message)
		w.Property, w.Message = v.property, v.message
	}
}

func (w *world) check(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatalf("%v, after\n%s", err, w.Transcript)
	}
}

func (w *world) now() instant { return instant{w.clock.now(), w.delay} }

// sleep advances virtual time, and judges the requests that have finished.
func (w *world) sleep(d time.Duration) {
	time.Sleep(d) //nolint:forbidigo // virtual time
	synctest.Wait()
	w.mu.Lock()
	finished := w.finished
	w.finished = nil
	w.mu.Unlock()
	for _, r := range finished { // refunds first: a waiter may have used them at the same instant
		if r.old != nil && (r.err == nil || errors.Is(r.err, client.ErrUnavailable)) {
			r.old.settle(0)
		}
	}
	for _, r := range finished {
		r.end.delay = w.delay
		w.expireOverrides(r.end)
		w.judge(r)
	}
	if w.fleet != nil {
		w.reportFleet()
	}
	w.expireOverrides(w.now())
	w.noteLostShadowReports()
	w.noteRedirectedOutageReports()
	for _, p := range w.processes {
		if !w.down && len(p.limiters)+len(p.served)+len(finished) > 0 {
			w.noteAlignedLeases()
		}
		p.missedEdit = p.missedEdit && !w.inSync(p, w.clock.now())
		if since := w.clock.now().Add(-regionalReportInterval - prompt); w.inSync(p, since) {
			p.reportedUntil = since
		}
	}
}

// connected reports whether a process could reach the cluster, and nothing changed, since a time.
func (w *world) connected(p *process, since time.Time) bool {
	return !w.down && !p.isolated && !since.Before(p.syncedAt)
}

// inSync reports whether a process has known the present configuration since a time.
func (w *world) inSync(p *process, since time.Time) bool {
	return w.connected(p, since) && p.revoked == ""
}

// unsync notes that a process may have an outdated view until a time.
func (p *process) unsync(until time.Time) {
	if until.After(p.syncedAt) {
		p.syncedAt = until
	}
}

func (w *world) unsyncAll(until time.Time) {
	for _, p := range w.processes {
		p.unsync(until)
	}
}

// nodeNames returns the IDs of a test cluster's first nodes.
func nodeNames(n int) (names []string) {
	for i := range n {
		names = append(names, fmt.Sprint("n", i+1))
	}
	return names
}

// dataDir returns the data directory of a node of the present cluster.
func (w *world) dataDir(id string) string {
	return filepath.Join(w.recording.dir, fmt.Sprint("data", w.recording.clusters), id)
}

// configureTiming slows the idle timers down, which are most of the test's CPU time.
func (w *world) configureTiming(cfg *node.Config) {
	cfg.HeartbeatTimeout, cfg.LeaderLeaseTimeout = 2*time.Second, 2*time.Second
	cfg.CommitTimeout = notifyTime / 3 // a follower learns of a commit within twice this
}

func (w *world) newCluster() {
	traceDir := w.recording.newCluster()
	w.stores = map[string]*node.Stores{}
	configure := func(cfg *node.Config) {
		w.stores[cfg.ID] = cfg.Stores
		if w.usesDataDirs {
			cfg.Stores, cfg.DataDir = nil, w.dataDir(cfg.ID)
		}
		if !w.recording.disabled {
			cfg.TraceDir = filepath.Join(traceDir, cfg.ID)
		}
		cfg.TraceClock = w.recording.clock
		cfg.TraceRotateEvery = cmp.Or(w.recording.rotateEvery, usualRotateEvery)
		w.configureTiming(cfg)
		// Frequent snapshots make a restart read both a snapshot and the log.
		cfg.SnapshotInterval, cfg.SnapshotThreshold = 5*time.Second, 16
		cfg.CountDowntime, cfg.AccountMemory = w.countsDowntime, node.MinAccountMemory
		id, uptime := cfg.ID, cfg.Clock
		cfg.Wall = func() time.Time { return w.clock.nodeWall(id) }
		cfg.Clock = func() time.Duration {
			skipped, _ := w.clock.skipped(time.Now())
			return uptime() + skipped
		}
	}
	w.cluster = testcluster.New(w.t,
		testcluster.Config{Nodes: len(w.nodes), Spares: w.spareNodes, Configure: configure})
	w.connectOperators()
}

// connectOperators follows a start or an election.
func (w *world) connectOperators() {
	for _, c := range w.operators {
		_ = c.Close(w.t.Context()) // has nothing to return
	}
	w.operators = map[string]*client.Client{}
	for _, name := range []string{"operator", "developer", "backup"} {
		w.operators[name] = w.cluster.Client(client.WithToken(name), client.TokenInPlainText())
	}
	// Elections take a random time. Waiting for a whole second keeps that out of the windows.
	now := w.clock.now()
	time.Sleep(now.Truncate(time.Second).Add(time.Second).Sub(now)) //nolint:forbidigo // virtual time
}

// clientOptions returns the token, the clock and a new trace for a client of the named process.
func (w *world) clientOptions(name string) []client.Option {
	return append(w.clock.clientOptions(), client.WithTrace(w.recording.newClient()),
		client.WithToken("client"+name), client.TokenInPlainText())
}

func (w *world) newClient(p *process) {
	options := w.clientOptions(p.name)
	if p.name != homeClient {
		options = append(options, client.Regional())
	}
	var err error
	p.client, err = client.New(w.cluster.Endpoints()[:len(w.nodes)], append(options,
		client.WithDialOptions(grpc.WithContextDialer(p.link.dial)))...)
	w.check(err)
	p.limiters = map[string]*handle{}
	p.service, p.served = newService(p.client), map[caller]bool{}
}

// close ignores the errors, which occur during an outage.
func (p *process) close(ctx context.Context) {
	_ = p.service.Close(ctx)
	_ = p.client.Close(ctx)
}

// connect lets the processes that are not partitioned reach the cluster.
func (w *world) connect() {
	for _, p := range w.processes {
		if !p.isolated {
			p.link.connect(w.cluster)
		}
	}
}

func (w *world) close() {
	w.stopSources("")
	if w.fleet != nil {
		close(w.fleet.stop)
		w.fleet.running.Wait()
	}
	for _, p := range w.processes {
		p.close(context.Background())
	}
	w.calls.Wait()
}

// link is the network between one process and the cluster.
type link struct {
	mu    sync.Mutex
	to    *testcluster.Cluster // nil while the link is cut
	conns []net.Conn
	// rehearsal, unless it is nil, answers at the addresses at which no node of the cluster runs.
	rehearsal *testcluster.Cluster
}

func (l *link) dial(ctx context.Context, endpoint string) (net.Conn, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.to == nil {
		return nil, errors.New("network is unreachable")
	}
	conn, err := l.to.Dial(ctx, endpoint)
	if err != nil && l.rehearsal != nil {
		conn, err = l.rehearsal.Dial(ctx, l.rehearsal.Endpoint("n1"))
	}
	if err == nil {
		l.conns = append(l.conns, conn)
	}
	return conn, err
}

func (l *link) connect(to *testcluster.Cluster) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.to = to
}

func (l *link) rehearse(c *testcluster.Cluster) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.rehearsal = c
}

func (l *link) cut() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, conn := range l.conns {
		_ = conn.Close() // may be closed already
	}
	l.to, l.conns = nil, nil
}
