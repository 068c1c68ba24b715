package fsm

import (
	"bytes"
	"compress/gzip"
	"encoding/hex"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func upgradeTo(v Version) Command {
	return Command{Upgrade: &Upgrade{Version: v, Cluster: strings.Repeat("c", ClusterIDLen)}}
}

// TestVersionCanBreak plants each way in which the version and the ids can be wrong.
func TestVersionCanBreak(t *testing.T) {
	for name, fault := range map[string]func(*State){
		"none":           func(s *State) { s.version = 0 },
		"unknown":        func(s *State) { s.version = LatestVersion + 1 },
		"no id":          func(s *State) { s.cluster = "" },
		"an id too soon": func(s *State) { s.version = version1 },
		"not an id":      func(s *State) { s.cluster = "c" },
		"a bad old id":   func(s *State) { s.origin.Cluster = "b" },
	} {
		s := heir(t)
		s.Apply(s.index+1, s.term, Entry{Epoch: s.epoch, Stamp: s.t, Commands: []Command{upgradeTo(2)}})
		if err := versionKnown(s); err != nil {
			t.Fatal(err)
		}
		fault(s)
		if err := versionKnown(s); err == nil {
			t.Errorf("%s: not noticed", name)
		}
	}
}

// record is set before a release whose LatestVersion is new, so that the next ones replay its logs.
var record = flag.Bool("fsm.record", false, "write the scripts' logs to testdata/versionN.gz")

// writeLogs writes logs that were made by the latest rules.
func writeLogs(t *testing.T, logs []byte) {
	t.Helper()
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	if _, err := w.Write(logs); err != nil {
		t.Fatal(err)
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	file := fmt.Sprintf("testdata/version%d.gz", LatestVersion)
	if err := os.WriteFile(file, packed.Bytes(), 0o644); err != nil {
		t.Fatal(err)
	}
}

// TestOldLogsAreReplayed replays logs that earlier releases wrote. Every entry has the bytes that
// it had there, and leads to the same digest and the same snapshot. Each line of a file is "log
// NAME", or an entry: its index, its term, its bytes, the digest after it, and the hash of the
// snapshot. The scripts have no parts and few edits, so version8.gz and version9.gz also have logs
// of their releases' TestRandomLogs, and the former those of the parts tests.
func TestOldLogsAreReplayed(t *testing.T) {
	files, err := filepath.Glob("testdata/version*.gz")
	if err != nil || len(files) == 0 {
		t.Fatalf("got %v, %v, want the logs of at least one version", files, err)
	}
	logs, retired := 0, 0
	for _, name := range files {
		file, err := os.Open(name)
		if err != nil {
			t.Fatal(err)
		}
		unpacked, err := gzip.NewReader(file)
		if err != nil {
			t.Fatal(err)
		}
		data, err := io.ReadAll(unpacked)
		if err := errors.Join(err, file.Close()); err != nil {
			t.Fatal(err)
		}
		logs += strings.Count("\n"+string(data), "\nlog ")
		retired += replay(t, string(data))
	}
	if retired != 37 {
		t.Errorf("%d of %d logs have an entry that bypasses the leader, want 37", retired, logs)
	}
}

// replay checks logs, and returns how many of them have a retired entry. A script can apply a
// command that no leader could have logged, which its release rejected without an effect. Such an
// entry is applied without that command, and gets the recorded digest. Its hash is still checked.
func replay(t *testing.T, logs string) int {
	t.Helper()
	var s *State
	name, retired := "", map[string]bool{}
	for line := range strings.Lines(logs) {
		if log, begins := strings.CutPrefix(line, "log "); begins {
			s, name = New(nil), strings.TrimSpace(log)
			continue
		}
		var index, term uint64
		var written []byte
		var digest, hash string
		scanf(t, line, "%d %d %x %s %s", &index, &term, &written, &digest, &hash)
		e, err := DecodeEntry(written)
		if err != nil {
			t.Fatalf("%s: entry %d: %v", name, index, err)
		}
		if again, err := EncodeEntry(e); err != nil || !bytes.Equal(again, written) {
			t.Fatalf("%s: entry %d: got bytes %x, %v, want %x", name, index, again, err, written)
		}
		dropped := dropUnloggable(s.version, e.Commands)
		s.Apply(index, term, e)
		if dropped {
			if _, err := hex.Decode(s.digest[:], []byte(digest)); err != nil {
				t.Fatal(err)
			}
			retired[name] = true
		}
		if s.Digest() != digest || s.Hash() != hash {
			t.Fatalf("%s: after entry %d: got digest %s and hash %s, want %s and %s",
				name, index, s.Digest(), s.Hash(), digest, hash)
		}
	}
	return len(retired)
}
