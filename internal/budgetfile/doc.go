// Package budgetfile reads and writes budget files. Parse loads budgets from YAML, and Marshal
// writes them. It is apart from package budget so that a client program needs no YAML parser.
//
// yaml.go contains Parse, and yaml_budget.go parses the parts of a budget. Package yamlfile has
// the generic YAML parsing.
package budgetfile
