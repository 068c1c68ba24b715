package raftio

import (
	"bytes"
	"errors"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"github.com/hashicorp/raft-wal/metadb"

	"github.com/leased-io/leased/test/tier"
)

var walMetaFile = filepath.Join(walDir, metadb.FileName)

// fault damages a filled directory, and returns the name that the error must contain.
type fault struct {
	name string
	kind string // the only store that it applies to; empty: both
	// needsWatermark: in a directory of an earlier release it looks like a torn write, or leaves
	// nothing to compare with.
	needsWatermark bool
	damage         func(d *testDir) string
}

func removes(name string) func(*testDir) string {
	return func(d *testDir) string {
		d.must(os.RemoveAll(d.path(name)))
		return name
	}
}

func truncates(name string, size int) func(*testDir) string {
	return func(d *testDir) string {
		d.must(os.Truncate(d.path(name), int64(size)))
		return name
	}
}

func zeroesPages(name string) func(*testDir) string {
	return func(d *testDir) string {
		d.edit(name, func(data []byte) { clear(data[2*os.Getpagesize():]) })
		return name
	}
}

func flipsEntry(index uint64) func(*testDir) string {
	return func(d *testDir) string {
		d.flip(d.fileOf(index), testData(index))
		return d.fileOf(index)
	}
}

func flipsInSnapshot(file, text string) func(*testDir) string {
	return func(d *testDir) string {
		entries, err := os.ReadDir(d.path(snapshotsDir))
		d.must(err)
		name := filepath.Join(snapshotsDir, entries[0].Name())
		d.flip(filepath.Join(name, file), []byte(text))
		return name
	}
}

// zeroNewestMeta makes bbolt fall back to the transaction before the last.
func zeroNewestMeta(d *testDir, name string) string {
	const txID = boltPageHeaderLen + 48
	d.edit(name, func(data []byte) {
		page := os.Getpagesize()
		if native.Uint64(data[page+txID:]) > native.Uint64(data[txID:]) {
			data = data[page:]
		}
		clear(data[:page])
	})
	return name
}

func boltFaults() []fault {
	return []fault{
		{"raft.db deleted", "", false, removes(boltFile)},
		{"raft.db emptied", "", false, truncates(boltFile, 0)},
		{"raft.db cut in its first page", "", false, truncates(boltFile, 100)},
		{"raft.db cut", "", false, truncates(boltFile, 3*os.Getpagesize())},
		{"raft.db zeroed", "", false, zeroesPages(boltFile)},
		{"raft.db recreated", "", false, func(d *testDir) string {
			removes(boltFile)(d)
			bolt, err := openBolt(d.dir)
			d.must(err)
			d.must(bolt.Close())
			return boltFile
		}},
		{"newest meta page", Bolt, false, func(d *testDir) string { return zeroNewestMeta(d, boltFile) }},
		{"term lost", "", false, func(d *testDir) string {
			d.flip(boltFile, []byte(currentTermKey))
			return boltFile
		}},
		{"term changed", "", true, func(d *testDir) string {
			d.flip(boltFile, append([]byte(currentTermKey), 0, 0, 0, 0, 0, 0, 0, 2))
			return boltFile
		}},
		{"vote lost", "", true, func(d *testDir) string {
			d.flip(boltFile, []byte(voteTermKey))
			return boltFile
		}},
		{"bit in an entry", Bolt, true, flipsEntry(50)},
		{"bit in an entry, and checksum lost", Bolt, true, func(d *testDir) string {
			d.flip(boltFile, []byte("Extensions"))
			return flipsEntry(50)(d)
		}},
		{"bit in the last entry", "", true, flipsEntry(filledTo)},
		{"entries lost", Bolt, false, func(d *testDir) string {
			bolt, err := openBolt(d.dir)
			d.must(err)
			d.must(errors.Join(bolt.DeleteRange(50, 51), bolt.Close()))
			return boltFile
		}},
	}
}

func walFaults() []fault {
	onFileOf := func(index uint64, do func(name string) func(*testDir) string) func(*testDir) string {
		return func(d *testDir) string { return do(d.fileOf(index))(d) }
	}
	cuts := func(size int) func(string) func(*testDir) string {
		return func(name string) func(*testDir) string { return truncates(name, size) }
	}
	return []fault{
		{"wal deleted", WAL, false, removes(walDir)},
		{"metadata deleted", WAL, false, removes(walMetaFile)},
		{"metadata emptied", WAL, false, truncates(walMetaFile, 0)},
		{"metadata cut", WAL, false, truncates(walMetaFile, 3*os.Getpagesize())},
		{"metadata zeroed", WAL, false, zeroesPages(walMetaFile)},
		{"newest meta page of the metadata", WAL, false, func(d *testDir) string {
			return zeroNewestMeta(d, walMetaFile)
		}},
		{"sealed segment deleted", WAL, false, onFileOf(50, removes)},
		{"sealed segment cut", WAL, false, onFileOf(50, cuts(1000))},
		{"bit in a sealed segment", WAL, false, flipsEntry(50)},
		{"tail deleted", WAL, false, onFileOf(filledTo, removes)},
		{"tail emptied", WAL, false, onFileOf(filledTo, cuts(0))},
		{"tail cut", WAL, false, onFileOf(filledTo, cuts(1000))},
		{"tail zeroed before its last batch", WAL, false, func(d *testDir) string {
			d.edit(d.fileOf(filledTo), func(data []byte) { clear(data[:200]) })
			return d.fileOf(filledTo)
		}},
		{"tail zeroed", WAL, true, func(d *testDir) string {
			d.edit(d.fileOf(filledTo), func(data []byte) { clear(data) })
			return d.fileOf(filledTo)
		}},
	}
}

func snapshotFaults() []fault {
	return []fault{
		{"snapshots deleted", "", false, removes(snapshotsDir)},
		{"bit in the snapshot", "", false, flipsInSnapshot(snapshotState, "state")},
		{"bit in the snapshot's index", "", false, flipsInSnapshot(snapshotMeta, `"Index":20`)},
		{"bit in the snapshot's members", "", true, flipsInSnapshot(snapshotMeta, "member")},
		{"installed snapshot deleted", "", true, func(d *testDir) string {
			d.must(os.RemoveAll(d.dir))
			d.must(os.Mkdir(d.dir, 0o700))
			d.start(2)
			d.append(1, 10, 1)
			d.snapshot(500, 2)
			d.stop()
			return removes(snapshotsDir)(d)
		}},
	}
}

// TestDamageIsRefused: a member whose raft.db was deleted voted with an empty log, a truncated file
// crashed the process, and a flipped bit changed a committed command.
func TestDamageIsRefused(t *testing.T) {
	eachFormat(t, func(t *testing.T, intact *testDir) {
		intact.fill()
		intact.clone(t).wantLog(11, filledTo)
		for _, f := range slices.Concat(boltFaults(), walFaults(), snapshotFaults()) {
			if f.kind != "" && f.kind != intact.kind || f.needsWatermark && intact.oldRelease {
				continue
			}
			t.Run(f.name, func(t *testing.T) {
				d := intact.clone(t)
				name := f.damage(d)
				before := d.files()
				s, err := OpenStores(d.dir, d.kind, hclog.NewNullLogger())
				if err == nil {
					d.must(s.Close())
				}
				wantDamage(t, "open", err, d.path(name))
				// Without a watermark or a flag, nothing says that the log was not in raft.db.
				if name != walDir || !d.oldRelease {
					_, err = ReplayStopped(d.dir, &recordingFSM{}, hclog.NewNullLogger())
					wantDamage(t, "replay", err, d.path(name))
				}
				if !maps.Equal(d.files(), before) {
					t.Error("the directory was changed")
				}
			})
		}
	})
}

// recordingFSM keeps the commands that it applies.
type recordingFSM struct {
	wholeFSM
	applied [][]byte
}

func (f *recordingFSM) Apply(entry *raft.Log) any {
	f.applied = append(f.applied, entry.Data)
	return nil
}

// TestFlippedBits flips one bit at a time, in every fifth byte that is in use. The directory is
// refused, or holds all that was stored, and nothing panics.
func TestFlippedBits(t *testing.T) {
	tier.Long(t)
	eachStore(t, func(t *testing.T, d *testDir) {
		const entries = 40 // more than one page of bbolt
		d.start(2)
		d.append(1, entries, 2)
		d.stop()
		d.must(os.Remove(d.path(snapshotsDir))) // it is empty, and slow to open
		var want [][]byte
		for i := range uint64(entries) {
			want = append(want, testData(i+1))
		}
		names := []string{boltFile}
		if d.kind == WAL {
			names = []string{walMetaFile, d.fileOf(1)}
		}
		for _, name := range names {
			data, refused := d.read(name), 0
			file, err := os.OpenFile(d.path(name), os.O_WRONLY, 0)
			d.must(err)
			defer file.Close()
			for at := 0; at < len(data); at += 5 {
				if word := data[at&^15:][:min(16, len(data)-at&^15)]; len(bytes.Trim(word, "\x00")) == 0 {
					continue
				}
				_, err := file.WriteAt([]byte{data[at] ^ 1<<(at%8)}, int64(at))
				d.must(err)
				fsm := &recordingFSM{}
				_, err = ReplayStopped(d.dir, fsm, hclog.NewNullLogger())
				if _, is := errors.AsType[*DamageError](err); is {
					refused++
				} else if err != nil || !slices.EqualFunc(fsm.applied, want, bytes.Equal) {
					t.Fatalf("%s, byte %d: got %q, %v", name, at, fsm.applied, err)
				}
				_, err = file.WriteAt(data[at:at+1], int64(at))
				d.must(err)
			}
			if refused == 0 {
				t.Errorf("no change of %s was refused", name)
			}
		}
	})
}

// TestEnvironmentIsNotDamage: the remedy for damage would destroy an intact directory.
func TestEnvironmentIsNotDamage(t *testing.T) {
	d := &testDir{t: t, dir: t.TempDir()}
	d.write("file", nil)
	_, err := OpenStores(d.path("file"), Bolt, hclog.NewNullLogger())
	if err == nil || strings.Contains(damaged("file", err).Error(), ClusterRemedy) {
		t.Errorf("got %v, want an error of the file system", err)
	}
}

// TestJoinerWithoutEntries: a term and a vote for another node do not show that a log is missing,
// with or without a watermark.
func TestJoinerWithoutEntries(t *testing.T) {
	eachFormat(t, func(_ *testing.T, d *testDir) {
		d.start(3)
		d.must(d.Stable.Set([]byte(voteCandidateKey), []byte("other@host:1")))
		d.must(d.Stable.SetUint64([]byte(voteTermKey), 3))
		d.stop()
		d.must(os.RemoveAll(d.path(watermarkFile)))
		d.wantLog(1, 0)
		d.wantLog(1, 0) // the first start has written a watermark
	})
}

// TestLostWatermarkIsLogged: a node whose log-state was deleted or corrupt started without a
// warning. An earlier release has none to lose.
func TestLostWatermarkIsLogged(t *testing.T) {
	eachFormat(t, func(t *testing.T, intact *testDir) {
		intact.fill()
		for name, damage := range map[string]func(*testDir){
			"intact":  func(*testDir) {},
			"deleted": func(d *testDir) { removes(watermarkFile)(d) },
			"corrupt": func(d *testDir) { d.write(watermarkFile, []byte("torn")) },
		} {
			d := intact.clone(t)
			damage(d)
			var out bytes.Buffer
			s, err := OpenStores(d.dir, d.kind, NewLogger(slog.New(slog.NewTextHandler(&out, nil))))
			d.must(err)
			d.must(s.Close())
			want := name != "intact" && !d.oldRelease
			if strings.Contains(out.String(), watermarkFile) != want {
				t.Errorf("%s: logged %q, want a warning: %t", name, &out, want)
			}
		}
	})
}
