package journal

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"go.etcd.io/bbolt"
	"google.golang.org/grpc/metadata"

	"github.com/leased-io/leased/internal/spend"
	"github.com/leased-io/leased/transport/wire"
)

// reportTimeout bounds one report, so that an outage does not keep another process's file locked.
const reportTimeout = 5 * time.Second

// origin says where the spend of a run belongs.
type origin struct {
	Cluster     string `json:"cluster"`   // its ID; empty if the run has never reached it
	Endpoints   string `json:"endpoints"` // sorted, and separated by commas
	Credentials string `json:"credentials"`
}

// origin returns the origin of this run, and the cluster that its cluster was restored from.
func (j *Journal) origin() (current origin, before string) {
	info := j.client.Internal().ClusterInfo()
	endpoints := strings.Join(slices.Sorted(slices.Values(info.Endpoints)), ",")
	return origin{info.ID, endpoints, j.credentials}, info.Before
}

// isCluster reports whether a run's spend belongs to the cluster of current. A restored cluster
// counts only at the same endpoints, since one elsewhere may be a rehearsal.
func (o origin) isCluster(current origin, before string) bool {
	if o.Cluster != "" && o.Cluster == current.Cluster {
		return true
	}
	return o.Endpoints == current.Endpoints && (o.Cluster == "" || o.Cluster == before)
}

// replay reports the ended runs in the journal's file, and in the unlocked files of its directory.
func (j *Journal) replay(ctx context.Context) error {
	errs := []error{j.replayFile(ctx, j.db)}
	if j.dir == "" {
		return errs[0]
	}
	entries, err := os.ReadDir(j.dir)
	for _, entry := range entries {
		path := filepath.Join(j.dir, entry.Name())
		if path == j.db.Path() || filepath.Ext(path) != fileExtension {
			continue
		}
		switch db, err := openFile(path, noWait); {
		case err == nil:
			errs = append(errs, j.replayFile(ctx, db), db.Close())
		case !errors.Is(err, errInUse) && j.isFirstWarning(path):
			j.log.Warn("failed to open a spend journal", "error", err)
		}
	}
	return errors.Join(append(errs, err)...)
}

func (j *Journal) replayFile(ctx context.Context, db *bbolt.DB) error {
	var keys [][]byte
	err := db.View(func(tx *bbolt.Tx) error {
		b := tx.Bucket(spendBucket)
		if b == nil {
			return nil
		}
		return b.ForEach(func(key, _ []byte) error {
			if db != j.db || !bytes.Equal(key, j.key) {
				keys = append(keys, bytes.Clone(key))
			}
			return nil
		})
	})
	for _, key := range keys {
		err = errors.Join(err, j.replayRun(ctx, db, key))
	}
	return err
}

// replayRun reports and deletes a run, unless it belongs to another cluster or client.
func (j *Journal) replayRun(ctx context.Context, db *bbolt.DB, key []byte) error {
	current, before := j.origin()
	from := current // for a run without an origin
	if err := read(db, originBucket, key, &from); err != nil {
		return err
	}
	if !from.isCluster(current, before) || j.dir != "" && from.Credentials != j.credentials {
		if current.Cluster != "" && j.isFirstWarning(db.Path()+" "+string(key)) {
			j.log.Warn("the spend journal keeps unreported spend of another cluster or other credentials",
				"path", db.Path(), "cluster", from.Cluster, "endpoints", from.Endpoints)
		}
		return nil
	}
	if from.Cluster != "" { // if the client moves meanwhile, the next cluster refuses the reports
		ctx = metadata.AppendToOutgoingContext(ctx, wire.ClusterHeader, current.Cluster)
	}
	var reports []spend.Report
	if err := read(db, spendBucket, key, &reports); err != nil {
		return err
	}
	for _, report := range reports {
		ctx, cancel := context.WithTimeout(ctx, reportTimeout)
		err := j.reporter.Replay(ctx, report)
		cancel()
		if err != nil {
			return err
		}
	}
	j.log.Info("reported the spend of an earlier run", "path", db.Path())
	return putRun(db, key, nil, nil)
}

// read decodes the value of a key into out. It leaves out unchanged if there is no such value.
func read(db *bbolt.DB, bucket, key []byte, out any) error {
	return db.View(func(tx *bbolt.Tx) error {
		b := tx.Bucket(bucket)
		if b == nil || b.Get(key) == nil {
			return nil
		}
		if err := json.Unmarshal(b.Get(key), out); err != nil {
			return fmt.Errorf("read %s: %w", db.Path(), err)
		}
		return nil
	})
}

func (j *Journal) isFirstWarning(subject string) bool {
	first := !j.warned[subject]
	j.warned[subject] = true
	return first
}
