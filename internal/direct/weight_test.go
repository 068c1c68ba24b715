package direct

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"github.com/leased-io/leased/budget"
)

func TestWeight(t *testing.T) {
	items := func(n, keyBytes, costs int) []byte {
		part := Part{Key: strings.Repeat("k", keyBytes), Cost: make([]budget.Credits, costs)}
		return bytes.Repeat(AppendItem(nil, part), n)
	}
	for name, c := range map[string]struct {
		items                  []byte
		sessions, unused, want int
	}{
		"empty":         {nil, 0, 0, 1},
		"8 decisions":   {items(8, 12, 1), 1, 0, 1},
		"9 decisions":   {items(9, 12, 1), 1, 0, 2},
		"all decisions": {items(MaxItems, 0, 1), 1, 0, FullWeight},
		"too many":      {items(9*MaxItems, 12, 1), 1, 0, FullWeight},
		"many costs":    {items(16, 12, 16), 1, 0, 8},
		"long keys":     {items(16, 250, 1), 1, 0, 8},
		"sessions":      {nil, MaxSessions, 0, MaxSessions},
		"refunds":       {nil, 1, 32, 32},
		"all refunds":   {nil, 1, MaxUnused, FullWeight},
		"malformed":     {bytes.Repeat([]byte{0xff}, 2048), 1, 0, 4},
	} {
		if got := Weight(c.items, c.sessions, c.unused); got != c.want {
			t.Errorf("%s: got %d, want %d", name, got, c.want)
		}
	}
}

// The short path must accept only what the general one does, and skip as much.
func TestShortItemsAreSkippedLikeAny(t *testing.T) {
	valid := AppendItem(nil, Part{Key: "ab", Cost: []budget.Credits{1}})
	for at := range valid {
		for value := range 256 {
			for length := range len(valid) + 1 {
				item := slices.Clone(valid)
				item[at] = byte(value)
				short, general := decoder[[]byte]{rest: item[:length]}, decoder[[]byte]{rest: item[:length]}
				got, gotErr := skipItem(&short, 1)
				want, wantErr := skipAnyItem(&general, 1)
				if got != want || (gotErr == nil) != (wantErr == nil) || len(short.rest) != len(general.rest) {
					t.Fatalf("%x: got %d, %v, want %d, %v", item[:length], got, gotErr, want, wantErr)
				}
			}
		}
	}
}
