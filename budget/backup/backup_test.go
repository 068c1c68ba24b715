package backup

import (
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
)

// maxRequest is the size of the largest request that a node accepts, less the other fields.
const maxRequest = 256<<10 - 100

func validLedger() Ledger {
	return Ledger{Until: 5,
		Phases:  []Phase{{Budget: "b", Metric: "m", Per: time.Hour, Elapsed: time.Minute}},
		Credits: []Balance{{Budget: "b", Key: "k", Window: 3, N: 1, For: time.Hour}},
		Debts:   []Balance{{Budget: "b", Limit: 1, N: 1, For: time.Hour}},
		CreditIDs: []CreditID{{ID: Hash{1}, Limits: []LimitCredit{
			{Limit: budget.Limit{Metric: "m", Kind: budget.KindWindow, Amount: 1, Per: time.Hour}}}}},
		History: []History{{Budget: "b", Metric: "m", Keys: []string{"k"},
			Series: []Series{{Hour: WholeDay, Used: []budget.Credits{1}}}}},
		Gaps:  []Gap{{To: 1, Cause: CauseRestore}},
		Audit: []AuditRecord{{ID: 1, UnixNanos: 1<<60 + 1, Category: "key"}, {ID: 2, Category: "key"}}}
}

func TestValidateNamesTheField(t *testing.T) {
	if err := validLedger().Validate(); err != nil {
		t.Fatal(err)
	}
	for want, damage := range map[string]func(*Ledger){
		"until":                        func(l *Ledger) { l.Until = -1 },
		"phases[0]: per_ns":            func(l *Ledger) { l.Phases[0].Per = 0 },
		"phases[0]: elapsed_ns":        func(l *Ledger) { l.Phases[0].Elapsed = time.Hour },
		"credits[0]: n":                func(l *Ledger) { l.Credits[0].N = 0 },
		"debts[0]: limit":              func(l *Ledger) { l.Debts[0].Limit = budget.MaxLimits },
		"credit_ids[0]: len(limits)":   func(l *Ledger) { l.CreditIDs[0].Limits = nil },
		"history[0]: day":              func(l *Ledger) { l.History[0].Day = maxDay + 1 },
		"history[0]: series.hour":      func(l *Ledger) { l.History[0].Series[0].Hour = 24 },
		"history[0]: series.used":      func(l *Ledger) { l.History[0].Series[0].Used[0] = -1 },
		"history[0]: len(series.used)": func(l *Ledger) { l.History[0].Series[0].Used = nil },
		"gaps[0]: from_unix_ms":        func(l *Ledger) { l.Gaps[0].From = 2 },
		"gaps[0]: cause":               func(l *Ledger) { l.Gaps[0].Cause = "" },
		"audit[1].id":                  func(l *Ledger) { l.Audit[1].ID = 1 },
	} {
		l := validLedger()
		damage(&l)
		if err := l.Validate(); err == nil || !strings.HasPrefix(err.Error(), want+": ") {
			t.Errorf("got %v, want an error about %s", err, want)
		}
	}
}

// TestBatchesFitARequest uses the largest records, with texts that JSON escapes.
func TestBatchesFitARequest(t *testing.T) {
	text := func(n int) string { return strings.Repeat(`"`, n) }
	l := validLedger()
	l.Debts = slices.Repeat(l.Debts, 2*MaxBatchRecords+1)
	h := History{Budget: "b", Metric: "m", Keys: slices.Repeat([]string{text(256)}, MaxHistoryKeys)}
	for hour := WholeDay; hour < hoursPerDay; hour++ {
		used := slices.Repeat([]budget.Credits{1<<63 - 1}, MaxHistoryKeys)
		h.Series = append(h.Series, Series{hour, used, used})
	}
	l.History = []History{h, h, h}
	const changes = 64
	l.Audit[1].Changes = slices.Repeat([]AuditChange{{"f", text(maxText), text(maxText)}},
		changes)

	var got Ledger
	for _, sent := range slices.AppendSeq(slices.Collect(l.HistoryBatches()), l.BalanceBatches()) {
		var b Batch
		data := Encode(sent)
		if err := Decode(data, &b); err != nil || b.Validate() != nil || len(data) > maxRequest {
			t.Fatalf("a batch of %d bytes: %v, %v", len(data), err, b.Validate())
		}
		if len(b.Ledger.History) > 0 && b.HistoryOffset != len(got.History) {
			t.Errorf("got offset %d after %d records", b.HistoryOffset, len(got.History))
		}
		got.Append(b.Ledger)
	}
	cut := &got.Audit[1]
	if cut.Omitted == 0 || len(cut.Changes)+cut.Omitted != changes {
		t.Errorf("got %d changes and %d omitted", len(cut.Changes), cut.Omitted)
	}
	if *cut = l.Audit[1]; !reflect.DeepEqual(got, l) {
		t.Error("the batches do not add up to the ledger")
	}
}

func TestNormalizeKeepsTheLastBalance(t *testing.T) {
	l := Ledger{Credits: []Balance{{Key: "b", N: 1}, {Key: "a", N: 2}, {Key: "c", N: 3},
		{Key: "b", N: 4}, {Key: "c"}}}
	l.Normalize()
	if want := []Balance{{Key: "a", N: 2}, {Key: "b", N: 4}}; !slices.Equal(l.Credits, want) {
		t.Errorf("got %v, want %v", l.Credits, want)
	}
}

func TestAged(t *testing.T) {
	got := Aged([]Balance{{For: 5}, {For: 7}, {Window: 1, For: 1}}, 5)
	if want := []Balance{{For: 2}, {Window: 1, For: 1}}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestDecodeIsStrict(t *testing.T) {
	for _, data := range []string{``, `{"x":1}`, `{}{}`, `{"credit_ids":[{"id":"0"}]}`} {
		if Decode([]byte(data), &Ledger{}) == nil {
			t.Errorf("%s is accepted", data)
		}
	}
}

// Sorting made a second copy of all records of a backup.
func TestSortLatestSortsInPlace(t *testing.T) {
	type record struct{ key, position int }
	const keys = 101
	records, want := make([]record, 250), make([]record, keys)
	for i := range records {
		records[i] = record{i * 37 % keys, i}
		want[records[i].key] = records[i]
	}
	got := SortLatestInPlace(records, func(a, b record) int { return a.key - b.key })
	if !slices.Equal(got, want) || &got[0] != &records[0] {
		t.Errorf("got %v, want %v in the same array", got, want)
	}
}
