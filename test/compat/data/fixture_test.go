// Package data opens what earlier releases have written: data directories, traces and backups.
package data

import (
	"encoding/json"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/transport/leasedv1"
)

// each runs a test on the files of every release that match a pattern, in parallel.
func each(t *testing.T, pattern string, test func(t *testing.T, file string)) {
	t.Helper()
	files, err := filepath.Glob(filepath.Join("testdata", "*", pattern))
	if err != nil || len(files) == 0 {
		t.Fatalf("no fixture is a %s: %v", pattern, err)
	}
	for _, file := range files {
		t.Run(filepath.ToSlash(file[len("testdata/"):]), func(t *testing.T) {
			t.Parallel()
			test(t, file)
		})
	}
}

// inMemory are the data of clusters whose nodes talked to each other in memory.
var inMemory = []string{"boltdb*.tar.zst", "wal*.tar.zst", "three.tar.zst", "upgraded*.tar.zst"}

// eachCluster does so for the data of clusters, and reads what they said of it.
func eachCluster(
	t *testing.T, patterns []string, test func(t *testing.T, dir string, want expected),
) {
	t.Helper()
	for _, pattern := range patterns {
		each(t, pattern, func(t *testing.T, file string) {
			dir := unpack(t, file)
			var want expected
			readJSON(t, filepath.Join(dir, "expected.json"), &want)
			want.convert()
			test(t, dir, want)
		})
	}
}

// expected is what a cluster said just before its nodes were killed. Accounts and budgets are
// compared field by field: see missing.
type expected struct {
	Wall     time.Time     `json:"wall"`
	Index    uint64        `json:"index"`
	Digest   string        `json:"digest"`
	Hash     string        `json:"hash"`
	Sessions uint64        `json:"sessions"`
	Last     admin.Serials `json:"last"`
	Leases   []outstanding `json:"leases"`
	Budgets  any           `json:"budgets"`
	Accounts []struct {
		Labels map[string]string `json:"labels"`
		Status any               `json:"status"`
	} `json:"accounts"`
	Version7 *version7State `json:"version7"` // nil in earlier releases
	Version8 *version8State `json:"version8"` // nil in earlier releases
	Version9 *version9State `json:"version9"` // nil in earlier releases
}

// outstanding is a lease that a session holds.
type outstanding struct {
	Session uint64 `json:"session"`
	Lease   uint64 `json:"lease"`
	Window  int64  `json:"window"`
	Amount  int64  `json:"amount"`
	Token   string `json:"token"` // of the session's owner
}

// returnRequest returns the whole lease.
func (l outstanding) returnRequest() *leasedv1.ReturnRequest {
	return &leasedv1.ReturnRequest{Session: l.Session,
		Returns: []*leasedv1.Return{{Lease: l.Lease, Window: l.Window, Amount: l.Amount}}}
}

func readJSON(t *testing.T, file string, into any) {
	t.Helper()
	data, err := os.ReadFile(file)
	if err == nil {
		err = json.Unmarshal(data, into)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// missing returns the path of the first field of want, read from JSON, that a value of today does
// not have or has otherwise. Today's may have more fields.
func missing(t *testing.T, want, today any) string {
	t.Helper()
	data, err := json.Marshal(today)
	if err != nil {
		t.Fatal(err)
	}
	var got any
	if err := json.Unmarshal(data, &got); err != nil {
		t.Fatal(err)
	}
	return differs("", want, got)
}

func differs(path string, want, got any) string {
	switch want := want.(type) {
	case map[string]any:
		fields, _ := got.(map[string]any)
		for name, value := range want {
			if at := differs(path+"."+name, value, fields[name]); at != "" {
				return at
			}
		}
		return ""
	case []any:
		items, _ := got.([]any)
		for i, value := range want {
			if len(items) != len(want) {
				break
			}
			if at := differs(path+"[]", value, items[i]); at != "" {
				return at
			}
		}
		if len(items) == len(want) {
			return ""
		}
	default:
		if reflect.DeepEqual(want, got) {
			return ""
		}
	}
	wanted, _ := json.Marshal(want)
	found, _ := json.Marshal(got)
	return path + " was " + string(wanted) + " and is " + string(found)
}

// nodesIn returns the ids of the nodes whose data is in dir.
func nodesIn(t *testing.T, dir string) []string {
	t.Helper()
	directories, err := filepath.Glob(filepath.Join(dir, "n?"))
	if err != nil || len(directories) == 0 {
		t.Fatalf("no data in %s: %v", dir, err)
	}
	for i, d := range directories {
		directories[i] = filepath.Base(d)
	}
	return slices.Sorted(slices.Values(directories))
}
