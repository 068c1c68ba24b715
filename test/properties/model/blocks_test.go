package model

import (
	"math/rand/v2"
	"strings"
	"testing"
)

// generateBlocks returns the script of a seed, changed so that only the lowest budget starts with a
// limit of tok, most calls cost nothing else, and a third of the steps edit blocks.
func generateBlocks(seed uint64) (s script) {
	random := rand.New(rand.NewPCG(seed, 3))
	edits := strings.Fields("block-key block-key unblock-key unblock-key block clear")
	for i, next := range generate(seed) {
		switch {
		case i < len(parameters["budget"]):
			next.args["keys"], next.args["parent"], next.args["kind2"] = "plain", "yes", "none"
			if next.args["budget"] == "api" {
				next.args["kind2"], next.args["metric2"] = "window", "tok"
			}
		case strings.HasPrefix(next.op.params, ofCall):
			next.args["budget"] = "api"
			if random.IntN(4) > 0 {
				next.args["tok"] = "only"
			}
		}
		if i >= len(parameters["budget"]) && random.IntN(2) == 0 {
			s = append(s, drawStep(operationNamed(pick(random, edits)),
				func(name string) string { return pick(random, valuesOf(name)) }))
		}
		s = append(s, next)
	}
	return s
}

func TestBlocks(t *testing.T) {
	playSeeds(t, 12, generateBlocks)
}
