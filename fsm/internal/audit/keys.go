package audit

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/backup"
)

// KeyAt returns key i of a command, with its old and new settings.
type KeyAt func(i int) (key string, before, after budget.KeySettings)

// KeyChanges describes a command that names n keys of a budget, and has changed the given number of
// them. It returns a record for each changed key or, if there are more than maxListedKeys, a batch.
func KeyChanges(name string, n, changed int, at KeyAt) (records []Record) {
	category := CategoryKey
	if n > maxListedKeys {
		category = CategoryImport
	}
	var batch []Change
	for i, listed := 0, 0; i < n && listed < changed; i++ {
		key, before, after := at(i)
		if after.Equal(before) {
			continue
		}
		listed++
		if changed > maxListedKeys {
			batch = append(batch,
				newChange(batchKeyPrefix+key, keyFields(before).String(), keyFields(after).String()))
			continue
		}
		r := Record{Category: category, Action: "key.update", Budget: name, Key: key}
		records = appendDiff(records, r, keyFields(before), keyFields(after))
	}
	if changed > maxListedKeys {
		r := Record{Category: CategoryImport, Action: "key.batch", Budget: name}
		return batchRecords(r, "changed_keys", batch)
	}
	return records
}

// batchRecords returns as many copies of r as it takes to list every key, and at least one. The
// first change of each is the number of its keys.
func batchRecords(r Record, countField string, keys []Change) (records []Record) {
	for len(keys) > 0 || len(records) == 0 {
		n := 0
		for size := 0; n < min(len(keys), backup.MaxAuditKeys) && size < maxBatchBytes; n++ {
			size += keys[n].size()
		}
		r.Changes = slices.Concat([]Change{{Field: countField, New: strconv.Itoa(n)}}, keys[:n])
		records, keys = append(records, r), keys[n:]
	}
	return records
}

func keyFields(k budget.KeySettings) fields {
	f := fields{"plan": k.Plan}
	if k.Blocked {
		f["blocked"] = "true" + formatRemaining(k.BlockedFor)
	}
	for _, o := range k.Overrides {
		f.extend("overrides."+o.Metric, formatAmount(o.LimitAmount)+formatRemaining(o.For))
	}
	return f
}

// LimitCredit is the effect of a credit or a reset on the account of one limit.
type LimitCredit struct {
	Limit budget.Limit
	// Credited is the total, of which Debt cancelled a debt.
	Credited, Debt budget.Credits
	// Before and Left are what the account could grant before and after the command.
	Before, Left budget.Credits
}

// Credited describes a credit or a reset of a key's accounts, even if it found nothing to credit.
func Credited(name, key, requestID string, reset bool, limits []LimitCredit) Record {
	r := Record{Category: CategoryCredit, Action: "account.credit", Budget: name, Key: key}
	if reset {
		r.Action = "account.reset"
	}
	for _, l := range limits {
		after := fmt.Sprintf("%d (credited %d)", l.Left, l.Credited)
		if l.Debt > 0 {
			after = fmt.Sprintf("%d (credited %d, of which %d was debt)", l.Left, l.Credited, l.Debt)
		}
		r.addChange("remaining."+l.Limit.Metric+"/"+budget.FormatPer(l.Limit.Per),
			strconv.FormatInt(int64(l.Before), 10), after)
	}
	r.addChange("request_id", "", requestID)
	return r
}
