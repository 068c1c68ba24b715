package virtualkey

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync"
	"time"

	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/client/admin"
)

const (
	// MaxStaleness is how long the last known keys are used while the cluster is unreachable.
	MaxStaleness = time.Hour
	// pollInterval is the time between two reads of the changes, and so the delay of a revocation.
	pollInterval = 500 * time.Millisecond
	// minInterval bounds the reads that unknown tokens cause, however many there are.
	minInterval = 100 * time.Millisecond
	// maxWait bounds how long an unknown token waits for such a read.
	maxWait = 250 * time.Millisecond
	// readTimeout bounds the read of one page, with its retries. It outlasts an election.
	readTimeout = 5 * time.Second
)

// Store is a copy of the cluster's virtual keys. It is safe for concurrent use.
type Store struct {
	admin *admin.Client
	log   *slog.Logger
	wake  chan struct{} // asks Run for an early refresh; a send is dropped if one is pending

	// Only Run uses these.
	cursor  admin.VirtualKeyCursor
	loading *table // replaces keys once it is complete; nil unless all keys are being loaded

	mu         sync.RWMutex
	keys       *table
	secrets    []access.ObjectSecret
	validUntil time.Time
	failing    bool          // the last refresh failed
	refreshed  chan struct{} // closed at the end of the next refresh to start
}

// NewStore returns an empty store, which Run fills. The logger may be nil.
func NewStore(c *admin.Client, log *slog.Logger) *Store {
	return &Store{admin: c, log: cmp.Or(log, slog.New(slog.DiscardHandler)), keys: newTable(),
		wake: make(chan struct{}, 1), refreshed: make(chan struct{})}
}

// Ready reports whether the store has keys that are recent enough to use.
func (s *Store) Ready() bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return time.Now().Before(s.validUntil)
}

// Authenticate returns the key of a token, or ErrUnknown, ErrExpired or ErrUnavailable. It blocks
// only for an unknown token with the prefix of virtual keys, for one refresh and at most maxWait,
// so that a key works as soon as it is created.
func (s *Store) Authenticate(ctx context.Context, token string) (*Key, error) {
	hash := access.HashToken(token)
	key, refreshed, err := s.lookup(hash)
	if refreshed == nil || !strings.HasPrefix(token, admin.VirtualKeyPrefix) {
		return key, err
	}
	select {
	case s.wake <- struct{}{}:
	default:
	}
	timer := time.NewTimer(maxWait)
	defer timer.Stop()
	select {
	case <-refreshed:
	case <-timer.C:
	case <-ctx.Done():
	}
	key, _, err = s.lookup(hash)
	return key, err
}

// lookup also returns a channel if the next refresh may find the key.
func (s *Store) lookup(hash access.TokenHash) (_ *Key, refreshed <-chan struct{}, _ error) {
	now := time.Now()
	s.mu.RLock()
	defer s.mu.RUnlock()
	if !s.failing {
		refreshed = s.refreshed
	}
	switch key := s.keys.byHash[hash]; {
	case !now.Before(s.validUntil):
		return nil, refreshed, ErrUnavailable
	case key == nil:
		return nil, refreshed, ErrUnknown
	case !key.Expires.IsZero() && !now.Before(key.Expires):
		return nil, nil, ErrExpired
	default:
		return key, nil, nil
	}
}

// Run keeps the store up to date until ctx is done, and then returns nil. It logs failures and
// retries. Call it once.
func (s *Store) Run(ctx context.Context) error {
	for ctx.Err() == nil {
		s.refresh(ctx)
		poll := time.After(pollInterval)
		select {
		case <-time.After(minInterval):
		case <-ctx.Done():
		}
		select {
		case <-poll:
		case <-s.wake:
		case <-ctx.Done():
		}
	}
	return nil
}

func (s *Store) refresh(ctx context.Context) {
	s.mu.Lock()
	refreshed, wasFailing := s.refreshed, s.failing
	s.refreshed = make(chan struct{})
	s.mu.Unlock()
	defer close(refreshed)

	began, err := time.Now(), s.readChanges(ctx)
	s.mu.Lock()
	s.failing = err != nil
	if err == nil {
		s.validUntil = began.Add(MaxStaleness)
	} else if errors.Is(err, admin.ErrNotAllowed) {
		s.validUntil = time.Time{} // operators can revoke keys, and this gateway would not learn of it
	}
	s.mu.Unlock()
	switch {
	case err != nil && !wasFailing && ctx.Err() == nil:
		s.log.Warn("cannot refresh virtual keys", "error", err)
	case err == nil && wasFailing:
		s.log.Info("virtual keys are up to date again")
	}
}

// readChanges applies all changes after the cursor. After an error, the next call continues.
func (s *Store) readChanges(ctx context.Context) error {
	for {
		page, err := s.readPage(ctx)
		if err != nil {
			return err
		}
		s.apply(page)
		if !page.More {
			return nil
		}
	}
}

func (s *Store) apply(page admin.VirtualKeyChanges) {
	s.cursor = page.Next
	if page.Restart {
		s.loading = newTable()
	}
	if s.loading != nil {
		s.loading.apply(page)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(page.ObjectSecrets) > 0 {
		s.secrets = page.ObjectSecrets
	}
	switch {
	case s.loading == nil:
		s.keys.apply(page)
	case !page.More:
		s.keys, s.loading = s.loading, nil
	}
}
