package hosts

import (
	"encoding/json"
	"testing"

	"github.com/leased-io/leased/trace"
)

func TestSlowClockShortensOutagesButNotClusterTime(t *testing.T) {
	encode := func(at, outage int64) (data []byte) {
		for _, e := range []trace.Event{
			{Kind: trace.KindFailOpen, At: at, Elapsed: outage},
			{Kind: trace.KindBatchReplay, At: at, Elapsed: 1000},
		} {
			line, err := json.Marshal(&e)
			if err != nil {
				t.Fatal(err)
			}
			data = append(append(data, line...), '\n')
		}
		return data
	}
	slow := clock{offset: 7, ppm: -100_000}
	for outage, scaled := range map[int64]int64{1000: 900, 1: 1} {
		got, want := slow.rewrite(encode(2000, outage)), encode(1807, scaled)
		if string(got) != string(want) {
			t.Errorf("got\n%swant\n%s", got, want)
		}
	}
}
