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
)

const (
	// upgradeEvery is how often a leader asks the servers again while the version of the rules in
	// force is older than the latest one that it knows.
	upgradeEvery = 2 * time.Second
	// upgradeTimeout bounds how long a server may take to answer.
	upgradeTimeout = time.Second
)

// errUnreachable is returned when a server does not say which version it allows.
var errUnreachable = errors.New("unreachable")

// upgrader raises the version of the state machine's rules (fsm.Version) while this node leads.
// During an upgrade the servers run different releases, and an older one could not read an entry
// that needs a later version. So the leader commits a version only when every server of the
// configuration, with or without a vote, has answered that it knows it. From then on a server that
// does not is not added, and one that is started with an older release ends: the way back is over.
//
// A new cluster gets its version before its leader decides a request. The founders have announced
// theirs before the bootstrap, so they need not be reachable then.
type upgrader struct {
	n     *Node
	log   *slog.Logger
	leads chan struct{} // has a value when this node has come to lead. Size 1
	// first is closed when a new leader has made its first attempt. It is nil after that.
	first     atomic.Pointer[chan struct{}]
	loggedWhy string // the last reason for waiting that was logged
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

// expectAttempt makes awaitAttempt wait. The node calls it before it decides an epoch's requests.
func (u *upgrader) expectAttempt() {
	if u.n.rules() < u.n.maxRules() {
		u.first.CompareAndSwap(nil, new(make(chan struct{})))
	}
}

// awaitAttempt waits until a new leader has tried once to upgrade the cluster, for at most
// upgradeTimeout. It returns at once if the cluster has the latest version that this node allows.
func (u *upgrader) awaitAttempt(ctx context.Context) {
	if first := u.first.Load(); first != nil {
		select {
		case <-*first:
		case <-ctx.Done():
		case <-time.After(upgradeTimeout):
		}
	}
}

// run upgrades until ctx ends.
func (u *upgrader) run(ctx context.Context) {
	tick := time.NewTicker(upgradeEvery)
	defer tick.Stop()
	for {
		first, leads := u.first.Load(), u.n.IsLeader()
		if err := u.upgrade(ctx); err != nil && ctx.Err() == nil && err.Error() != u.loggedWhy {
			u.loggedWhy = err.Error()
			u.log.Info("cluster version not raised", "version", u.n.rules(),
				"reason", err)
		}
		if first != nil && leads {
			u.first.Store(nil)
			close(*first)
		}
		select {
		case <-ctx.Done():
			return
		case <-u.leads:
		case <-tick.C:
		}
	}
}

// upgradeNewCluster gives a new cluster its first version. Static peers and older releases announce
// none, so it keeps asking those that are unreachable until ctx ends. Method run logs a failure.
func (u *upgrader) upgradeNewCluster(ctx context.Context) {
	for u.n.isNewCluster() && errors.Is(u.upgrade(ctx), errUnreachable) {
		select {
		case <-ctx.Done():
			return
		case <-time.After(openRetry):
		}
	}
}

// upgrade commits the latest version that every server knows, if this node leads and the version in
// force is older. An error says which server keeps the cluster from the latest one.
func (u *upgrader) upgrade(ctx context.Context) error {
	if u.n.leadership.clockFor(ctx) == nil || u.n.rules() >= u.n.latestRules() {
		return nil
	}
	servers := u.n.members.configuration()
	version, why := u.knownByAll(ctx, servers)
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
	if res.Changed { // a restore may have proposed the same upgrade
		u.log.Info("cluster version raised", "version", version)
		u.n.recordCluster(ctx, clusterChange{upgraded: before})
	}
	return why
}

// knownByAll returns the latest version that every server allows, and which server allows no later
// one; nil if all allow the latest. A server that does not answer may run any release.
func (u *upgrader) knownByAll(
	ctx context.Context, servers []raft.Server,
) (version fsm.Version, why error) {
	ctx, cancel := context.WithTimeout(ctx, upgradeTimeout)
	defer cancel()
	versions, errs := make([]fsm.Version, len(servers)), make([]error, len(servers))
	var asking sync.WaitGroup
	isNew := u.n.isNewCluster()
	for i, s := range servers {
		if isNew {
			versions[i] = u.n.members.announcedVersion(s)
		}
		if versions[i] > 0 {
			continue
		}
		asking.Go(func() {
			if string(s.ID) == u.n.id {
				versions[i] = u.n.maxRules()
				return
			}
			api := u.n.members.apiOf(string(s.ID))
			if api == "" {
				errs[i] = fmt.Errorf("the API address of node %s is not known", s.ID)
				return
			}
			versions[i], errs[i] = u.n.server.ReadMaxRules(ctx, string(s.ID), api)
		})
	}
	asking.Wait()
	version = u.n.latestRules()
	for i, s := range servers {
		if errs[i] != nil {
			return 0, fmt.Errorf("node %s is %w: %w", s.ID, errUnreachable, errs[i])
		}
		if versions[i] < version {
			version = versions[i]
			why = fmt.Errorf("node %s allows no later version than %d: it runs an older release, or holds "+
				"the upgrade", s.ID, version)
		}
	}
	return version, why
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
		return n.rules()
	}
	return n.latestRules()
}
