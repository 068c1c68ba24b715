package admission

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admission/overload"
	"github.com/leased-io/leased/client/internal/internalapi"
)

// This file charges all attempts with one Request.CallID once. The cluster recognizes a retry at
// any service, but only of an attempt that it has decided itself. So the service also remembers the
// calls that it has admitted, which include those that came from a lease or failed open.

// callTable has the calls in progress, and those that were admitted recently.
type callTable struct {
	mu       sync.Mutex
	pending  map[handleKey]chan struct{} // closed when the attempt ends
	admitted tombstones[admittedCall]
}

// admittedCall is what a retry needs of the attempt that was admitted.
type admittedCall struct {
	request              uint64 // see hashRequest
	shadowed, failedOpen [MaxParts]bool
}

func newCallTable() *callTable {
	return &callTable{pending: map[handleKey]chan struct{}{},
		admitted: newTombstones[admittedCall](maxTombstones)}
}

// admitOnce calls admit, which sets a decision in each for every member of a call. If an earlier
// attempt was admitted, it sets them itself.
func (s *Service) admitOnce(
	ctx context.Context, members []member, each []Decision, admit func(context.Context),
) {
	first := &members[0]
	key := handleKey{handle: Handle(first.CallID), named: true, owner: first.owner}
	var call admittedCall
	for _, m := range members {
		call.request = call.request*31 + hashRequest(m.Request)
	}
	earlier, isRepeat, err := s.calls.begin(ctx, key, first.Request)
	if isRepeat && earlier.request != call.request {
		err = errOtherArguments
	}
	if err == nil && !isRepeat {
		// No owner's name has a control character, so this is not the ID of any reservation.
		named := newNamedHold(clusterID("\x01"+key.owner, key.handle), tombstoneTTL)
		named.MayUseCache = !first.IsRetry || overload.IsNonBlocking(ctx)
		admit(internalapi.WithNamedHold(ctx, named))
		admitted := true
		for i, d := range each {
			isRepeat = isRepeat || errors.Is(d.Err, internalapi.ErrRepeated)
			admitted = admitted && d.Outcome == Allowed
			call.shadowed[i], call.failedOpen[i] = d.Shadowed, d.FailedOpen
		}
		s.calls.finish(key, call, admitted)
	}
	for i, m := range members {
		if err != nil {
			each[i] = rejection(err)
		} else if isRepeat {
			each[i] = Decision{Outcome: Allowed, Quota: s.quotaOfRetry(ctx, m.limiter, m.Request),
				Shadowed: earlier.shadowed[i], FailedOpen: earlier.failedOpen[i],
				OnOutage: m.limiter.OutagePolicy()}
		}
	}
}

// quotaOfRetry returns the quota for a retry that was not charged. The cluster's response to that
// has none, so the account is read unless the limiter knows it. The quota is zero if that fails.
func (s *Service) quotaOfRetry(ctx context.Context, l limiter, r Request) client.Quota {
	if q := l.Quota(); q.Known() {
		return q
	}
	u, _ := s.readUsage(ctx, r)
	needs, _ := u.needs(r)
	u.layout.DropShadow(needs)
	return u.tightest(needs)
}

// begin waits for a call's attempt in progress, and returns the one that was admitted. If there is
// neither that nor an error, the caller must call finish.
func (t *callTable) begin(
	ctx context.Context, key handleKey, r Request,
) (call admittedCall, admitted bool, err error) {
	coldStartKey := handleKey{handle: key.handle, named: true, owner: r.Caller.UnverifiedOwner()}
	for err == nil {
		t.mu.Lock()
		now, done := time.Now(), t.pending[key]
		if call, admitted = t.admitted.get(key, now); !admitted && r.IsRetry {
			call, admitted = t.admitted.get(coldStartKey, now)
		}
		if !admitted && done == nil {
			t.pending[key] = make(chan struct{})
		}
		t.mu.Unlock()
		if admitted || done == nil {
			break
		}
		err = awaitAttempt(ctx, done, r.waitLeft())
	}
	return call, admitted, err
}

// finish ends the attempt that begin has registered.
func (t *callTable) finish(key handleKey, call admittedCall, admitted bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if admitted {
		t.admitted.add(key, call, time.Now())
	}
	close(t.pending[key])
	delete(t.pending, key)
}
