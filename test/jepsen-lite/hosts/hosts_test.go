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
	if got, want := slow.rewrite(encode(2000, 1000)), encode(1807, 900); string(got) != string(want) {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}
