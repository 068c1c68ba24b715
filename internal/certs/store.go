package certs

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// lookEvery is how often the files are looked at.
	lookEvery = 10 * time.Second
	// againEvery is how often they are looked at while handshakes fail.
	againEvery = time.Second
	// warnEvery is how often the expiry warning is repeated.
	warnEvery = 24 * time.Hour
)

// Store has what the files of a directory say, as they are now. It is safe for concurrent use.
type Store struct {
	dir     string // empty: see System
	member  bool
	log     *slog.Logger
	current atomic.Pointer[set]
	looked  atomic.Int64 // when the files were looked at last, in Unix nanoseconds
	// rejected is Status.ReloadError. It is not under mu, which is held while files are read.
	rejected atomic.Pointer[error]

	mu     sync.Mutex
	read   contents // the files as they were read last
	fault  string   // what was wrong with them then; empty: nothing
	said   bool     // the fault was logged
	warned time.Time
}

// Open reads the files of dir: those of a member of a cluster, or of a client.
func Open(dir string, member bool, log *slog.Logger) (*Store, error) {
	s := &Store{dir: dir, member: member, log: log}
	read, err := readFiles(dir)
	if err != nil {
		return nil, err
	}
	now := time.Now()
	current, err := read.parse(dir, member, now)
	if err != nil {
		return nil, err
	}
	s.read = read
	s.current.Store(current)
	s.looked.Store(now.UnixNano())
	return s, nil
}

// System returns the store of a client that has no certificate and trusts the system's CAs.
func System() *Store {
	s := &Store{}
	s.current.Store(&set{})
	return s
}

// Run looks at the files now and then, and warns before a certificate expires, until ctx ends.
func (s *Store) Run(ctx context.Context) {
	tick := time.NewTicker(lookEvery)
	defer tick.Stop()
	for {
		s.Look(false)
		s.warn(time.Now())
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

// Look takes over the files if they have changed and fit together. Otherwise the earlier ones stay
// in force, and the log says why: at once if an operator asked for the look, or else if the files
// are still the same at the next look, since they are written one after the other.
func (s *Store) Look(asked bool) {
	if s.dir == "" {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	s.looked.Store(now.UnixNano())
	read, err := readFiles(s.dir)
	same := read.equal(s.read)
	if err == nil && same && s.fault == "" {
		if asked {
			s.log.Info("certificates have not changed", "directory", s.dir)
		}
		return
	}
	var next *set
	if err == nil {
		next, err = read.parse(s.dir, s.member, now)
	}
	if err == nil {
		err = s.current.Load().checkReload(next, s.dir, s.member)
	}
	if err == nil {
		s.read, s.fault, s.said, s.warned = read, "", false, time.Time{}
		s.current.Store(next)
		s.rejected.Store(nil)
		s.log.Info("certificates reloaded", "directory", s.dir,
			"valid_until", day(s.Status().Expires))
		return
	}
	if asked || s.fault != "" {
		s.rejected.Store(&err)
	}
	again := same && s.fault == err.Error()
	s.read, s.fault, s.said = read, err.Error(), s.said && again
	if !s.said && (again || asked) {
		s.said = true
		s.log.Error("reload failed: new certificates are not used, the previous ones stay "+
			"active", "error", err)
	}
}

// now returns what is in force, after a look at the files if the last one was a while ago.
func (s *Store) now() *set {
	s.lookAfter(lookEvery)
	return s.current.Load()
}

// again looks at the files after a handshake that failed: others may have new ones already.
func (s *Store) again() { s.lookAfter(againEvery) }

func (s *Store) lookAfter(d time.Duration) {
	last := s.looked.Load()
	now := time.Now().UnixNano()
	if now-last > int64(d) && s.looked.CompareAndSwap(last, now) {
		s.Look(false)
	}
}

// warn logs the warning, if there is one, once a day.
func (s *Store) warn(now time.Time) {
	warning := s.warningAt(now)
	s.mu.Lock()
	defer s.mu.Unlock()
	if warning != "" && now.Sub(s.warned) >= warnEvery {
		s.warned = now
		s.log.Warn("certificate expiry warning", "reason", warning)
	}
}
