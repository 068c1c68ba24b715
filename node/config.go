package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/hashicorp/raft"
	oteltrace "go.opentelemetry.io/otel/trace"

	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/internal/browserguard"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/node/internal/raftio"
	"github.com/leased-io/leased/trace"
	"github.com/leased-io/leased/transport"
)

const (
	// MaxVoters bounds BootstrapExpect: every commit waits for a majority of them.
	MaxVoters = 9
	// maxIDLen and maxHostLen keep a member's gossip metadata within memberlist's 512 bytes.
	maxIDLen   = 64
	maxHostLen = 128
	// MinTrailingLogs is the fewest entries that a log may keep behind a snapshot. It is more than a
	// leader sends again to a follower whose answers were lost, though it has applied the entries: 64
	// in a message, and a pipeline of messages. With fewer, hashicorp/raft installs a snapshot that
	// is older than the follower's state, and the follower stops with "log not found".
	MinTrailingLogs = raftio.MinTrailingLogs
	// minHeartbeat is the shortest timeout that raft accepts.
	minHeartbeat = 5 * time.Millisecond
)

// The values of Config.LogStore.
const (
	// LogStoreBolt keeps the log in one file of pages, with two syncs for each append. It is the
	// default on Windows.
	LogStoreBolt = raftio.Bolt
	// LogStoreWAL keeps the log in files that are only appended to, with one sync for each append. It
	// is the default on the other systems.
	LogStoreWAL = raftio.WAL
)

// Config says how to run one node. Start from DefaultConfig.
type Config struct {
	// ID names the node for ever, since its votes are counted under it: 1..64 of a-z A-Z 0-9 . _ -.
	// Empty: the id that DataDir keeps. A new directory gets one that begins with the host's name.
	ID string
	// DataDir holds the log, the snapshots and the node's id. One running node at a time.
	DataDir string
	// LogStore is where the log is kept: LogStoreBolt or LogStoreWAL. It cannot be changed for a data
	// directory that has a log. Empty: the store that DataDir has, and the default for a new one.
	LogStore string

	// ListenAPI, ListenRaft and ListenGossip are host:port; port 0 picks one. An empty
	// ListenGossip runs without gossip: then BootstrapExpect is 1, or Peers names everyone, or
	// there is a Directory.
	ListenAPI, ListenRaft, ListenGossip string
	// AdvertiseHost is the name or IP address under which the others reach this node, on the
	// ports above. Empty: the host of each address, which then must not be a wildcard. Raft keeps a
	// name as it is, so that a node may come back with another IP address.
	AdvertiseHost string
	// AdvertiseAPI, AdvertiseRaft and AdvertiseGossip are host:port under which the others reach this
	// node where that is not what it listens on, as behind a port mapping. Empty: AdvertiseHost and
	// the port that it listens on.
	AdvertiseAPI, AdvertiseRaft, AdvertiseGossip string
	// TLSDir has the node's certificates: ca.crt, tls.crt and tls.key. Then other nodes and clients
	// connect by TLS, and show certificates of their own. The files are read again when they change.
	// Empty: plain text.
	TLSDir string
	// TLSOptional takes plain text as well, and speaks it with members that take no TLS: for the time
	// in which a cluster changes from one to the other.
	TLSOptional bool
	// TLSTokenAuth accepts API clients that have a token and no certificate, while access control is
	// in force. Nodes still authenticate each other by certificate. It needs TLSDir.
	TLSTokenAuth bool
	// Insecure lets the node listen beyond loopback although it does not require TLS, so that anyone
	// who can connect has full access. Without it, Start refuses such addresses.
	Insecure bool
	// AdminToken, if set, returns the token that clients must send while access control is off. It is
	// called once with the API address, after the node has locked DataDir and before it serves. It
	// needs Isolation.
	AdminToken func(apiAddress string) (string, error)
	// ListenHTTP serves the probes and metrics to anyone, and the web UI to the callers that the API
	// accepts; empty: it is off.
	ListenHTTP string
	// AllowedHosts are the host names that ListenHTTP serves on a loopback address, besides
	// localhost. "*" stands for all. Other names are rejected, which defeats DNS rebinding.
	AllowedHosts []string
	// MaxConnections bounds the connections of clients: 0 or more. More are refused, so that raft
	// always has file descriptors left. 0: as many as the process may have, less some for the node.
	MaxConnections int
	// MaxCalls is how many calls a second one client may make: 0 or more. More are refused at once.
	// 0: transport.MaxCalls, which is many times what a busy program makes.
	MaxCalls int

	// BootstrapExpect is the number of servers that found the cluster together, each started
	// with the same number: 0..MaxVoters. 0: this node joins a cluster. It is ignored by a
	// node that has state.
	BootstrapExpect int
	// Join are the gossip addresses, host:port, of some members. They are called until one answers.
	Join []string
	// Isolation replaces ListenRaft for a node that stays alone; nil: other nodes can connect.
	Isolation *Isolation

	// HoldUpgrade keeps the cluster version from rising while this node is a member, so that every
	// node can go back to the release before. A new or older cluster still rises to
	// fsm.MinServingVersion. Without it, the way back ends when all members run the new release.
	HoldUpgrade bool

	// DriftPPM is rho, told to every holder: 0..lease.MaxMaxClockDriftPPM.
	DriftPPM int64

	// HeartbeatTimeout is how long a follower goes without a heartbeat before it stands for
	// election, and the base of an election's own timeout.
	HeartbeatTimeout time.Duration
	// LeaderLeaseTimeout is how long a leader goes without a majority before it steps down:
	// at most HeartbeatTimeout.
	LeaderLeaseTimeout time.Duration
	// CommitTimeout is how soon followers learn of a commit when no other entry follows.
	CommitTimeout time.Duration
	// SnapshotInterval is how often raft checks whether SnapshotThreshold entries were appended since
	// the last snapshot, and takes one if so. The log keeps TrailingLogs entries behind a snapshot:
	// at least MinTrailingLogs. While entries average more than 4 KiB, both numbers are lowered in
	// proportion, but not below MinTrailingLogs. After a snapshot of 4 MiB or more, both are raised to
	// the entries that take half of its size.
	SnapshotInterval  time.Duration
	SnapshotThreshold uint64
	TrailingLogs      uint64

	// Logger takes the node's logs; nil means slog.Default().
	Logger *slog.Logger
	// TraceDir is the directory of the node's rotated trace files; empty: no trace.
	TraceDir string
	// TraceMaxBytes is the disk budget of TraceDir, at least trace.MinMaxBytes; 0 means
	// trace.DefaultMaxBytes.
	TraceMaxBytes int64
	// Run names the cluster's life in traces; empty means "default". The checker does not mix files
	// of different runs, so a cluster that is founded anew needs another name.
	Run string
	// Version of the program, for Status.
	Version string
	// Tracing takes the spans of calls that their callers trace, and of the log entries that these
	// are in; nil: there are none.
	Tracing oteltrace.TracerProvider
	// Clock is the monotonic clock; nil means the host's. Only differences of its readings are used.
	Clock func() time.Duration
	// ClockID names the origin of Clock, such as one boot of a host. Readings under the same ID must
	// be comparable, so that the time between two runs of the node counts. Empty: they are not. It is
	// ignored if Clock is nil.
	ClockID string
	// Wall is the wall clock, for calendar limits and the usage history; nil means time.Now.
	Wall func() time.Time
	// CountDowntime makes limits count the time while every host was off, which only wall clocks know.
	// The bound then assumes that a majority of the voters' wall clocks is correct before and after
	// such a time. DefaultConfig sets it.
	CountDowntime bool
	// AccountMemory is the estimated memory that all accounts may take, in bytes. The lowest value
	// among the members applies to the cluster. 0 means DefaultAccountMemory, or a quarter of the
	// process's cgroup limit or GOMEMLIMIT if that is less.
	AccountMemory int64
	// accountMemoryIsDefault is set if Start has chosen AccountMemory.
	accountMemoryIsDefault bool

	Seams
}

// Seams replace what reaches outside of the process, for tests and simulation. The zero Seams
// replace nothing.
type Seams struct {
	// Stores replace DataDir. The node does not close them.
	Stores *Stores
	// RaftTransport replaces ListenRaft. It must implement raft.WithPreVote. The node closes it if it
	// implements raft.WithClose.
	RaftTransport raft.Transport
	// APIListener replaces ListenAPI. The others are told its address.
	APIListener net.Listener
	// DialAPI connects to another node's API, to forward.
	DialAPI func(ctx context.Context, address string) (net.Conn, error)
	// Peers are all servers of a cluster without gossip, this one among them. Each of them founds the
	// cluster if it has no state.
	Peers []Peer
	// Directory replaces gossip: see there. Nil: ListenGossip or Peers are used.
	Directory *Directory
	// latestRules is the latest version of the state machine's rules that this node says it knows; 0
	// means fsm.LatestVersion. The tests of this package have it play an older release.
	latestRules fsm.Version
	// TraceClock times the events of the trace; the zero value means trace.SystemClock.
	TraceClock trace.Clock
	// TraceRotateEvery also starts a new trace file after every so many entries, unless it is 0.
	TraceRotateEvery int
}

// Stores hold a node's log, its votes and its snapshots.
type Stores struct {
	Logs      raft.LogStore
	Stable    raft.StableStore
	Snapshots raft.SnapshotStore
}

// Peer is one server of a cluster without gossip, and its addresses.
type Peer struct {
	ID, Raft, API string
}

// DefaultConfig returns the defaults: a failover well under two seconds, on machines that may
// be busy for a few hundred milliseconds. DataDir and addresses are left to the caller.
func DefaultConfig() Config {
	return Config{
		Run:                "default",
		DriftPPM:           lease.DefaultMaxClockDriftPPM,
		MaxCalls:           transport.MaxCalls,
		CountDowntime:      true,
		HeartbeatTimeout:   400 * time.Millisecond,
		LeaderLeaseTimeout: 250 * time.Millisecond,
		CommitTimeout:      20 * time.Millisecond,
		SnapshotInterval:   30 * time.Second,
		SnapshotThreshold:  8192,
		TrailingLogs:       8192,
	}
}

// Validate returns all problems, joined, each naming its field and what is allowed; nil if
// there is none.
func (c Config) Validate() error {
	return errors.Join(slices.Concat(
		c.validateIdentity(), c.validateAddresses(), c.validateFounding(), c.validateTiming(),
		c.validateIsolation(),
	)...)
}

func (c Config) validateIdentity() (problems []error) {
	if c.ID != "" && !validID(c.ID) {
		problems = append(problems, bad("ID", c.ID, "must be 1..64 of a-z A-Z 0-9 . _ -"))
	}
	switch {
	case c.DataDir == "" && c.Stores == nil:
		problems = append(problems, bad("DataDir", "", "must name a directory"))
	case c.Stores != nil && c.ID == "":
		problems = append(problems, bad("ID", "", "must be set when there is no DataDir"))
	}
	if c.LogStore != "" && c.LogStore != LogStoreBolt && c.LogStore != LogStoreWAL {
		problems = append(problems, bad("LogStore", c.LogStore,
			fmt.Sprintf("must be %s or %s", LogStoreBolt, LogStoreWAL)))
	}
	if c.DriftPPM < 0 || c.DriftPPM > lease.MaxMaxClockDriftPPM {
		problems = append(problems, bad("DriftPPM", c.DriftPPM,
			fmt.Sprintf("must be 0..%d", lease.MaxMaxClockDriftPPM)))
	}
	if c.TraceMaxBytes != 0 && c.TraceMaxBytes < trace.MinMaxBytes {
		problems = append(problems, bad("TraceMaxBytes", c.TraceMaxBytes,
			fmt.Sprintf("must be 0 or at least %d", trace.MinMaxBytes)))
	}
	if c.AccountMemory != 0 && (fsm.SetCapacity{AccountMemory: c.AccountMemory}).Validate() != nil {
		problems = append(problems, bad("AccountMemory", c.AccountMemory, fmt.Sprintf(
			"must be 0 or %d..%d", fsm.MinAccountMemory, int64(fsm.MaxAccountMemory))))
	}
	return problems
}

func (c Config) validateAddresses() (problems []error) {
	if err := browserguard.ValidateHosts(c.AllowedHosts); err != nil {
		problems = append(problems, fmt.Errorf("config: AllowedHosts %w", err))
	}
	if len(c.AdvertiseHost) > maxHostLen {
		problems = append(problems, bad("AdvertiseHost", c.AdvertiseHost,
			fmt.Sprintf("must have at most %d bytes", maxHostLen)))
	}
	listen := func(field, address, advertised string) {
		host, _, err := net.SplitHostPort(address)
		switch {
		case err != nil:
			problems = append(problems, bad(field, address, "must be host:port"))
		case advertised != "":
			problems = append(problems, checkAdvertised("Advertise"+strings.TrimPrefix(field, "Listen"),
				advertised)...)
		case c.AdvertiseHost != "":
		case host == "" || isUnspecified(host):
			problems = append(problems, bad(field, address,
				"has no host that others can reach: set AdvertiseHost"))
		case len(host) > maxHostLen:
			problems = append(problems, bad(field, address, "has too long a host"))
		}
	}
	if c.APIListener == nil {
		listen("ListenAPI", c.ListenAPI, c.AdvertiseAPI)
	}
	if c.RaftTransport == nil {
		if c.Isolation == nil {
			listen("ListenRaft", c.ListenRaft, c.AdvertiseRaft)
		}
	} else if _, ok := c.RaftTransport.(raftio.Transport); !ok {
		problems = append(problems, bad("RaftTransport", fmt.Sprintf("%T", c.RaftTransport),
			"must support pre-vote: without it a removed node disrupts the cluster"))
	}
	if c.ListenGossip != "" {
		listen("ListenGossip", c.ListenGossip, c.AdvertiseGossip)
	}
	if _, _, err := net.SplitHostPort(c.ListenHTTP); c.ListenHTTP != "" && err != nil {
		problems = append(problems, bad("ListenHTTP", c.ListenHTTP, "must be host:port"))
	}
	if c.TLSOptional && c.TLSDir == "" {
		problems = append(problems, bad("TLSOptional", true, "needs TLSDir"))
	}
	if c.TLSTokenAuth && c.TLSDir == "" {
		problems = append(problems, bad("TLSTokenAuth", true, "needs TLSDir"))
	}
	if c.MaxConnections < 0 {
		problems = append(problems, bad("MaxConnections", c.MaxConnections, "must be 0 or more"))
	}
	if c.MaxCalls < 0 {
		problems = append(problems, bad("MaxCalls", c.MaxCalls, "must be 0 or more"))
	}
	if isUnspecified(c.AdvertiseHost) {
		problems = append(problems, bad("AdvertiseHost", c.AdvertiseHost,
			"must be a host that others can reach"))
	}
	for i, address := range c.Join {
		if _, _, err := net.SplitHostPort(address); err != nil {
			problems = append(problems, bad(fmt.Sprintf("Join[%d]", i), address, "must be host:port"))
		}
	}
	return problems
}

// checkAdvertised returns what is wrong with a host:port that others are to use.
func checkAdvertised(field, address string) []error {
	host, port, err := net.SplitHostPort(address)
	number, notNumber := strconv.ParseUint(port, 10, 16)
	switch {
	case err != nil || notNumber != nil || number == 0 || host == "" || isUnspecified(host):
		return []error{bad(field, address, "must be a host and port that others can reach")}
	case len(host) > maxHostLen:
		return []error{bad(field, address, "has too long a host")}
	}
	return nil
}

// isUnspecified reports whether host is an address such as 0.0.0.0, at which nobody can be reached.
func isUnspecified(host string) bool { return net.ParseIP(host).IsUnspecified() }

func (c Config) validateFounding() (problems []error) {
	if c.BootstrapExpect < 0 || c.BootstrapExpect > MaxVoters {
		problems = append(problems, bad("BootstrapExpect", c.BootstrapExpect,
			fmt.Sprintf("must be 0..%d", MaxVoters)))
	}
	if c.BootstrapExpect == 1 && len(c.Join) > 0 {
		problems = append(problems, bad("BootstrapExpect", c.BootstrapExpect,
			"bootstraps a single-node cluster, but Join names another: use 0 to join it"))
	}
	if c.ListenGossip != "" && c.Directory != nil {
		problems = append(problems, bad("ListenGossip", c.ListenGossip,
			"must be empty with Directory"))
	}
	if len(c.Peers) > 0 && (c.ListenGossip != "" || c.Directory != nil) {
		problems = append(problems, bad("Peers", c.Peers,
			"must be empty with ListenGossip or Directory"))
	}
	if c.ListenGossip != "" {
		return problems
	}
	if len(c.Join) > 0 {
		problems = append(problems, bad("Join", c.Join, "needs ListenGossip"))
	}
	if c.Directory != nil {
		return problems
	}
	self := func(p Peer) bool { return p.ID == c.ID }
	switch {
	case len(c.Peers) > 0 && !slices.ContainsFunc(c.Peers, self):
		problems = append(problems, bad("Peers", c.Peers, "must contain this node's ID"))
	case len(c.Peers) == 0 && c.BootstrapExpect != 1:
		problems = append(problems, bad("ListenGossip", "",
			"must be set unless BootstrapExpect is 1: other nodes are discovered by gossip"))
	}
	return problems
}

func (c Config) validateTiming() (problems []error) {
	if c.HeartbeatTimeout < minHeartbeat {
		problems = append(problems, bad("HeartbeatTimeout", c.HeartbeatTimeout,
			fmt.Sprintf("must be at least %s", minHeartbeat)))
	}
	if c.LeaderLeaseTimeout < minHeartbeat || c.LeaderLeaseTimeout > c.HeartbeatTimeout {
		problems = append(problems, bad("LeaderLeaseTimeout", c.LeaderLeaseTimeout,
			fmt.Sprintf("must be %s..HeartbeatTimeout", minHeartbeat)))
	}
	if c.CommitTimeout < time.Millisecond {
		problems = append(problems, bad("CommitTimeout", c.CommitTimeout, "must be at least 1ms"))
	}
	if c.SnapshotInterval < minHeartbeat {
		problems = append(problems, bad("SnapshotInterval", c.SnapshotInterval,
			fmt.Sprintf("must be at least %s", minHeartbeat)))
	}
	if c.SnapshotThreshold == 0 {
		problems = append(problems, bad("SnapshotThreshold", c.SnapshotThreshold, "must be at least 1"))
	}
	if c.TrailingLogs < MinTrailingLogs {
		problems = append(problems, bad("TrailingLogs", c.TrailingLogs,
			fmt.Sprintf("must be at least %d", MinTrailingLogs)))
	}
	return problems
}

// bad is one problem of a Config.
func bad(field string, value any, rule string) error {
	return fmt.Errorf("config: %s is %q: it %s", field, fmt.Sprint(value), rule)
}

// validID reports whether id has 1..maxIDLen bytes that are plain in paths, logs and gossip.
func validID(id string) bool {
	for _, c := range []byte(id) {
		switch {
		case c >= 'a' && c <= 'z', c >= 'A' && c <= 'Z', c >= '0' && c <= '9':
		case c == '.', c == '_', c == '-':
		default:
			return false
		}
	}
	return id != "" && len(id) <= maxIDLen
}
