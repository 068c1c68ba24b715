package data

import "github.com/leased-io/leased/budget"

// convert changes what a release has recorded to what the accounts of cluster version 10 report.
func (e *expected) convert() {
	values := []any{e.Budgets}
	for _, account := range e.Accounts {
		values = append(values, account.Status)
	}
	// Reset times are exact, only unspent credits are counted, and history keeps a limit in use.
	dropFields(values, "OpensIn", "CreditedAccounts", "Idle")
	if e.Budgets != nil { // an agent lists no budgets
		e.fillRaisedBuckets()
	}
}

// fillRaisedBuckets follows a burst that was raised before cluster version 9, which added no
// tokens. A key without usage now has a full bucket. Any other key keeps its tokens, and what it
// lacks counts as used. The list of budgets describes a key that was never used.
func (e *expected) fillRaisedBuckets() {
	object := func(value any) map[string]any { return value.(map[string]any) }
	for _, b := range e.Budgets.([]any) {
		def := object(object(b)["Budget"])
		for i, l := range object(b)["Limits"].([]any) {
			unused, limit := object(l), object(object(l)["Limit"])
			if def["keyed"] != true || limit["kind"] != string(budget.KindBucket) {
				continue
			}
			left, _ := unused["Left"].(float64)
			lacking := limit["burst"].(float64) - left
			if limit["blocked"] == true || lacking <= 0 || unused["Left"] == nil {
				continue
			}
			reported := unused["Used"].(float64) // the earliest releases reported it as usage
			unused["Used"], unused["Left"] = 0.0, left+lacking
			for _, account := range e.Accounts {
				if status := object(account.Status); object(status["Budget"])["name"] == def["name"] {
					use := object(status["Limits"].([]any)[i])
					use["Used"] = use["Used"].(float64) + lacking - reported
				}
			}
		}
	}
}

// isUnused reports whether a recorded account has no usage and no credit.
func isUnused(account any) bool {
	for _, l := range account.(map[string]any)["Limits"].([]any) {
		if use := l.(map[string]any); use["Spent"] != 0.0 || use["Leased"] != 0.0 ||
			use["Left"] != use["Amount"] {
			return false
		}
	}
	return true
}
