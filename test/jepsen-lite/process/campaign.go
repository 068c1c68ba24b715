//go:build linux

package process

import "github.com/leased-io/leased/test/jepsen-lite/report"

// ring is the number of this ring in reports.
const ring = 3

// write leaves the campaign's report.
func (s *stage) write() error {
	c := &report.Campaign{
		Ring: ring, Seed: s.o.Seed, Command: s.o.Command, Took: s.out.into(now()),
		Without: s.out.without, Runs: []report.Run{s.out.run},
	}
	return c.Save(s.o.Out)
}
