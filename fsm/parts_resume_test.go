package fsm

import (
	"testing"
	"time"

	"github.com/leased-io/leased/core/budget"
)

func TestResumeKeepsTheWaitForParts(t *testing.T) {
	limit := perSecond(budget.KindSliding, 100)
	named := func(out time.Duration) Removed { return Removed{Budget: "b", Metric: "m", Out: out} }
	for name, c := range map[string]struct {
		removed    Removed
		definition Command
		wait       time.Duration
	}{
		"regional":                  {named(partsTTL), putRegional(limit), partsTTL},
		"no longer regional":        {named(partsTTL), put("b", limit), partsTTL},
		"wildcard":                  {Removed{Out: partsTTL}, putRegional(limit), partsTTL},
		"long wildcard":             {Removed{Out: time.Hour}, putRegional(limit), 5 * time.Minute},
		"regional, replaced a long": {named(time.Hour), putRegional(limit), 5 * time.Minute},
		"ordinary, replaced a long": {named(time.Hour), put("b", limit), budget.LongPeriod},
	} {
		t.Run(name, func(t *testing.T) {
			restore := &TakeOver{Backup: backupID('a'), Removed: []Removed{c.removed}}
			w := partsWorld{newUsageWorld(t, Command{TakeOver: restore}, c.definition)}
			if got, want := len(w.a.Recovery(w.now).Closed) > 0, c.wait < c.removed.Out; got != want {
				t.Errorf("got listed as resumable: %t, want %t", got, want)
			}
			w.do(Command{Resume: &Resume{}})
			w.pass(c.wait + time.Second - 1)
			w.wantLeft(0)
			w.pass(time.Second)
			w.wantLeft(100)
		})
	}
}
