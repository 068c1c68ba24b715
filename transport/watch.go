package transport

import (
	"fmt"
	"slices"
	"time"

	"google.golang.org/grpc"

	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/transport/leasedv1"
	"github.com/leased-io/leased/transport/wire"
)

// watchBeat is how often a stream sends an empty message when nothing changes. The client can then
// tell silence from a lost connection, and the server notices a client that is gone.
const watchBeat = 30 * time.Second

// watchRecheck is how often a stream checks whether its caller has gained the permission to see a
// change that was withheld.
const watchRecheck = 2 * time.Second

// Watch collects which budgets have changed since Take was last called.
type Watch interface {
	// Changed returns a channel that has something when Take has.
	Changed() <-chan struct{}
	// Take returns the budgets that changed since it was last called, as they are now. It does not
	// block for longer than it takes to apply an entry.
	Take() []fsm.Revision
	Close()
}

var _ Watch = (*fsm.Watch)(nil)

// Watch tells of changes as this node applies them. It is not forwarded, since it only saves time
// and need not be up to date. A node that knows no leader, such as one that was removed, learns of
// no changes: its streams end, so that clients go elsewhere.
func (s *leasesServer) Watch(
	req *leasedv1.WatchRequest, stream grpc.ServerStreamingServer[leasedv1.WatchResponse],
) error {
	if s.watch == nil {
		return s.UnimplementedLeasesServer.Watch(req, stream)
	}
	names := req.GetBudgets()
	if n := len(names); n < 1 || n > fsm.MaxWatched {
		return invalid(fmt.Errorf("budgets: %d, must be 1..%d", n, fsm.MaxWatched))
	}
	for _, name := range names {
		if err := checkName("budgets", name); err != nil {
			return invalid(err)
		}
	}
	g, err := s.grants(stream.Context())
	if err != nil {
		return err
	}
	if !slices.ContainsFunc(names, g.MaySee) {
		_, err := s.coordinator.refuse(stream.Context(), finding{what: "see any of these budgets"})
		return toStatus(err)
	}
	caller := CallerOf(stream.Context())
	if err := s.rates.enter(caller, len(names)/usualBatch); err != nil {
		return toStatus(err)
	}
	if err := s.watches.Enter(caller, len(names)); err != nil {
		return toStatus(err)
	}
	defer s.watches.Leave(caller, len(names))
	w, err := s.watch(names)
	if err != nil {
		return toStatus(err)
	}
	defer w.Close()
	return s.sendChanges(stream, w, req.GetKeys())
}

// sendChanges sends the changes that the caller may see, until the stream ends.
func (s *leasesServer) sendChanges(
	stream grpc.ServerStreamingServer[leasedv1.WatchResponse], w Watch, withKeys bool,
) error {
	beat := time.NewTicker(watchBeat)
	defer beat.Stop()
	sent := map[string]uint64{} // the last revision that was sent, by budget
	var withheld []fsm.Revision // of budgets that the caller may not see yet
	for {
		if leader := s.cluster.Leader(); leader == (Leader{}) {
			return toStatus(ErrNotLeader)
		}
		var recheck <-chan time.Time
		if len(withheld) > 0 {
			recheck = time.After(watchRecheck)
		}
		isBeat := false
		select {
		case <-stream.Context().Done():
			return toStatus(stream.Context().Err())
		case <-s.stopping:
			return toStatus(ErrNotLeader)
		case <-w.Changed():
		case <-recheck:
		case <-beat.C:
			isBeat = true
		}
		g, err := s.grants(stream.Context())
		if err != nil {
			return err // the client comes back with the token that it has by now
		}
		var visible []fsm.Revision
		visible, withheld = splitVisible(g, withheld, w.Take())
		if len(visible) == 0 && !isBeat {
			continue
		}
		event := watchEvent(visible)
		if withKeys {
			s.nameKeys(event, g, sent)
		}
		if err := stream.Send(event); err != nil {
			return err
		}
	}
}

// splitVisible merges older and newer revisions, one per budget, and divides them by permission.
func splitVisible(g access.Grants, older, newer []fsm.Revision) (visible, withheld []fsm.Revision) {
	seen := make(map[string]bool, len(older)+len(newer))
	for _, r := range slices.Concat(newer, older) {
		switch {
		case seen[r.Budget]:
		case g.MaySee(r.Budget):
			visible = append(visible, r)
		default:
			withheld = append(withheld, r)
		}
		seen[r.Budget] = true
	}
	return visible, withheld
}

func watchEvent(revisions []fsm.Revision) *leasedv1.WatchResponse {
	event := &leasedv1.WatchResponse{}
	for _, r := range revisions {
		event.Revisions = append(event.Revisions,
			&leasedv1.WatchResponse_Revision{Budget: r.Budget, Revision: r.Revision})
	}
	return event
}

// maxChangedKeys bounds the keys that one message names. If more have changed, the message reports
// the older changes as concerning all keys.
const maxChangedKeys = 1024

// nameKeys adds to an event the keys that have changed since the revisions in sent, and updates
// these. It leaves out the keys that the caller may neither use nor read.
func (s *Server) nameKeys(event *leasedv1.WatchResponse, g access.Grants, sent map[string]uint64) {
	room := maxChangedKeys
	for _, r := range event.GetRevisions() {
		name := r.GetBudget()
		var changes fsm.KeyChanges
		s.coordinator.View(func(st *fsm.State) { changes = st.KeyChangesAfter(name, sent[name], room) })
		r.Revision, r.Since, sent[name] = changes.Revision, changes.Since, changes.Revision
		room -= len(changes.Keys)
		for _, c := range changes.Keys {
			if g.MayLeaseSome(name, c.Labels) || g.MayRead(name, c.Labels) {
				r.Keys = append(r.Keys,
					&leasedv1.ChangedKey{Labels: wire.EncodeLabels(c.Labels), Revision: c.Revision})
			}
		}
	}
}
