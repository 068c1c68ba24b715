// Package journal keeps spend on disk while the cluster is unavailable, so that it survives the end
// of the process. The next process that opens the file reports it. While the cluster responds,
// nothing is written.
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
	"strconv"
	"sync"
	"time"

	"go.etcd.io/bbolt"
	berrors "go.etcd.io/bbolt/errors"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/wallet"
	"github.com/leased-io/leased/internal/spend"
)

const (
	// saveInterval is the time between two writes, and how long a report is unanswered before the
	// first. So a process that is killed loses at most two of them.
	saveInterval = time.Second
	// lockTimeout is how long Open waits for another process to close the file.
	lockTimeout = time.Second
)

// bucket names the format. It has one JSON array of spend.Report for each run of a process.
var bucket = []byte("spend-v1")

// Journal saves the backlog of a reporter.
type Journal struct {
	db       *bbolt.DB
	reporter *wallet.Reporter
	log      *slog.Logger
	key      []byte                    // of this run
	saved    []byte                    // the value under key
	earlier  map[string][]spend.Report // the backlogs of earlier runs, by key
	stop     context.CancelFunc
	workers  sync.WaitGroup
}

// Start opens or creates the file, and until Close saves the client's backlog and reports those
// of earlier runs.
func Start(path string, c *client.Client, log *slog.Logger) (*Journal, error) {
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{Timeout: lockTimeout})
	if errors.Is(err, berrors.ErrTimeout) {
		return nil, fmt.Errorf("%s is in use: each gateway needs a file of its own", path)
	} else if err != nil {
		return nil, fmt.Errorf("%s is not usable as a spend journal: %w", path, err)
	}
	j := &Journal{db: db, reporter: c.Internal().SpendReporter(), log: log,
		earlier: map[string][]spend.Report{}}
	if err := db.Update(j.load); err != nil {
		return nil, errors.Join(fmt.Errorf("read %s: %w", path, err), db.Close())
	}
	ctx, stop := context.WithCancel(context.Background())
	j.stop = stop
	j.workers.Go(func() {
		j.repeat(ctx, "failed to write the spend journal", func() error { return j.save(saveInterval) })
	})
	j.workers.Go(func() {
		j.repeat(ctx, "failed to report the spend journal", func() error { return j.replay(ctx) })
	})
	return j, nil
}

func (j *Journal) load(tx *bbolt.Tx) error {
	b, err := tx.CreateBucketIfNotExists(bucket)
	if err != nil {
		return err
	}
	run, err := b.NextSequence()
	if err != nil {
		return err
	}
	j.key = strconv.AppendUint(nil, run, 10)
	return b.ForEach(func(key, value []byte) error {
		var reports []spend.Report
		err := json.Unmarshal(value, &reports)
		j.earlier[string(key)] = reports
		return err
	})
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
	var value []byte
	if reports := j.reporter.Backlog(delay); reports != nil {
		value, err = json.Marshal(reports)
	}
	if err == nil && !bytes.Equal(value, j.saved) {
		if err = j.put(j.key, value); err == nil {
			j.saved = value
		}
	}
	return err
}

func (j *Journal) replay(ctx context.Context) error {
	for key, reports := range j.earlier {
		if err := j.reporter.Replay(ctx, reports); err != nil {
			return err
		}
		if err := j.put([]byte(key), nil); err != nil {
			return err
		}
		delete(j.earlier, key)
		j.log.Info("reported the spend of an earlier run")
	}
	return nil
}

// put stores a value, or deletes the key if the value is nil.
func (j *Journal) put(key, value []byte) error {
	return j.db.Update(func(tx *bbolt.Tx) error {
		if value == nil {
			return tx.Bucket(bucket).Delete(key)
		}
		return tx.Bucket(bucket).Put(key, value)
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
