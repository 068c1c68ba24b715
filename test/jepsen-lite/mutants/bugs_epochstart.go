package mutants

// clockFaults restarts and reboots whole nodes, and checks their traces in true time.
var clockFaults = Test{"test/jepsen-lite/cluster", "TestClockFaults"}

// epochStartMutants break the time that a new leader adds to the log's time (R2).
var epochStartMutants = []Mutant{
	{
		Name: "age-not-reset", Rule: "R2", By: Tested, Test: clockFaults, Ablation: "C_abl_noreset",
		Means: "a stamped entry does not reset the age of a node's log",
		Edits: []Edit{{"node.logAge.receive", "if > condition", never}},
	},
	{
		Name: "age-of-another-boot", Rule: "R2", By: Tested, Test: clockFaults,
		Ablation: "C_abl_anyboot",
		Means:    "a node uses a clock reading that it stored before its host rebooted",
		Edits:    []Edit{{"node.newLogAge", "if", before("sameClock = ok && r.At <= now.At")}},
	},
	{
		Name: "age-of-another-log", Rule: "R2", By: Tested, Test: clockFaults,
		Ablation: "C_abl_anyposition",
		Means:    "a node uses a stored clock reading that is older than its last entry",
		Edits:    []Edit{{"node.newLogAge", "if > condition", "sameClock"}},
	},
	{
		Name: "age-of-a-lagging-voter", Rule: "R2", By: Tested, Test: clockFaults,
		Ablation: "C_abl_anyvoter",
		Means:    "a voter reports its age although it lacks the new leader's entries",
		Edits:    []Edit{{"node.logAge.age", "if > condition", never}},
	},
	{
		Name: "downtime-always-counted", Rule: "R2", By: Tested, Test: clockFaults,
		Ablation: "C_abl_wall",
		Means:    "a leader counts downtime by the wall clocks although the setting is off",
		Edits:    []Edit{{"node.Node.startEpoch", "if 5 of 6 > condition", "partial && voters.knowsLow"}},
	},
	{
		Name: "idle-time-not-recorded", Rule: "R2", By: Tested,
		Test:  Test{"node", "TestFollowerThatCaughtUpProvesTime"},
		Means: "an idle leader appends no entry for a follower that has caught up",
		Edits: []Edit{{"node.expirer.run", "if > condition", never}},
	},
}
