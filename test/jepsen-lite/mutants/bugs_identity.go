package mutants

// identityMutants break the checks by which a cluster knows its own, one on each road. Raft's
// guarantees, and with them all rules, are those of one cluster whose servers forget nothing.
var identityMutants = []Mutant{
	{
		Name: "gossip-with-anybody", Rule: "Books", By: Tested,
		Means: "whoever gossips under a member's name is taken for the member",
		Test:  Test{"node", "TestWhoTakesPart"},
		Edits: []Edit{{"node.identity.judge", "assign 1 of 4", after("why = nil")}},
	},
	{
		Name: "raft-with-a-copy", Rule: "R8", By: Tested,
		Means: "a copy of a member's data directory, or an earlier state of it, votes as the member",
		Test:  Test{"node", "TestEarlierStateOfADirectory"},
		Edits: []Edit{{"node.identity.isOver", Body, "return false"}},
	},
	{
		Name: "raft-with-anybody", Rule: "R8", By: Tested,
		Means: "a server takes raft's messages from whoever calls, and whomever they are for",
		Test:  Test{"node/internal/raftio", "TestCallersAreToldWhy"},
		Edits: []Edit{{"node/internal/raftio.greetedConn.receiveNamed", "if 3 of 6 > condition", never}},
	},
	{
		Name: "calls-for-anybody", Rule: "Books", By: Tested,
		Means: "a server decides calls that are for another cluster",
		Test:  Test{"transport", "TestCallsForOtherClusters"},
		Edits: []Edit{{"transport.Server.checkCluster", "if 3 of 3 > condition", "false && ($)"}},
	},
	{
		Name: "calls-before-the-id", Rule: "Books", By: Tested,
		Means: "a server whose cluster has no id yet decides calls that are for another cluster",
		Test:  Test{"transport", "TestCallsForAClusterWithoutAnID"},
		Edits: []Edit{{"transport.Server.checkCluster", "if 2 of 3 > condition", left}},
	},
	{
		Name: "minority-loses-the-leader", Rule: "Books", By: Tested,
		Means: "a server that alone cannot reach the leader stands for election, and deposes it",
		Test:  Test{"node", "TestOnlyAMajorityLosesTheLeader"},
		Edits: []Edit{{"node.whoStands", Body, "return true, true"}},
	},
	{
		Name: "rehearsal-fences-production", Rule: "Books", By: Tested,
		Means: "a recovered copy keeps the cluster in production from electing a leader",
		Test:  Test{"node", "TestRehearsalStopsNothing"},
		Edits: []Edit{{"node.electionFence.active", Body,
			"heard, _ := f.n.identity.sightings(); return heard.isRecent()"}},
	},
	{
		Name: "old-members-elect-a-leader", Rule: "Books", By: Tested,
		Means: "old members that come back serve beside the recovered cluster",
		Test:  Test{"node", "TestOldMembersAreFenced"},
		Edits: []Edit{{"node.electionFence.active", Body, "return false"}},
	},
	{
		Name: "client-follows-a-rehearsal", Rule: "Books", By: Tested,
		Means: "a client moves to a restored or recovered copy while its own cluster serves",
		Test:  Test{"client/internal/rpc", "TestClientsIgnoreARehearsal"},
		Edits: []Edit{{"client/internal/rpc.Cluster.isGone", Body, "return true"}},
	},
	{
		Name: "client-follows-an-earlier-restore", Rule: "Books", By: Tested,
		Means: "a client moves to a cluster that was restored before its own, and did not wait for it",
		Test:  Test{"client/internal/rpc", "TestClientsFollowTheirLineage"},
		Edits: []Edit{{"client/internal/rpc.lineage.succeeds", "return 2 of 2",
			"return l.isRelatedTo(own)"}},
	},
	{
		Name: "restores-share-session-ids", Rule: "Books", By: Tested,
		Means: "two restores or recoveries of one state issue the same session IDs",
		Test:  Test{"fsm", "TestRecoveriesOfOneStateDiffer"},
		Edits: []Edit{{"fsm.Lineage.serialJump", Body, "return SerialJump"}},
	},
	{
		Name: "client-names-no-cluster", Rule: "Books", By: Tested,
		Means: "a client does not say which cluster its calls are for, so that none refuses them",
		Test:  Test{"client/internal/rpc", "TestAnEndpointThatOthersTookOver"},
		Edits: []Edit{{"client/internal/rpc.identity.GetRequestMetadata", "if > condition", never}},
	},
	{
		Name: "client-of-two-clusters", Rule: "Books", By: Tested,
		Means: "a client whose endpoints are of two clusters draws on the budgets of both",
		Test:  Test{"client/internal/rpc", "TestEndpointsOfTwoClusters"},
		Edits: []Edit{{"client/internal/rpc.identity.heard", "return 3 of 4", "return false, false"}},
	},
	{
		Name: "session-of-anybody", Rule: "Books", By: Tested,
		Means: "a client may give back, extend and close what another one holds",
		Test:  Test{"transport", "TestDeniedAtEveryDoor"},
		Edits: []Edit{{"transport.useOf", "case 3 of 3 > and 1 of 2", never}},
	},
	{
		Name: "session-of-any-program", Rule: "Books", By: Tested,
		Means: "a program may use the session of another one",
		Test:  Test{"transport", "TestSessionsOfOthers"},
		Edits: []Edit{{"transport.useOf", "case 2 of 3", drop}},
	},
	{
		Name: "page-names-others", Rule: "Books", By: Tested,
		Means: "who may read a budget is shown the names of those below it that he may not see",
		Test:  Test{"node", "TestEachViewerSeesHisPart"},
		Edits: []Edit{{"node/internal/search.viewer.redact", "if 4 of 5 > condition", never}},
	},
	{
		Name: "page-of-another", Rule: "Books", By: Tested,
		Means: "whoever asks a node for its page soon after an operator is shown the same",
		Test:  Test{"node", "TestEachViewerSeesHisPart"},
		Edits: []Edit{{"node.overviews.latest", "if > and", right}},
	},
	{
		Name: "anybody-speaks-for-others", Rule: "Books", By: Tested,
		Means: "whoever says that he calls for an operator is taken for the operator",
		Test:  Test{"transport", "TestOnlyMembersSpeakForOthers"},
		Edits: []Edit{{"transport.provenFrom", "if 2 of 5 > and", "$2"}},
	},
	{
		Name: "node-of-any-cluster", Rule: "Books", By: Tested,
		Means: "the API accepts the node certificate of another cluster as a member's",
		Test:  Test{"internal/cluster/certs", "TestRoles"},
		Edits: []Edit{{"internal/cluster/certs.set.checkClient", Body, "return nil"}},
	},
	{
		Name: "server-of-any-name", Rule: "Books", By: Tested,
		Means: "a client accepts every server of a trusted CA, whatever its host and cluster",
		Test:  Test{"internal/cluster/certs", "TestServerVerification"},
		Edits: []Edit{{"internal/cluster/certs.set.takesNode", Body, "return s.checkServer(cs)"}},
	},
	{
		Name: "token-only-without-rules", Rule: "Books", By: Tested,
		Means: "a client without a certificate may do everything while access control is off",
		Test:  Test{"transport", "TestTokenOnlyNeedsAKnownToken"},
		Edits: []Edit{{"core/access.Rights.Of", "case 1 of 3", drop}},
	},
}
