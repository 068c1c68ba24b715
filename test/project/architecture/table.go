// Package architecture lists every package of the module with its purpose and the project packages
// that it may import. Its tests enforce the table, and generate README.md from it.
//
// A new package, or a new import, fails the tests until its row lists it. So does a listed import
// that nothing uses. The linter bans clocks, randomness and I/O in the core: see .golangci.yml.
package architecture

// Group is the packages of one product, or those that several products share.
type Group struct {
	Name string
	// Internal is the only directory below internal/ in which the group may have packages.
	Internal string
	Rows     []Row
}

// Row describes one package. Paths are relative to the module's root, and lists are separated by
// spaces. As for the go command, "dir/..." matches dir and everything below it.
type Row struct {
	// Package is the package's path. Only tests and examples share a row by a pattern.
	Package string
	// Purpose says what the package owns, in Markdown.
	Purpose string
	// Imports lists what the package may import.
	Imports string
	// Tests lists what its tests may also import, besides the package itself,
	// internal/base/memnet, internal/testing/testseed and internal/testing/tier.
	Tests string
}

// Any allows every import.
const Any = "..."

// Groups is the table. Outside its tests, a package imports only its own group and earlier ones.
var Groups = []Group{
	{"Base", "base", baseRows},
	{"Cluster", "cluster", clusterRows},
	{"Checker", "", checkerRows},
	{"Go client", "limiter", clientRows},
	{"Admission", "admission", admissionRows},
	{"LLM gateway", "llm", gatewayRows},
	{"Operations", "ops", opsRows},
	{"Agent", "agent", agentRows},
	{"Command", "", commandRows},
	{"Tests and examples", "testing", testingRows},
}
