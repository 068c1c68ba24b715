package data

import "github.com/leased-io/leased/budget"

// correctRaisedBuckets corrects the usage that a release has recorded. Earlier releases reported
// what a bucket lacked after its burst was raised as usage of every key. The list of budgets has
// that amount alone, since it describes a key that was never used.
func (e *expected) correctRaisedBuckets() {
	object := func(value any) map[string]any { return value.(map[string]any) }
	for _, b := range e.Budgets.([]any) {
		def := object(object(b)["Budget"])
		if def["keyed"] != true {
			continue
		}
		for i, l := range object(b)["Limits"].([]any) {
			if object(object(l)["Limit"])["kind"] != string(budget.KindBucket) {
				continue
			}
			lacking := object(l)["Used"].(float64)
			object(l)["Used"] = 0.0
			for _, account := range e.Accounts {
				if status := object(account.Status); object(status["Budget"])["name"] == def["name"] {
					use := object(status["Limits"].([]any)[i])
					use["Used"] = use["Used"].(float64) - lacking
				}
			}
		}
	}
}
