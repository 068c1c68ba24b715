package ledger

import (
	"bytes"
	"math/rand/v2"
	"reflect"
	"testing"
	"testing/iotest"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/codec"
	"github.com/leased-io/leased/test/tier"
)

// TestAccountEncoding: the fast paths write and read the bytes that the CBOR library does.
func TestAccountEncoding(t *testing.T) {
	r := rand.New(rand.NewPCG(2, 9))
	n := func() int64 { return int64(r.Uint64()>>r.IntN(64)) * int64(r.IntN(3)-1) }
	u := func() uint64 { return r.Uint64() >> r.IntN(64) * uint64(r.IntN(2)) }
	for range tier.Sample(5000) {
		a := budget.Account{Used: budget.Credits(n()), Peak: budget.Credits(n()),
			Askers: uint32(u()), PrevAskers: uint32(u()), Tokens: budget.Credits(n()), Parts: u(),
			At: budget.Instant(n())}
		key := string(make([]byte, r.IntN(300)*r.IntN(2)))
		for range r.IntN(40) * r.IntN(2) {
			a.Timed = budget.Charges{Sum: budget.Credits(n()),
				List: append(a.Timed.List, budget.Out{Until: budget.Instant(n()), N: budget.Credits(n())})}
		}
		if r.IntN(4) == 0 {
			a.Timed = budget.Charges{Sum: 3, List: []budget.Out{{Until: 2 << r.IntN(3), N: 1},
				{Until: 20, N: 1}, {Until: 22, N: 1}}}
			a.Timed.Pack(2, 1)
		}
		creator := uint64(0)
		switch r.IntN(8) {
		case 0:
			a.Out = []budget.Out{{Until: 3, N: 4}}
		case 1:
			a.Tenants = &budget.Tenants{By: "l"}
		case 2:
			creator = u()
		}
		item := accountItem{Key: key, Account: a, Creator: creator}
		data, err := codec.Marshal(item)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := appendAccount(nil, key, &a, creator); err != nil || !bytes.Equal(got, data) {
			t.Fatalf("%+v: got % x, %v", a, got, err)
		}
		// Decoding a leading item buffers the account, so that it takes the fast path.
		buffered := codec.NewReader(bytes.NewReader(append([]byte{codec.Null}, data...)))
		if err := buffered.Decode(new(any)); err != nil {
			t.Fatal(err)
		}
		unbuffered := codec.NewReader(iotest.OneByteReader(bytes.NewReader(data)))
		for _, in := range []*codec.Reader{buffered, unbuffered} {
			if got, err := readAccount(in); err != nil || !reflect.DeepEqual(got, item) {
				t.Fatalf("got %+v, %v, want %+v", got, err, item)
			}
		}
	}
}

// TestAccountItemFields fails for a new field until the copy of accountItem in the tests of package
// fsm has it too. Those tests decide whether a backup includes the field.
func TestAccountItemFields(t *testing.T) {
	if got := reflect.TypeFor[accountItem]().NumField(); got != 4 {
		t.Errorf("accountItem has %d fields, want 4", got)
	}
}
