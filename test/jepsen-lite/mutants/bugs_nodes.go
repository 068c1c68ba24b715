package mutants

// nodeMutants break the node's own clock and commits (R1-R3), and the limiter's calls (R7).
var nodeMutants = []Mutant{
	{
		Name: "node-stamp-cached", Rule: "R1", By: Cluster, Ablation: "W_abl_vii_stale",
		Means: "a node stamps an entry with its clock reading from the entry before",
		Edits: []Edit{
			{"node.committer.commit", "assign 10 of 15 > call", "clock.cached()"},
			{"node.epochClock", "body", before("last budget.Instant")},
			{"node.epochClock.now", Whole, after(`
				func (c *epochClock) cached() budget.Instant {
					stamp := max(c.base, c.last)
					c.last = c.now()
					return stamp
				}`)},
		},
	},
	{
		Name: "node-clock-ahead", Rule: "R2", By: Cluster, Ablation: "C_abl_wall",
		Means: "the clock of a new leader starts ahead of cluster time",
		Edits: []Edit{{"node.startClock", "return > element 2 of 4", "$1: $2.Add(5 * time.Second)"}},
	},
	{
		Name: "node-clock-of-process", Rule: "R2", By: Cluster, Ablation: "W_abl_iii_wall",
		Means: "the clock of a new leader starts at its process's clock, if that is ahead",
		Edits: []Edit{{"node.startClock", "return > element 2 of 4",
			"$1: max($2, budget.Instant(mono()))"}},
	},
	{
		Name: "node-clock-survives", Rule: "R2", By: Cluster, Ablation: "C_abl_noreset",
		Means: "a leader that comes back goes on with the clock of its first epoch",
		Edits: []Edit{
			{"node.leadership", "body", before("first  *epochClock")},
			{"node.leadership.begin", "if 1 of 2", before(`
				if l.first == nil {
					l.first = clock
				}
				clock.base, clock.start = l.first.base, l.first.start`)},
		},
	},
	{
		Name: "node-stamps-before-epoch", Rule: "R3", By: Cluster,
		Ablation: "C_abl_noreset",
		Means:    "until its epoch is open, a new leader stamps by the clock of its last epoch",
		Edits: []Edit{
			{"node.leadership", "body", before("kept   *epochClock")},
			{"node.leadership.begin", "call 1 of 2", before("l.kept = clock")},
			{"node.leadership.gained", "call 5 of 6", before(`
				if l.kept != nil {
					l.current.Store(&epochClock{epoch: term, base: l.kept.base,
						start: l.kept.start, mono: l.kept.mono})
					l.stamping.Store(l.current.Load())
				}`)},
		},
	},
	{
		Name: "node-epoch-of-later", Rule: "R3", By: Cluster, Ablation: "C_abl_anyepoch_fast",
		Means: "an entry names the epoch that is open when it is appended, not its stamp's",
		Edits: []Edit{{"node.committer.commit", "assign 12 of 15", before(`
				if again := c.leadership.stamping.Load(); again != nil {
					entry.Epoch = again.epoch
				}`)}},
	},
	{
		Name: "node-epoch-ignored", Rule: "R3", By: Cluster, Ablation: "C_abl_anyepoch",
		Means: "an entry has an effect whatever epoch it was stamped under",
		Edits: []Edit{{"fsm.State.Apply", "assign 2 of 11 > and", right}},
	},
	{
		Name: "client-timed-from-receipt", Rule: "R7", By: Tested, Ablation: "W_abl_ii_receipt",
		Test:  Test{"client", "TestALateGrantIsNotSpent"},
		Means: "a limiter records the start of an attempt when the answer arrives",
		Edits: []Edit{{"client.Limiter.acquireCallLocked", "assign 6 of 6",
			before("attempt = l.sending()")}},
	},
	{
		Name: "client-batch-timed-from-answer", Rule: "R7", By: Cluster, Ablation: "W_abl_ii_receipt",
		Means: "the attempts of a batch start when the batch's answer has arrived",
		Edits: []Edit{
			{"client/internal/rpc.Batcher.send", "if 1 of 4", "_ = r.Sending"},
			{"client/internal/rpc.Batcher.send", "return 2 of 3", before(`
				for _, r := range batch {
					if r.Sending != nil {
						r.Sending()
					}
				}`)},
		},
	},
	{
		Name: "client-batch-answers-swapped", Rule: "R9", By: Cluster,
		Means: "each of two requests in a batch gets the other's answer",
		Edits: []Edit{{"client/internal/rpc.Batcher.send", "return 2 of 3", before(`
				if len(answers) > 1 && key.method == Acquire {
					answers[0], answers[1] = answers[1], answers[0]
				}`)}},
	},
	{
		Name: "client-no-margin", Rule: "R6", By: Cluster, Ablation: "W_abl_iv_nomargin",
		Means: "a holder uses a lease for its whole duration, without the margin for clock drift",
		Edits: []Edit{{"lease.Life", "assign 2 of 2 > sum", "1_000_000-$2"}},
	},
	{
		Name: "cluster-retry-told-first-ttl", Rule: "R5", By: Cluster, Ablation: "W_abl_vi_rearm",
		Means: "the answer to a retry repeats the duration of the first answer",
		Edits: []Edit{{"fsm.decision.answer", "assign 5 of 11", "$1 -= 0 * $2"}},
	},
}

// streamMutants break the stream that carries a client's batches: each answer belongs to one call
// (R9), and the outcome of a call without an answer is unknown (R8).
var streamMutants = []Mutant{
	{
		Name: "stream-answer-of-the-call-before", Rule: "R9", By: Tested,
		Means: "an answer is sent with the id of the call before its own",
		Test:  Test{"transport", "TestAnswersComeAsTheyAreDecided"},
		Edits: []Edit{{"transport.exchange.decide", "assign 5 of 21 > call", oneLess}},
	},
	{
		Name: "stream-answer-to-any-call", Rule: "R9", By: Tested,
		Means: "an answer to a call that has given up is delivered to another call",
		Test:  Test{"client/internal/rpc", "TestALateAnswerIsDropped"},
		Edits: []Edit{{"client/internal/rpc.stream.receive", "call 5 of 5", before(`
				for _, other := range s.waiting {
					if to == nil {
						to = other
					}
				}`)}},
	},
	{
		Name: "stream-break-is-a-refusal", Rule: "R8", By: Tested,
		Means: "calls that were pending on a broken stream are reported as surely not applied",
		Test:  Test{"client/internal/rpc", "TestABrokenStream"},
		Edits: []Edit{{"client/internal/rpc.streamInterceptor.intercept", "return 4 of 6", `
				return failureOf(&leasedv1.Failure{Code: uint32(codes.Unavailable),
					Reason: wire.ReasonOverloaded})`}},
	},
	{
		Name: "stream-stops-unanswered", Rule: "R8", By: Tested,
		Means: "a node that stops closes its streams while calls on them are pending",
		Test:  Test{"transport", "TestStopAnswersWhatIsUnderWay"},
		Edits: []Edit{{"transport.leasesServer.Exchange", "select 2 of 2", before("x.getStuck()")}},
	},
	{
		Name: "nobody-is-told-to-ask", Rule: "Books", By: Tested,
		Means: "those who were refused are not told when credits come back",
		Test:  Test{"test/properties/efficiency", "TestCreditsThatComeBack"},
		Edits: []Edit{{"internal/cluster/unreplicated.Waitlist.Freed", "if 1 of 2 > condition", always}},
	},
	{
		Name: "unspent-not-recalled", Rule: "Books", By: Tested,
		Means: "a request that would fit is denied for long, because others hold unspent leases",
		Test:  Test{"client", "TestUnspentLeasesAreRecalled"},
		Edits: []Edit{{"internal/cluster/unreplicated.registration.offers", Body, "return 0"}},
	},
	{
		Name: "abandoned-credits-unreported", Rule: "Books", By: Tested,
		Means: "the leader cannot recall credits that were granted for a caller who timed out",
		Test:  Test{"lease", "TestCreditsOfADepartedCallerAreReported"},
		Edits: []Edit{{"lease.Holder.hasUnreported", Body, "return false"}},
	},
	{
		Name: "late-report-not-recalled", Rule: "Books", By: Tested,
		Means: "a request stays denied after a holder has reported the credits that it needs",
		Test:  Test{"fsm", "TestALateReportIsRecalledForEarlierDenials"},
		Edits: []Edit{{"internal/cluster/unreplicated.Tx.recheck", Body, "return"}},
	},
	{
		Name: "standby-credits-recalled", Rule: "Books", By: Tested,
		Means: "non-blocking callers recall each other's last credits, which nobody then spends",
		Test:  Test{"client", "TestDecideRecallsAfterAllowWasDenied"},
		Edits: []Edit{{"internal/cluster/unreplicated.registration.offers", Body, "return r.amount"}},
	},
	{
		Name: "debt-recalls-nothing", Rule: "Books", By: Tested,
		Means: "a limiter in debt makes no decision while others hold unspent leases",
		Test:  Test{"client", "TestALimiterInDebtRecalls"},
		Edits: []Edit{{"lease.denial.skippedRecall", Body, "return false"}},
	},
	{
		Name: "burst-leases-below-recall", Rule: "Books", By: Tested,
		Means: "a limiter leases credits that are recalled at once, and repeats that without a pause",
		Test:  Test{"client", "TestABurstDoesNotLeaseWhatIsRecalledAtOnce"},
		Edits: []Edit{{"lease.aboveRecall", Body, "return left"}},
	},
	{
		Name: "votes-asked-for-once", Rule: "Books", By: Tested,
		Means: "a candidate asks for votes on connections that ended when the voter restarted",
		Test:  Test{"node/internal/raftio", "TestVotesAfterARestart"},
		Edits: []Edit{{"node/internal/raftio.wasCut", Body, "return false"}},
	},
	{
		Name: "winner-deposes-itself", Rule: "Books", By: Tested,
		Means: "a server that has won an election is told to stand for it again",
		Test:  Test{"node/internal/raftio", "TestStandingTwice"},
		Edits: []Edit{{"node/internal/raftio.Standing.relay", "assign 6 of 7", drop}},
	},
	{
		Name: "slots-kept-from-others", Rule: "Books", By: Tested,
		Means: "a process uses its slots again and again, though others wait for them",
		Test:  Test{"test/properties/efficiency", "TestSlotsChangeHands"},
		Edits: []Edit{{"lease.Holder.NotifyWanted", "assign 5 of 7", drop}},
	},
}

// logMutants have a node lose log entries that it has acknowledged. Raft depends on these, and R8
// on Raft: what was charged once would be charged again.
var logMutants = []Mutant{
	{
		Name: "heartbeat-fast-path", Rule: "R8", By: Tested,
		Means: "heartbeats change term and role outside Raft's main loop",
		Test:  Test{"node", "TestDeposedLeaderDoesNotDiverge"},
		Edits: []Edit{{"node/internal/raftio.guardedTransport.SetHeartbeatHandler", Whole, `
			func (t *guardedTransport) SetHeartbeatHandler(handler func(raft.RPC)) {
				t.Transport.SetHeartbeatHandler(handler)
			}`}},
	},
	{
		Name: "heartbeat-of-any-term", Rule: "R8", By: Tested,
		Means: "a follower confirms a leader of an earlier term",
		Test:  Test{"node/internal/raftio", "TestHeartbeatAcknowledgement"},
		Edits: []Edit{{"node/internal/raftio.inbox.response", "return", before("term = current")}},
	},
	{
		Name: "stalled-leader-keeps-leading", Rule: "Books", By: Tested,
		Means: "a leader that has resigned with a stalled disk keeps sending heartbeats",
		Test:  Test{"node", "TestStalledLeaderFailsOver"},
		Edits: []Edit{{"node/internal/raftio.guardedTransport.AppendEntries", "if", drop}},
	},
	{
		Name: "log-in-the-other-store", Rule: "R8", By: Tested,
		Means: "a node whose log is in the WAL starts with an empty log in boltdb",
		Test:  Test{"node", "TestADirectoryKeepsItsLogStore"},
		Edits: []Edit{{"node/internal/raftio.verifier.chooseStore", "if",
			"has = cmp.Or(v.kind, has)"}},
	},
	{
		Name: "log-before-its-snapshot", Rule: "R8", By: Tested,
		Means: "a WAL that ends before the last snapshot is kept, and accepts no entry after that",
		Test:  Test{"node", "TestALogThatEndsBeforeItsSnapshot"},
		Edits: []Edit{{"node/internal/raftio.openWAL", "assign 4 of 4 > call", "error(nil)"}},
	},
	{
		Name: "wal-is-not-repaired", Rule: "R8", By: Tested,
		Means: "a WAL segment that a crash left half sealed rejects every append",
		Test:  Test{"node/internal/raftio", "TestWALRepair"},
		Edits: []Edit{{"node/internal/raftio.openWAL", "assign 2 of 4 > call", "error(nil)"}},
	},
	{
		Name: "vote-term-before-candidate", Rule: "R8", By: Tested,
		Means: "a crash during a vote gives it to the candidate of an earlier term",
		Test:  Test{"node/internal/raftio", "TestCrashDuringVote"},
		Edits: []Edit{{"node/internal/raftio.orderedVotes.SetUint64", "return 1 of 2", drop}},
	},
	{
		Name: "log-goes-on-after-a-failure", Rule: "R8", By: Tested,
		Means: "a node goes on writing after a failed write",
		Test:  Test{"node/internal/raftio", "TestNothingIsWrittenAfterAFailure"},
		Edits: []Edit{{"node/internal/raftio.Durable.write", "if 1 of 3", drop}},
	},
}
