package direct

import (
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/test/testseed"
)

func randomCredits(r *rand.Rand, n int) []budget.Credits {
	credits := make([]budget.Credits, n)
	for i := range credits {
		credits[i] = budget.MaxAmount >> r.IntN(55)
	}
	return credits
}

func TestItemsRoundTrip(t *testing.T) {
	r := rand.New(rand.NewPCG(testseed.Get(t), 0))
	var want [][]Part
	b := Batch{Sessions: make([]Session, MaxSessions), Serial: 1, TTL: time.Second}
	for range 15 {
		parts := make([]Part, 1+r.IntN(MaxParts))
		for i := range parts {
			limits := 1 + r.IntN(budget.MaxLimits)
			parts[i] = Part{Session: r.IntN(MaxSessions), Key: strings.Repeat("k", r.IntN(150)),
				Cost: randomCredits(r, limits)}
			if r.IntN(2) == 0 {
				parts[i].Amounts = randomCredits(r, limits)
			}
		}
		want, b.Items = append(want, parts), AppendItem(b.Items, parts...)
	}
	if err := b.Validate(); err != nil || b.Len() != len(want) {
		t.Fatalf("got %d items and %v, want %d valid items", b.Len(), err, len(want))
	}
	var reader ItemReader
	reader.Reset(string(b.Items))
	for i, parts := range append(want, nil) {
		if got := reader.Next(); !reflect.DeepEqual(got, parts) {
			t.Fatalf("item %d: got %+v, want %+v", i, got, parts)
		}
	}
}

func TestValidateNamesTheField(t *testing.T) {
	one := Part{Key: "k", Cost: []budget.Credits{1}}
	item := AppendItem(nil, one)
	items := func(parts ...Part) func(*Batch) {
		return func(b *Batch) { b.Items = AppendItem(b.Items, parts...) }
	}
	wide := AppendItem(nil, Part{Cost: make([]budget.Credits, budget.MaxLimits)})
	for want, change := range map[string]func(*Batch){
		"sessions: has 0":         func(b *Batch) { b.Sessions = nil },
		"items: has 65537 bytes":  func(b *Batch) { b.Items = make([]byte, MaxBytes+1) },
		"items: has 1025 decis":   func(b *Batch) { b.Items = slices.Repeat(item, MaxItems+1) },
		"items: has 4112 costs":   func(b *Batch) { b.Items = slices.Repeat(wide, 257) },
		"serial: is 0":            func(b *Batch) { b.Serial = 0 },
		"serial: is 1":            func(b *Batch) { b.Items = nil },
		"floor: is 2":             func(b *Batch) { b.Floor = 2 },
		"ttl: is 0s":              func(b *Batch) { b.TTL = 0 },
		"unused: has 4097":        func(b *Batch) { b.Unused = make([]ItemID, MaxUnused+1) },
		"unused[0].item: is -1":   func(b *Batch) { b.Unused = []ItemID{{Item: -1}} },
		"reserved: has 4097":      func(b *Batch) { b.Reserved = make([]Reserved, MaxCosts+1) },
		"reserved[0].item: is 1":  func(b *Batch) { b.Reserved = []Reserved{{Item: 1}} },
		"reserved[0].amount: is ": func(b *Batch) { b.Reserved = []Reserved{{Amount: -1}} },
		"forbidden[1]: is 0":      func(b *Batch) { b.Forbidden = []int{0, 0} },
		"items[0]: is truncated":  func(b *Batch) { b.Items = item[:len(item)-1] },
		"items[1]: has 0 parts":   items(),
		"items[1]: has 17 parts":  items(slices.Repeat([]Part{one}, MaxParts+1)...),
		"items[1]: session: is 1": items(Part{Session: 1}),
		"items[1]: has 17 costs":  items(Part{Cost: make([]budget.Credits, budget.MaxLimits+1)}),
		"items[1]: cost or amoun": items(Part{Cost: []budget.Credits{budget.MaxAmount + 1}}),
	} {
		b := Batch{Sessions: []Session{{ID: 1}}, Serial: 1, TTL: 1, Items: slices.Clone(item)}
		change(&b)
		if err := b.Validate(); err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("got %v, want an error that begins with %q", err, want)
		}
	}
}

var sampleAnswers = []Answer{
	{Verdict: Granted, Duration: time.Minute, Balances: []Balance{{Left: budget.MaxAmount, Reset: 1}}},
	{Verdict: Denied, Limit: 1, Duration: budget.MaxWait, Guess: true,
		Balances: []Balance{{Left: 3, Amount: 5, Burst: 7}, {Blocked: true}}},
	{Verdict: TooLarge, Balances: []Balance{{Amount: budget.MaxAmount}}},
	{Verdict: NeedsLease},
	{Verdict: Invalid, Detail: "key: is empty"},
}

func TestAnswersRoundTrip(t *testing.T) {
	for _, want := range sampleAnswers {
		encoded := AppendAnswer(nil, &want)
		var got Answer
		r := NewAnswerReader(encoded)
		if !r.Next(&got) || !reflect.DeepEqual(got, want) || r.Next(&got) || r.Err() != nil {
			t.Errorf("got %+v and %v, want %+v alone", got, r.Err(), want)
		}
		for n := 1; n < len(encoded); n++ {
			if r := NewAnswerReader(encoded[:n]); r.Next(&got) || r.Err() == nil {
				t.Errorf("%d of %d bytes of %+v were accepted", n, len(encoded), want)
			}
		}
	}
}

func TestLabelsRoundTrip(t *testing.T) {
	want := budget.Labels{{Name: "org", Value: strings.Repeat("a", 200)}, {Name: "team"}}
	key := EncodeLabels(want)
	if got, ok := AppendLabels(nil, key); !HasLabels(key) || !ok || !slices.Equal(got, want) {
		t.Errorf("got %v and %t, want %v", got, ok, want)
	}
	if _, ok := AppendLabels(nil, key[:len(key)-2]); ok {
		t.Error("truncated labels were accepted")
	}
}

// The state machine validates a batch once, and then relies on reading exactly its items.
func FuzzReaders(f *testing.F) {
	f.Add(AppendItem(nil, Part{Key: "k", Cost: []budget.Credits{1}, Amounts: []budget.Credits{2}}))
	for _, a := range sampleAnswers {
		f.Add(AppendAnswer(nil, &a))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		var items ItemReader
		items.Reset(string(data))
		n := 0
		for items.Next() != nil {
			n++
		}
		b := Batch{Sessions: make([]Session, MaxSessions), Serial: 1, TTL: 1, Items: data}
		if b.Validate() == nil && b.Len() != n {
			t.Errorf("got %d items, want %d", n, b.Len())
		}
		var a Answer
		for answers := NewAnswerReader(data); answers.Next(&a); {
			if (a.Verdict == Denied || a.Verdict == TooLarge) && a.Limit >= len(a.Balances) {
				t.Errorf("answer %+v names a limit that it has no balance for", a)
			}
		}
	})
}
