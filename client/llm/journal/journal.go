// Package journal keeps spend on disk while the cluster is unavailable, so that it survives the end
// of the process. While the cluster responds, no spend is written.
//
// A process writes its backlog to one file, and holds that file's lock until it ends. The next
// process that gets the lock reports the file, if it is for the same cluster (see replay.go).
//
// The Go API of this package may change in any release.
package journal

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"time"

	"go.etcd.io/bbolt"
	berrors "go.etcd.io/bbolt/errors"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/wallet"
)

const (
	// saveInterval is the time between two writes, and how long a report is unanswered before the
	// first. So a process that is killed loses at most two of them.
	saveInterval = time.Second
	// lockTimeout is how long Start waits for another process to close the file.
	lockTimeout = time.Second
	// noWait is the timeout of a single attempt to lock a file. Zero would wait for ever.
	noWait = time.Nanosecond
	// maxFiles bounds the files of a directory, and so the processes that share it at one time.
	maxFiles = 1024
	// fileExtension ends the names of those files, which are numbered from 0.
	fileExtension = ".db"
)

// The buckets name the format. Both have a key for each run of a process that has a backlog.
var (
	spendBucket  = []byte("spend-v1")  // a JSON array of spend.Report
	originBucket = []byte("origin-v1") // a JSON origin; runs of release 0.5.0 have none
)

var errInUse = errors.New("is in use: each gateway needs a file of its own")

// Journal saves the backlog of a reporter.
type Journal struct {
	db          *bbolt.DB
	dir         string // that is shared with other processes; empty: there is only the file
	credentials string // see StartInDir
	client      *client.Client
	reporter    *wallet.Reporter
	log         *slog.Logger

	key                []byte          // of this run
	saved, savedOrigin []byte          // the values under key
	warned             map[string]bool // the files and runs on disk that replay has warned of
	stop               context.CancelFunc
	workers            sync.WaitGroup
}

// Start opens or creates the file, and until Close saves the client's backlog and reports those
// of earlier runs.
func Start(path string, c *client.Client, log *slog.Logger) (*Journal, error) {
	j := &Journal{client: c, log: log}
	if err := j.start(path, lockTimeout); err != nil {
		return nil, err
	}
	return j, nil
}

// StartInDir is Start for the first free file of a directory that processes share. The journal also
// reports the other files, whenever their processes have ended.
//
// credentials stands for the client's permissions. The journal reports only runs with an equal
// value, because the cluster discards spend on a budget that the sender may not use.
func StartInDir(dir, credentials string, c *client.Client, log *slog.Logger) (*Journal, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	j := &Journal{dir: dir, credentials: credentials, client: c, log: log}
	for n := range maxFiles {
		path := filepath.Join(dir, strconv.Itoa(n)+fileExtension)
		_, missing := os.Stat(path)
		// A file that is in use or damaged is skipped. If a new one fails, so will the next.
		switch err := j.start(path, noWait); {
		case err == nil:
			return j, nil
		case missing != nil && !errors.Is(err, errInUse):
			return nil, err
		}
	}
	return nil, fmt.Errorf("none of the %d files in %s is free", maxFiles, dir)
}

// openFile opens or creates a file, and locks it.
func openFile(path string, timeout time.Duration) (*bbolt.DB, error) {
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{Timeout: timeout})
	if errors.Is(err, berrors.ErrTimeout) {
		return nil, fmt.Errorf("%s %w", path, errInUse)
	} else if err != nil {
		return nil, fmt.Errorf("%s is not usable as a spend journal: %w", path, err)
	}
	return db, nil
}

func (j *Journal) start(path string, timeout time.Duration) (err error) {
	if j.db, err = openFile(path, timeout); err != nil {
		return err
	}
	if err := j.db.Update(j.addRun); err != nil {
		return errors.Join(fmt.Errorf("write %s: %w", path, err), j.db.Close())
	}
	ctx, stop := context.WithCancel(context.Background())
	j.stop, j.reporter, j.warned = stop, j.client.Internal().SpendReporter(), map[string]bool{}
	j.workers.Go(func() {
		j.repeat(ctx, "failed to write the spend journal", func() error { return j.save(saveInterval) })
	})
	j.workers.Go(func() {
		j.repeat(ctx, "failed to report the spend journal", func() error { return j.replay(ctx) })
	})
	return nil
}

// addRun chooses the key of this run.
func (j *Journal) addRun(tx *bbolt.Tx) error {
	b, err := tx.CreateBucketIfNotExists(spendBucket)
	if err != nil {
		return err
	}
	run, err := b.NextSequence()
	j.key = strconv.AppendUint(nil, run, 10)
	return err
}

// repeat calls step each saveInterval until ctx ends, and logs the first of consecutive errors.
func (j *Journal) repeat(ctx context.Context, failure string, step func() error) {
	ticker := time.NewTicker(saveInterval)
	defer ticker.Stop()
	for failing := false; ctx.Err() == nil; {
		err := step()
		if err != nil && !failing && ctx.Err() == nil {
			j.log.Error(failure, "error", err)
		}
		failing = err != nil
		select {
		case <-ctx.Done():
		case <-ticker.C:
		}
	}
}

// save writes the reporter's backlog.
func (j *Journal) save(delay time.Duration) (err error) {
	var value, from []byte
	if reports := j.reporter.Backlog(delay); reports != nil {
		current, _ := j.origin()
		from, _ = json.Marshal(current) // it has only strings
		value, err = json.Marshal(reports)
	}
	if err != nil || bytes.Equal(value, j.saved) && bytes.Equal(from, j.savedOrigin) {
		return err
	}
	if err := putRun(j.db, j.key, value, from); err != nil {
		return err
	}
	j.saved, j.savedOrigin = value, from
	return nil
}

// putRun stores the reports and the origin of a run, or deletes the run if reports is nil.
func putRun(db *bbolt.DB, key, reports, from []byte) error {
	return db.Update(func(tx *bbolt.Tx) error {
		origins, err := tx.CreateBucketIfNotExists(originBucket)
		if err != nil {
			return err
		}
		if reports == nil {
			return errors.Join(tx.Bucket(spendBucket).Delete(key), origins.Delete(key))
		}
		return errors.Join(tx.Bucket(spendBucket).Put(key, reports), origins.Put(key, from))
	})
}

// Close saves what has not reached the cluster, and closes the file. If that succeeds, the reporter
// no longer treats the backlog as lost. Call it after the last request.
func (j *Journal) Close(ctx context.Context) error {
	j.reporter.AwaitSettlements(context.WithoutCancel(ctx))
	_ = j.reporter.Flush(ctx) // what is left is saved
	// The periodic save runs until here, since the process may be killed while it waits.
	j.stop()
	j.workers.Wait()
	err := j.save(0)
	if err == nil && j.saved != nil {
		j.log.Warn("spend is kept in the journal until the next start", "path", j.db.Path())
		j.reporter.Abandon()
		err = j.save(0) // a request may have settled during the first write
	}
	return errors.Join(err, j.db.Close())
}
