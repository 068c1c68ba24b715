package localagent

import (
	"testing"
	"time"

	"github.com/leased-io/leased/core/budget"
)

func TestResumeCountsDowntimeOnce(t *testing.T) {
	const logged, ran = time.Second, time.Minute
	for name, c := range map[string]struct {
		down, want time.Duration
		file       string
	}{
		"a day":            {down: 24 * time.Hour, want: ran + 24*time.Hour},
		"clock set back":   {down: -time.Hour, want: ran},
		"clock far ahead":  {down: 100 * maxDowntime, want: ran + maxDowntime},
		"truncated file":   {down: time.Hour, file: `{"clu`, want: logged},
		"file has no time": {down: time.Hour, file: `{}`, want: logged},
	} {
		d, wall, mono := tempDir(t), time.Now().Round(0), time.Hour
		newClock := func() *clock {
			return &clock{dir: d, mono: func() time.Duration { return mono },
				wall: func() time.Time { return wall }}
		}
		first := newClock()
		first.resume(0)
		mono += ran
		must(t, first.save())
		if c.file != "" {
			must(t, d.writeFile(clockFile, []byte(c.file)))
		}
		wall = wall.Add(c.down)
		at := budget.Instant(logged)
		for range 2 { // the first restart crashes before its checkpoint
			if at = newClock().resume(at); time.Duration(at) != c.want {
				t.Errorf("%s: got %s, want %s", name, time.Duration(at), c.want)
			}
		}
	}
}
