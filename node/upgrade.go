package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/transport"
)

const (
	// upgradeEvery is how often the servers are asked again while the cluster version is older than
	// the latest one that this node knows.
	upgradeEvery = 2 * time.Second
	// upgradeTimeout bounds how long a server may take to answer.
	upgradeTimeout = time.Second
	// foundersTimeout bounds how long the leader of a new cluster waits for every founder's answer,
	// so that the cluster starts at the latest version.
	foundersTimeout = 3 * time.Second
	// silentHeartbeats is for how many heartbeat timeouts a server must not have answered Raft before
	// it counts as down.
	silentHeartbeats = 2
)

// stopAllNodes is the advice for a cluster whose version is too old to serve.
const stopAllNodes = "stop all nodes, and start each one with this release"

var (
	// errUnreachable is returned when a server does not say which version it allows.
	errUnreachable = errors.New("unreachable")
	// errTooOld is returned when a server allows no version that can serve.
	errTooOld = errors.New(stopAllNodes)
)

// upgrader raises the cluster version (fsm.Version) while this node leads. A server of an older
// release exits at an upgrade to a version that it does not know, and is not added afterwards.
//
// Below fsm.MinServingVersion, a leader decides nothing until it has committed an upgrade. It waits
// for the servers that run and may allow less, but not for those that are down: stopping below the
// latest version would leave old data unconverted. In a cluster that serves, it commits a later
// version only when every server of the configuration, with or without a vote, has allowed it.
type upgrader struct {
	n     *Node
	log   *slog.Logger
	leads chan struct{} // has a value when this node has come to lead. Size 1
	// blockedBy is why this leader cannot upgrade to a version that serves, or nil.
	blockedBy atomic.Pointer[error]
	loggedWhy string // the last reason for waiting that run has logged
}

func newUpgrader(n *Node) *upgrader {
	return &upgrader{n: n, log: n.log, leads: make(chan struct{}, 1)}
}

// wake has run look at once. It does not block.
func (u *upgrader) wake() {
	select {
	case u.leads <- struct{}{}:
	default:
	}
}

// blocked returns why this leader serves nothing until an operator acts, or nil.
func (u *upgrader) blocked() error {
	if err := u.blockedBy.Load(); err != nil {
		return *err
	}
	return nil
}

// upgradeToServe returns when the cluster version can serve, or ctx ends with the leadership. A new
// leader calls it before it proposes anything else.
func (u *upgrader) upgradeToServe(ctx context.Context) {
	defer u.blockedBy.Store(nil)
	for began := time.Now(); !u.n.rules().CanServe(); {
		// The members may be starting together, and not know each other's addresses yet.
		isStarting := time.Since(began) < foundersTimeout
		err := u.upgrade(ctx, isStarting && u.n.isNewCluster())
		if u.n.rules().CanServe() || ctx.Err() != nil {
			return
		}
		if errors.Is(err, errTooOld) || errors.Is(err, errUnreachable) && !isStarting {
			u.block(err)
		}
		pause := openRetry
		if !isStarting {
			pause = upgradeTimeout
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(pause):
		}
	}
}

// block publishes and logs why the leader serves nothing, unless that reason is known.
func (u *upgrader) block(why error) {
	err := fmt.Errorf("%w from version %d: %w", transport.ErrUpgradeBlocked, u.n.rules(), why)
	if old := u.blockedBy.Swap(&err); old == nil || (*old).Error() != err.Error() {
		u.log.Error("the leader serves nothing until the cluster is upgraded",
			"version", u.n.rules(), "reason", why)
		u.n.leaderNews.wake() // for the calls that wait for a leader
	}
}

// run upgrades a serving cluster until ctx ends. On a follower it reports members that are too old.
func (u *upgrader) run(ctx context.Context) {
	tick := time.NewTicker(upgradeEvery)
	defer tick.Stop()
	for {
		switch version := u.n.rules(); {
		case u.n.IsLeader() && version < u.n.latestRules():
			if err := u.upgrade(ctx, true); u.isNews(ctx, err) {
				u.log.Info("cluster version not raised", "version", u.n.rules(), "reason", err)
			}
		case !version.CanServe() && u.n.raft.State() == raft.Follower && u.n.hadLeader.Load():
			answers := u.ask(ctx, u.n.members.configuration())
			if err := tooOld(answers); u.isNews(ctx, err) {
				u.log.Error("this node will serve nothing if it becomes the leader",
					"version", version, "reason", err)
			}
		}
		select {
		case <-ctx.Done():
			return
		case <-u.leads:
		case <-tick.C:
		}
	}
}

// isNews reports whether err is a reason that run has not just logged, and remembers it.
func (u *upgrader) isNews(ctx context.Context, err error) bool {
	if err == nil || ctx.Err() != nil || err.Error() == u.loggedWhy {
		return false
	}
	u.loggedWhy = err.Error()
	return true
}

// upgrade commits the latest version that the servers allow, if that is later than the one in
// force. If needsAll is set, each of them must answer. An error says which server keeps the cluster
// from the latest version.
func (u *upgrader) upgrade(ctx context.Context, needsAll bool) error {
	servers := u.n.members.configuration()
	version, why := u.allowedBy(u.ask(ctx, servers), needsAll)
	if version <= u.n.rules() {
		return why
	}
	select {
	case u.n.members.changing <- struct{}{}: // nobody is added in between
		defer func() { <-u.n.members.changing }()
	case <-ctx.Done():
		return nil
	}
	if !slices.Equal(servers, u.n.members.configuration()) {
		u.wake()
		return nil
	}
	before := u.n.rules()
	cmd := &fsm.Upgrade{Version: version, Cluster: newClusterID()}
	res, err := u.n.committer.propose(ctx, fsm.Command{Upgrade: cmd})
	if err != nil {
		return err
	}
	if res.Code != fsm.CodeDone {
		return fmt.Errorf("%s: %s", res.Code, res.Detail)
	}
	if res.Changed {
		u.log.Info("cluster version raised", "version", version)
		u.n.recordCluster(ctx, clusterChange{upgraded: before})
	}
	return why
}

// allowedVersion is a server's answer: the latest version that it allows, or why that is unknown.
type allowedVersion struct {
	server  raft.ServerID
	version fsm.Version
	err     error
}

// ask returns the answer of each server. The founders of a new cluster have announced theirs before
// the bootstrap, so they need not be reachable.
func (u *upgrader) ask(ctx context.Context, servers []raft.Server) []allowedVersion {
	ctx, cancel := context.WithTimeout(ctx, upgradeTimeout)
	defer cancel()
	answers := make([]allowedVersion, len(servers))
	var asking sync.WaitGroup
	isNew := u.n.isNewCluster()
	for i, s := range servers {
		a, api := &answers[i], u.n.members.apiOf(string(s.ID))
		a.server = s.ID
		if isNew {
			a.version = u.n.members.announcedVersion(s)
		}
		switch {
		case string(s.ID) == u.n.id:
			a.version = u.n.maxRules()
		case a.version > 0:
		case api == "":
			a.err = errors.New("its API address is not known")
		default:
			asking.Go(func() { a.version, a.err = u.n.server.ReadMaxRules(ctx, string(s.ID), api) })
		}
	}
	asking.Wait()
	return answers
}

// tooOld returns an error for the first server that allows no version that can serve, or nil.
func tooOld(answers []allowedVersion) error {
	for _, a := range answers {
		if a.err == nil && !a.version.CanServe() {
			return fmt.Errorf("node %s allows only cluster version %d, which cannot be upgraded node "+
				"by node: %w", a.server, a.version, errTooOld)
		}
	}
	return nil
}

// allowedBy returns the version that the answers allow, or 0, and why that is not the latest.
func (u *upgrader) allowedBy(
	answers []allowedVersion, needsAll bool,
) (version fsm.Version, why error) {
	// In a cluster that serves, such an answer is from a member of 0.5.0 that holds the upgrade, and
	// is still replaying its log.
	if err := tooOld(answers); err != nil && !u.n.rules().CanServe() {
		return 0, err
	}
	version = u.n.latestRules()
	for _, a := range answers {
		switch {
		case a.err != nil:
			why = fmt.Errorf("node %s is %w: %w", a.server, errUnreachable, a.err)
			if needsAll {
				return 0, why
			}
			if u.n.isNewCluster() { // it may be a founder of the last release
				version = fsm.MinServingVersion
			} else if u.isRunning(a.server) {
				// If it is too old, it would exit at the upgrade, and the quorum may depend on it.
				return 0, fmt.Errorf("%w; it answers Raft, and if it runs a release before 0.5.0, %s",
					why, stopAllNodes)
			}
		case a.version < version:
			version = a.version
			why = fmt.Errorf("node %s allows no later version than %d: it runs an older release, or holds "+
				"the upgrade", a.server, version)
		}
	}
	return version, why
}

// isRunning reports whether a server has answered this leader's Raft lately. A majority always has.
func (u *upgrader) isRunning(id raft.ServerID) bool {
	_, ok := u.n.network.Within(id, silentHeartbeats*u.n.cfg.HeartbeatTimeout)
	return ok
}

// rules returns the version of the rules that is in force, as far as this node has applied the log.
func (n *Node) rules() (version fsm.Version) {
	n.fsm.View(func(s *fsm.State) { version = s.Version() })
	return version
}

// isNewCluster reports whether the cluster has neither been upgraded nor had a budget.
func (n *Node) isNewCluster() (isNew bool) {
	n.fsm.View(func(s *fsm.State) { isNew = s.ClusterID() == "" && s.Last() == fsm.Counters{} })
	return isNew
}

// latestRules returns the latest version that this node knows.
func (n *Node) latestRules() fsm.Version {
	if n.cfg.latestRules > 0 {
		return n.cfg.latestRules
	}
	return fsm.LatestVersion
}

// maxRules returns the latest version that this node lets the cluster have.
func (n *Node) maxRules() fsm.Version {
	if n.cfg.HoldUpgrade {
		return max(n.rules(), fsm.MinServingVersion)
	}
	return n.latestRules()
}
