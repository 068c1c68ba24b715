package node

import (
	"log/slog"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leased-io/leased/node/internal/raftio"
)

func TestClockCheckpointProvesOnlyItsOwnLog(t *testing.T) {
	now := time.Hour
	cfg := Config{ClockID: "boot 1", Clock: func() time.Duration { return now }}
	var stored []byte
	newLogAge(cfg, nil, 0, 0, func(b []byte) { stored = b }).receive(10, 3, true)
	torn := append([]byte{}, stored...)
	torn[len(torn)-8]--
	for name, tt := range map[string]struct {
		id          string
		stored      []byte
		index, term uint64
		now, want   time.Duration
	}{
		"same log":                     {"boot 1", stored, 10, 3, 3 * time.Hour, 2 * time.Hour},
		"crash before the append":      {"boot 1", stored, 9, 3, 3 * time.Hour, 2 * time.Hour},
		"an older release appended":    {"boot 1", stored, 11, 3, 3 * time.Hour, 0},
		"an older release overwrote":   {"boot 1", stored, 10, 4, 3 * time.Hour, 0},
		"another boot with more time":  {"boot 2", stored, 10, 3, 3 * time.Hour, 0},
		"no boot ID":                   {"", stored, 10, 3, 3 * time.Hour, 0},
		"the clock is before the time": {"boot 1", stored, 10, 3, time.Minute, 0},
		"torn":                         {"boot 1", torn, 10, 3, 3 * time.Hour, 0},
		"short":                        {"boot 1", stored[:20], 10, 3, 3 * time.Hour, 0},
	} {
		cfg.ClockID, now = tt.id, tt.now
		a := newLogAge(cfg, tt.stored, tt.index, tt.term, func([]byte) {})
		if age, _ := a.age(5); age != 0 {
			t.Errorf("%s: got %s before the node has an entry of the epoch, want 0", name, age)
		}
		a.receive(tt.index+1, 5, false)
		if age, partial := a.age(5); age != tt.want || partial != (tt.want == 0) {
			t.Errorf("%s: got %s, partial %t, want %s", name, age, partial, tt.want)
		}
	}
}

func TestLogAgeFollowsTheStoresAcrossRestarts(t *testing.T) {
	var now time.Duration
	cfg := Config{DataDir: t.TempDir(), ClockID: "boot", Clock: func() time.Duration { return now }}
	snapshot := func(index uint64) func(*dataDir) error {
		return func(d *dataDir) error {
			sink, err := d.Snapshots.Create(1, index, 1, raft.Configuration{}, 0, nil)
			if err != nil {
				return err
			}
			return sink.Cancel()
		}
	}
	store := func(index uint64, kind raft.LogType, data []byte) func(*dataDir) error {
		return func(d *dataDir) error {
			return d.Logs.StoreLog(&raft.Log{Index: index, Term: 1, Type: kind, Data: data})
		}
	}
	for _, step := range []struct {
		name string
		do   func(*dataDir) error
		want time.Duration
	}{
		{"stamped entry", store(1, raft.LogCommand, []byte{0xa0}), 0},
		{"no-op", store(2, raft.LogNoop, nil), time.Minute},
		{"epoch entry", store(3, raft.LogCommand, epochEntry), 2 * time.Minute},
		{"own snapshot", snapshot(3), 3 * time.Minute},
		{"leader's snapshot", snapshot(9), 0},
		{"restart", func(*dataDir) error { return nil }, time.Minute},
	} {
		now += time.Minute
		d, err := openDataDir(cfg, raftio.NewLogger(slog.New(slog.DiscardHandler)))
		if err != nil {
			t.Fatal(err)
		}
		if err := d.Stable.SetUint64([]byte("CurrentTerm"), 1); err != nil {
			t.Fatal(err)
		}
		a, err := d.trackLogAge(cfg)
		if err == nil {
			err = step.do(d)
		}
		if closeErr := d.close(); err != nil || closeErr != nil {
			t.Fatal(step.name, err, closeErr)
		}
		if age, partial := a.age(1); age != step.want || partial {
			t.Errorf("%s: got %s, partial %t, want %s", step.name, age, partial, step.want)
		}
	}
}
