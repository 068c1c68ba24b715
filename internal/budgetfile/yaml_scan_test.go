package budgetfile

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/test/testseed"
	"github.com/leased-io/leased/test/tier"
)

// samples are budget files in forms that are read in pieces.
var samples = []string{`# ours
budgets:
  - name: a # "- [it's]
    keyed: true
    limits:
    - {metric: requests, amount: 600, per: 1m}
    - metric: tokens
      amount: 9_000
      per: "1d"
  - name: b
    limits: [{metric: requests, amount: 600,
      per: 1m}, {metric: tokens, amount: 7, per: 1m}]
    unlimited: [hits,
    more]

  - {name: c, limits: [{metric: m, amount: 1, per: 1m}]}
---
budgets:
- name: >-
    d
  limits:
  - {metric: m, amount: 1, per: 1m}
- name: 'e'
  parent: d
  limits: [{metric: m, amount: 1, per: 1m}]
`, `{"budgets": [
  {"name": "a", "limits": [{"metric": "m", "amount": 1, "per": "1m"}]}, {"name": "b",
   "limits": [{"metric": "m", "amount": 1, "per": "1m"},
     {"metric": "n", "amount": 1, "per": "1m"}]},
  {"name": "c", "limits": [{"metric": "m", "amount": 1, "per": "1m"}]} # last
]}
---
{budgets: [{name: d, limits: [{metric: m, amount: 1, per: 1m}]},
{name: e, limits: [{metric: m, amount: 1, per: 1m}]}
, {name: f, limits: [{metric: m, amount: 1, per: 1m}]},]}
`, `budgets:
  [
    {name: a, weights: {m: {x: 2, 'y': 3}}, limits: [{metric: m, amount: 1, per: 1m}]},
    {name: b, sharing: {by: user, weights: {"x, [y": 2, 'it''s': 3, "{": 1}}, keyed: true,
     limits: [{metric: m, amount: 1, per: 1m}]},
    {name: c, limits: [{metric: m, amount: 1, per: 1m}]}
  ]
`}

// TestPieces: a file is read in pieces as it is read whole, also if something in it was changed.
func TestPieces(t *testing.T) {
	tier.Long(t)
	for _, file := range samples {
		if _, err := Parse([]byte(file)); err != nil {
			t.Fatal(err)
		}
	}
	seed := testseed.Get(t)
	random := rand.New(rand.NewPCG(seed, 0))
	parts := []string{"", "\n", " ", "  ", "- ", "-", "[", "]", "{", "}", ",", ":", ": ", "#", " #",
		`"`, "'", "---\n", "x", "? ", "&a ", "*a", "!t ", "|\n", "name: g", "\t", "\r"}
	read, refused := 0, 0
	for range 1500 {
		file := samples[random.IntN(len(samples))]
		for range random.IntN(3) {
			at := random.IntN(len(file))
			to := min(len(file), at+random.IntN(3)*random.IntN(8))
			file = file[:at] + parts[random.IntN(len(parts))] + file[to:]
		}
		whole, err := ParseFiles(File{Data: []byte(file)})
		inPieces := newFileReader()
		inPieces.PieceTokens = 1
		pieces, inPiecesErr := inPieces.files(File{Data: []byte(file)})
		switch {
		case (err == nil) != (inPiecesErr == nil):
			t.Fatalf("seed %d: whole: %v\nin pieces: %v\n%s", seed, err, inPiecesErr, file)
		case err != nil:
			refused++
		case !slices.EqualFunc(whole.Budgets, pieces.Budgets, budget.Budget.Equal):
			t.Fatalf("seed %d: whole: %v\nin pieces: %v\n%s", seed, whole.Budgets, pieces.Budgets, file)
		default:
			read++
		}
	}
	if read < 500 || refused < 500 {
		t.Errorf("%d were read, %d refused", read, refused)
	}
}
