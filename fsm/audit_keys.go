package fsm

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/leased-io/leased/core/budget"
)

// maxAuditKeys bounds the keys of one SetKeys whose old and new settings are recorded.
const maxAuditKeys = 16

// describeKeys makes a record for each key that changes. If more than maxAuditKeys do, it makes one
// record with their number and the first of them.
func (s *State) describeKeys(c *SetKeys) describer {
	old := make([]budget.KeySettings, len(c.Keys))
	for i, k := range c.Keys {
		old[i], _ = s.KeySettings(c.Budget, k.Key, s.t)
	}
	category := AuditKey
	if len(c.Keys) > maxAuditKeys {
		category = AuditImport
	}
	return func(res Result) (records []AuditRecord) {
		batch := AuditRecord{Category: AuditImport, Action: "key.batch", Budget: c.Budget}
		batch.addChange("changed_keys", "", strconv.Itoa(res.Keys))
		for i, listed := 0, 0; i < len(old) && listed < min(res.Keys, maxAuditKeys); i++ {
			key := c.Keys[i].Key
			next, _ := s.KeySettings(c.Budget, key, s.t)
			if next.Equal(old[i]) {
				continue
			}
			listed++
			before, after := keyFields(old[i]), keyFields(next)
			if res.Keys > maxAuditKeys {
				batch.addChange(batchKeyPrefix+key, before.String(), after.String())
				continue
			}
			records = appendDiff(records, AuditRecord{Category: category, Action: "key.update",
				Budget: c.Budget, Key: key}, before, after)
		}
		if res.Keys > maxAuditKeys {
			batch.Omitted = res.Keys - maxAuditKeys
			return []AuditRecord{batch}
		}
		return records
	}
}

func keyFields(k budget.KeySettings) auditFields {
	f := auditFields{"plan": k.Plan}
	if k.Blocked {
		f["blocked"] = "true" + formatRemaining(k.BlockedFor)
	}
	for _, o := range k.Overrides {
		f.extend("overrides."+o.Metric, formatAmount(o.LimitAmount)+formatRemaining(o.For))
	}
	return f
}

// String returns the fields that are set, on one line.
func (f auditFields) String() string {
	var pairs []string
	for _, name := range slices.Sorted(maps.Keys(f)) {
		if f[name] != "" {
			pairs = append(pairs, name+"="+f[name])
		}
	}
	return strings.Join(pairs, "; ")
}

func formatAmount(a budget.LimitAmount) string {
	return formatLimit(budget.Limit{Amount: a.Amount, Per: a.Per, Kind: a.Kind, Burst: a.Burst})
}

// formatRemaining returns the suffix of a setting that expires after d, or "" if d is 0.
func formatRemaining(d time.Duration) string {
	if d == 0 {
		return ""
	}
	return " for " + budget.FormatPer(d)
}

// describeCredit records what an account could grant before and after a reset or a credit. It also
// records one that found nothing to credit, but not a retry.
func (s *State) describeCredit(c *Credit) describer {
	return func(res Result) []AuditRecord {
		if !res.Changed {
			return nil
		}
		key, _ := s.CreditKey(c) // the command has succeeded
		r := AuditRecord{Category: AuditCredit, Action: "account.credit", Budget: c.Budget, Key: key}
		if c.Reset {
			r.Action = "account.reset"
		}
		for _, l := range res.Credited {
			after := fmt.Sprintf("%d (credited %d)", l.Left, l.Credited)
			if l.Debt > 0 {
				after = fmt.Sprintf("%d (credited %d, of which %d was debt)", l.Left, l.Credited, l.Debt)
			}
			r.addChange("remaining."+l.Limit.Metric+"/"+budget.FormatPer(l.Limit.Per),
				strconv.FormatInt(int64(l.Before), 10), after)
		}
		r.addChange("request_id", "", c.ID)
		return []AuditRecord{r}
	}
}
