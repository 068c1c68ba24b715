package sim

import (
	"math/rand/v2"

	"github.com/leased-io/leased/test/jepsen-lite/sim/randomlog"
)

// generator draws one family of runs.
type generator struct {
	name   string
	weight int // relative frequency in Draw
	draw   func(seed uint64) Options
}

var generators = []generator{
	{"basic", 3, drawBasic},
	{"rates", 3, drawRates},
	{"slots", 2, drawSlots},
	{"parents", 2, drawParents},
	{"first-hit", 1, drawFirstHit},
	{"credits", 2, drawCredits},
	{"restore", 2, drawRestore},
	{"regional", 1, drawRegional},
	{"log", 3, drawLog},
}

// Draw returns the run that belongs to a seed.
func Draw(seed uint64) Options { return generatorOf(seed).draw(seed) }

// generatorOf returns the generator of a seed. Its choice has a random source of its own, because
// the generators themselves branch on the seed's remainders.
func generatorOf(seed uint64) generator {
	var weighted []generator
	for _, g := range generators {
		for range g.weight {
			weighted = append(weighted, g)
		}
	}
	return weighted[rand.New(rand.NewPCG(seed, 0x6e4e)).IntN(len(weighted))]
}

func drawLog(seed uint64) Options {
	modes := randomlog.Modes()
	return Options{Seed: seed, Log: modes[rand.New(rand.NewPCG(seed, 0x106)).IntN(len(modes))]}
}
