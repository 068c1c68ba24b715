package efficiency

import (
	"fmt"
	"slices"
)

// examples are the workloads that the page shows. The last two show weak points: cluster load for
// slots, and the accuracy of Allow on per-user limits.
var examples = []struct{ limit, line string }{
	{"an API quota of 6,000 a minute", "window 6000/1m 20 0.9 Decide rtt=1ms"},
	{"the same, without blocking", "window 6000/1m 20 3 Allow rtt=1ms"},
	{"a token bucket of 6,000 a minute", "bucket 6000/1m 200 3 Decide rtt=1ms"},
	{"a partner API with 10 requests in any second", "sliding 10/1s 20 3 Wait rtt=1ms"},
	{"1,000 tokens a minute, 1 to 50 per request", "sliding 1000/1m 20 1 Decide maxcost=50 run=6m"},
	{"5 logins a minute per user", "window 5/1m 20 1 Decide keys=50 shape=visit gap=2s"},
	{"100 requests a minute per user", "window 100/1m 20 0.9 Decide keys=4 run=3m"},
	{"the same, flooded by one user", "window 100/1m 20 100 Decide keys=1 run=2m"},
	{"10 concurrent jobs", "slots 10/30s 20 0.9 Decide rtt=1ms run=15s"},
	{"100 a minute per user, without blocking (demand of the busiest user)",
		"window 100/1m 20 3 Allow keys=50 shape=zipf run=2m"},
}

// exampleTable returns the results of the examples as a Markdown table.
func exampleTable(results []result) string {
	text := "\n| limit | processes | demand / limit | method | served | RPCs per decision |\n" +
		"| --- | ---: | ---: | --- | ---: | ---: |\n"
	for _, example := range examples {
		i := slices.IndexFunc(results, func(r result) bool { return r.line == example.line })
		if i < 0 {
			panic("the example has no result: " + example.line)
		}
		r := results[i]
		text += fmt.Sprintf("| %s | %d | %g | `%s` | %.0f %% | %#.2g |\n",
			example.limit, r.processes, r.load, r.method, 100*r.served, r.requests)
	}
	return text
}
