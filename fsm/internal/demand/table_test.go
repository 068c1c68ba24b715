package demand

import (
	"crypto/sha256"
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/fxamacker/cbor/v2"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/shadow"
)

var rewrite = flag.Bool("rewrite", false, "rewrite the golden file")

// Replicas must agree on limit IDs, peaks and stored accounts, which come from code that is shared
// with "leased replay". After a release, a change of the golden file needs a new cluster version.
func TestGolden(t *testing.T) {
	const path = "testdata/demand.golden"
	got := ""
	for _, l := range []budget.Limit{
		{Kind: budget.KindWindow, Amount: 100, Per: time.Minute},
		{Kind: budget.KindSliding, Amount: 100, Per: time.Minute},
		{Kind: budget.KindBucket, Amount: 100, Per: time.Minute},
		{Kind: budget.KindBucket, Amount: 5000, Burst: 2, Per: time.Second},
		{Kind: budget.KindBucket, Amount: 10, Burst: 50, Per: time.Hour},
	} {
		l.Metric = "calls"
		got += describeDemand(t, budget.Budget{Limits: []budget.Limit{l}}.Canonical().Limits[0])
	}
	if *rewrite {
		if err := os.WriteFile(path, []byte(got), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if want, err := os.ReadFile(path); err != nil || got != string(want) {
		t.Errorf("the replicated state has changed (%v): got\n%swant\n%s", err, got, want)
	}
}

// describeDemand adds three hours of unordered requests, during which the amount is edited. It
// returns the hourly peaks and a digest of every state of the account.
func describeDemand(t *testing.T, spec budget.Limit) string {
	var table Table
	var hourly [3]budget.Credits
	key, digest := Key{Budget: "b", Limit: shadow.IDOf("b", &spec)}, sha256.New()
	for i := range shadow.Millis(1000) {
		l := Limit{Limit: spec, End: budget.Instant(spec.Per)}
		if i > 700 && i%2 == 0 {
			l.Amount *= 50
		}
		at := i/10*100_000 + i*i*7919%(1+i/10%7*3000)
		sample := shadow.Sample{First: at, Last: at + i%3, Cost: budget.Credits(1 + i*31%97)}
		peaks, complete := table.Add(key, &l, []shadow.Sample{sample}, 0, 0)
		for _, p := range peaks {
			hour := time.Duration(p.At) / time.Hour
			hourly[hour] = max(hourly[hour], p.Amount)
		}
		if err := cbor.NewEncoder(digest).Encode(table.accounts[key]); err != nil || !complete {
			t.Fatalf("%+v: sample %d: got complete %t and %v", spec, i, complete, err)
		}
	}
	return fmt.Sprintf("%s per %s: id %016x, peaks %d, %d bytes, states %.8x\n",
		spec.Kind, spec.Per, key.Limit, hourly, table.bytes, digest.Sum(nil))
}

func TestFullTableRecoversAfterExpiry(t *testing.T) {
	var table Table
	l := Limit{Limit: budget.Limit{Kind: budget.KindWindow, Amount: 1, Per: time.Second}}
	key := strings.Repeat("k", MaxBytes/1024-accountBytes-arrivalBytes)
	add := func(i int) bool {
		_, ok := table.Add(Key{"b", shadow.LimitID(i), key}, &l, []shadow.Sample{{Cost: 1}}, 0, 0)
		return ok
	}
	accept := func(i int) bool {
		_, ok := table.Accept(&shadow.Report{Reporter: uint64(i), Seq: 1}, 0, 0)
		return ok
	}
	for capacity, put := range map[int]func(int) bool{1024: add, MaxReporters: accept} {
		for i := range capacity + 1 {
			if got := put(i); got != (i < capacity) {
				t.Fatalf("item %d of %d: got %t", i, capacity, got)
			}
		}
		if !put(0) {
			t.Errorf("a full table of %d has rejected a known item", capacity)
		}
	}
	table.Expire(budget.Instant(time.Hour), func(string) bool { return true })
	if table.bytes != 0 || !add(1024) || !accept(MaxReporters) {
		t.Errorf("got no room after expiry, with %d bytes", table.bytes)
	}
}
