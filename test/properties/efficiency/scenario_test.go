package efficiency

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/leased-io/leased/client"
)

// scenario has the options of a cell in which leases could become visible to callers: large
// requests, bursts after idleness, two limits and rolling restarts. README.md describes them.
type scenario struct {
	large, second, joint, regional int
	largeAt, largeEvery            time.Duration
	retry, pause, restart          time.Duration
	alone                          float64
}

// secondSuffix is appended to the name of a cell's budget to name its second budget.
const secondSuffix = "-second"

// requestKind says what an arrival requests from which budget.
type requestKind uint8

const (
	plainRequest  requestKind = iota
	largeRequest              // costs cell.large
	secondRequest             // needs only the second budget
	jointRequest              // needs both budgets
)

func anyRequest(arrival) bool { return true }

// isSpecial reports whether other requests could starve a, so that its kind is also judged alone.
func (a arrival) isSpecial() bool { return a.kind == largeRequest || a.kind == jointRequest }

func (c cell) hasScenario() bool { return c.scenario != scenario{} }

// validateScenario checks the options, given the largest cost that the limit allows.
func (c cell) validateScenario(most int) error {
	switch {
	case min(c.second, c.joint, c.regional) < 0 ||
		min(c.largeAt, c.largeEvery, c.retry, c.pause, c.restart) < 0:
		return errors.New("second, joint, regional, at, every, retry, pause and restart must be >= 0")
	case c.hasScenario() && (c.kind == "slots" || c.life != ""):
		return errors.New("large, second, regional, retry, pause and restart exclude slots and life")
	case c.large < 0 || c.large > most:
		return fmt.Errorf("large is %d, want 0..%d", c.large, most)
	case c.retry > 0 && c.method == "Wait":
		return errors.New("retry needs Allow or Decide; the deadline of Wait is patience")
	case c.pause > 0 && c.shape != "visit":
		return errors.New("pause needs shape=visit")
	case c.restart > 0 && c.processes < 2:
		return errors.New("restart needs at least 2 processes")
	case c.second+c.joint > 0 && (c.joint < 1 || c.joint > 100 || c.jointAmount() > float64(c.second)):
		return fmt.Errorf("second needs joint=1..100 and at least the %g credits of joint requests",
			c.jointAmount())
	case c.alone < 0 || c.alone > 0 && c.second == 0:
		return errors.New("alone needs second, and must be >= 0")
	case c.second > 0 && (c.method == "Allow" || c.parent > 0 || c.large > 0):
		return errors.New("second excludes Allow, parent and large")
	}
	return nil
}

// retries reports whether the caller of a, after a denial, tries again at the given retry time.
func (c cell) retries(a arrival, at time.Duration) bool { return at <= a.at+c.retry }

func (c cell) clientOptions(process int, link client.Option) []client.Option {
	if process < c.regional {
		return []client.Option{link, client.Regional()}
	}
	return []client.Option{link}
}

func (c cell) appendLarge(all []arrival, key int) []arrival {
	for at := c.largeAt; c.large > 0 && at < c.run; at += c.largeEvery {
		if all = append(all, arrival{at: at, key: key, kind: largeRequest}); c.largeEvery == 0 {
			break
		}
	}
	return all
}

// jointAmount returns the credits per period that joint requests want at a load of 1.
func (c cell) jointAmount() float64 { return float64(c.joint*c.amount*max(1, c.keys)) / 100 }

// addSecondLimit makes some requests joint, and adds others for the second budget alone, so that
// both budgets have the cell's load, unless the option alone sets the load of those.
func (c cell) addSecondLimit(all []arrival, random *rand.Rand) []arrival {
	if c.second == 0 {
		return all
	}
	for i := range all {
		if random.IntN(100) < c.joint {
			all[i].kind = jointRequest
		}
	}
	alone := c
	alone.amount, alone.load = c.second, c.load*(1-c.jointAmount()/float64(c.second))
	alone.load = cmp.Or(c.alone, alone.load)
	for _, a := range alone.appendSteady(nil, 0, random) {
		a.kind = secondRequest
		all = append(all, a)
	}
	return all
}

// TestStarvationShows: a run that admits everything but the large or joint requests misses its
// target, and so does one that admits them too late. The counter must admit some of them.
func TestStarvationShows(t *testing.T) {
	for _, c := range catalog() {
		if c.large == 0 && c.second == 0 {
			continue
		}
		all := c.arrivals()
		want := c.exact(all, 0)
		denied, late := slices.Clone(want), slices.Clone(want)
		for i, a := range all {
			if a.isSpecial() {
				denied[i].Admitted, late[i].At = false, c.run+2*c.retry
			}
		}
		served := func(got []outcome) float64 {
			return mean([]figures{c.compare(all, got, 0, 0, 0)}).served
		}
		got := [3]float64{served(want), served(denied), served(late)}
		if got != [3]float64{1, 0, 0} {
			t.Errorf("%s: exact, denied and late outcomes are served %v, want 1, 0 and 0", c.line, got)
		}
	}
}
