package mutants

// objectMutants break the ownership or the affinity of objects that are stored at LLM providers.
var objectMutants = []Mutant{
	{
		Name: "teams-share-object-ids", Rule: "Books", By: Tested,
		Means: "one team can decrypt the object IDs of another",
		Test:  Test{"gateway", "TestObjectsHaveAnOwnerAndAHome"},
		Edits: []Edit{{"internal/llm/objects.Owner", "return 1 of 4", `team = ""; $`}},
	},
	{
		Name: "unindexed-objects-are-listed", Rule: "Books", By: Tested,
		Means: "an object whose index entry is lost appears in a legacy team's list",
		Test:  Test{"gateway", "TestListsHaveOwnAndEarlierObjects"},
		Edits: []Edit{{"internal/llm/objects.entry.createdBefore", "return", "at = 1; $"}},
	},
	{
		Name: "object-home-is-ignored", Rule: "Books", By: Tested,
		Means: "a request goes to a provider account that does not have its object",
		Test:  Test{"gateway", "TestObjectsHaveAnOwnerAndAHome"},
		Edits: []Edit{{"gateway.caller.homeDeployments", "if 1 of 4 > condition", "$ || true"}},
	},
}
