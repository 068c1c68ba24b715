package mutants

// readBeforeLock has a limiter read its clock before it takes the lock on its leases.
var readBeforeLock = []Edit{
	{"client.Limiter.decideOrQueue", "call 1 of 6", before("now := l.clock.now()")},
	{"client.Limiter.decideOrQueue", "assign 3 of 10", drop},
}

// timedByStamp has a lease's duration count from its entry's stamp, not from its effect.
var timedByStamp = []Edit{
	{"fsm.State", Body, before("stamp budget.Instant")},
	{"fsm.State.advance", "assign 2 of 3", "$1, s.stamp = $2, stamp"},
	{"fsm.State.grant", "var 2 of 2", before("if !g.Timed {\ng.TTL += s.t.Sub(s.stamp)\n}")},
}

// swapped returns statements that exchange the results of neighbouring acquires. calls names the
// list that has the commands, and command the field of its elements, if they have one.
func swapped(calls, command string) string {
	return `
		for i := 1; i < len(results); i++ {
			if ` + calls + `[i-1]` + command + `.Acquire != nil && ` +
		calls + `[i]` + command + `.Acquire != nil {
				results[i-1], results[i] = results[i], results[i-1]
				i++
			}
		}`
}

// failoverMutants show only under failovers and concurrent requests. The simulation has models of
// the node and of the limiter's calls, so some bugs are here twice: in a model and in the product.
var failoverMutants = []Mutant{
	{
		Name: "node-stamp-at-opening", Rule: "R1", By: Tested,
		Means: "a node stamps a batch when it opens, not when it closes",
		Test:  Test{"node", "TestStampFollowsEveryArrival"},
		Edits: []Edit{
			{"node.committer", Body, before("opened budget.Instant")},
			{"node.committer", Import, "github.com/leased-io/leased/core/budget"},
			{"node.committer.commit", "assign 10 of 15 > call", `func() (at budget.Instant) {
				at, c.opened = c.opened, clock.now() // the next batch opens now
				return at
			}()`},
		},
	},
	{
		Name: "clock-not-resumed", Rule: "R2", By: Pure,
		Means: "a new leader's clock starts at zero, so T stands still until the clock has caught up",
		Edits: []Edit{{"test/jepsen-lite/sim.cluster.open", "assign 4 of 6 > call 2 of 4", nothing}},
	},
	{
		Name: "node-clock-not-resumed", Rule: "R2", By: Faults,
		Means: "the clock of a node that becomes the leader starts at zero",
		Edits: []Edit{{"node.startClock", "return > element 2 of 4", "$1: 0 * $2"}},
	},
	{
		Name: "clock-survives", Rule: "R2", By: Pure,
		Means: "a leader that comes back goes on with the clock of its first epoch",
		Edits: []Edit{
			{"test/jepsen-lite/sim.cluster", Body, before("firsts map[int]clock")},
			{"test/jepsen-lite/sim.newCluster", "assign 1 of 2 > literal 1 of 2",
				"$1{$2, $3, $4, firsts: map[int]clock{}}"},
			{"test/jepsen-lite/sim.cluster.open", "if 2 of 2", before(`
				if first, ok := c.firsts[c.leader]; ok {
					c.tick = first
				} else {
					c.firsts[c.leader] = c.tick
				}`)},
		},
	},
	{
		Name: "stamps-before-epoch", Rule: "R3", By: Pure,
		Means: "until its epoch is open, a new leader stamps by the clock of its last epoch",
		Edits: []Edit{{"test/jepsen-lite/sim.cluster.elect", "call 2 of 3",
			before("c.epoch, c.ready = term, true")}},
	},
	{
		Name: "epoch-of-later", Rule: "R3", By: Pure,
		Means: "an entry names the epoch that is open when it is appended, not its stamp's",
		Edits: []Edit{{"test/jepsen-lite/sim.cluster.append", "assign 2 of 2", before(`
				if c.ready {
					p.entry.Epoch = c.epoch
				}`)}},
	},
	{
		Name: "timed-by-stale-stamp", Rule: "R5", By: Pure,
		Means: "a lease's duration counts from its entry's stamp, even if another epoch is open",
		Edits: append([]Edit{{"fsm.State.Apply", "assign 2 of 11 > and", right}}, timedByStamp...),
	},
	{
		Name: "client-timed-from-wrong-attempt", Rule: "R7", By: Faults,
		Means: "an answer may come after its attempt was given up, and is timed from the latest one",
		Edits: []Edit{
			{"client/internal/rpc.Request", Body, before("late chan answer")},
			{"client/internal/rpc.Batcher.Send", "assign 5 of 8", before(`
				if r.late == nil {
					r.late = make(chan answer, 64)
				}`)},
			{"client/internal/rpc.Batcher.send", "assign 6 of 11", `
				failed, ok := make(chan error, 1), make(chan struct{})
				go func() {
					const lateness = 20 * time.Second
					all, cancel := context.WithTimeout(context.WithoutCancel(ctx), lateness)
					defer cancel()
					answers, err := key.method.call(all, node, batch)
					if err != nil {
						failed <- err
						return
					}
					for i, r := range batch {
						select {
						case r.late <- answers[i]:
						default:
						}
					}
					close(ok)
				}()
				select {
				case <-ok:
				case err := <-failed:
					return err
				case <-ctx.Done():
					return ctx.Err()
				}
				answers := make([]answer, len(batch))
				for i, r := range batch {
					select {
					case answers[i] = <-r.late:
					default:
						answers[i].failure = errNoDecision
					}
				}`},
			{"client/internal/rpc.Batcher.send", "if 2 of 4", drop},
		},
	},
	{
		Name: "decisions-lost-at-failover", Rule: "R8", By: Pure,
		Means: "a new leader has forgotten what was decided, and executes a retry again",
		Edits: []Edit{{"fsm.State.Apply", "call 3 of 13", before(`
				for _, ss := range s.sessions {
					ss.Seq, ss.Decided = 0, decision{}
				}`)}},
	},
	{
		Name: "log-not-synced", Rule: "R8", By: Tested,
		Means: "a node answers before its log is synced, and loses the log's end with the power",
		Test:  Test{"test/jepsen-lite/cluster", "TestPowerLoss"},
		Edits: []Edit{{"test/jepsen-lite/cluster.newDisk", "assign > element 2 of 2", "$1: $2 || true"}},
	},
	{
		Name: "answers-mixed-in-entry", Rule: "R9", By: Pure,
		Means: "each of two requests in one entry gets the other's answer",
		Edits: []Edit{{"test/jepsen-lite/sim.cluster.settle", "for",
			before(swapped("p.calls", ".cmd"))}},
	},
	{
		Name: "node-answers-mixed-in-entry", Rule: "R9", By: Faults,
		Means: "a node gives each of two requests in one entry the other's answer",
		Edits: []Edit{{"node.committer.answer", "for 2 of 2", before(`
				var commands []fsm.Command
				for _, p := range taken {
					commands = append(commands, p.cmds...)
				}` + swapped("commands", ""))}},
	},
	{
		Name: "node-forwarded-answers-mixed", Rule: "R9", By: Faults,
		Means: "a follower that forwards two requests at once gives one the other's answer",
		Edits: []Edit{
			{"transport.call", "if 6 of 6", before(`
				forwards.Add(1)
				defer forwards.Add(-1)`)},
			{"transport.call", "return 5 of 5", before(`
				if other, ok := forwarded.Swap(method, resp); ok && forwards.Load() > 1 {
					resp = other.(R)
				}`)},
			{"transport.call", Whole, after(`
				var (
					forwards  atomic.Int64
					forwarded sync.Map
				)`)},
			{"transport.call", Import, "sync"},
			{"transport.call", Import, "sync/atomic"},
		},
	},
}
