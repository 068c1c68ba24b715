package budgetfile

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/money"
	"github.com/leased-io/leased/internal/yamlfile"
)

// burst takes the burst off a limit that has none of its own: it is a second limit, a bucket that
// refills as fast, so that no more than the burst is admitted at once.
func (r *fileReader) burst(l *budget.Limit, f yamlfile.Fields) (bucket budget.Limit, ok bool) {
	if l.Burst <= 0 || l.Align != "" || l.Kind == budget.KindBucket || l.Kind == budget.KindSlots {
		return budget.Limit{}, false
	}
	bucket = budget.Limit{Metric: l.Metric, Kind: budget.KindBucket, Amount: l.Amount, Per: l.Per,
		Burst: l.Burst, Blocked: l.Blocked}
	l.Burst = 0
	var fe *budget.FieldError
	if errors.As(bucket.Validate(), &fe) { // of other fields the limit itself is told
		if fe.Field == "burst" {
			r.Refuse(f.PosOf("burst"), f.At("burst"), fe.Value, fe.Allowed)
		}
		return budget.Limit{}, false
	}
	if bucket.Burst > l.Amount {
		r.warnings = append(r.warnings, f.PosOf("burst").Problem(fmt.Errorf(
			"%s: a window never allows more than its amount, %s: for a burst of %s, use kind: bucket",
			f.At("burst"), money.Amount(l.Amount, l.Metric), money.Amount(bucket.Burst, l.Metric))).Error())
	}
	return bucket, true
}

// burstFields maps the path of each bucket that a burst has added, such as "limits[2]", to the path
// of the limit with that burst.
type burstFields map[string]string

// rename makes the problems of added buckets name what the file has. It drops those that the limit
// with the burst has too.
func (b burstFields) rename(problems []*budget.FieldError) (renamed []*budget.FieldError) {
	for _, p := range problems {
		item, field, hasField := strings.Cut(p.Field, ".")
		if written, added := b[item]; added {
			if !hasField {
				field = "burst"
			}
			p.Field = written + "." + field
			if slices.ContainsFunc(renamed, func(q *budget.FieldError) bool { return q.Field == p.Field }) {
				continue
			}
		}
		for added, written := range b { // the order is irrelevant: no result is a key
			p.Value = strings.ReplaceAll(p.Value, added, written+".burst")
			p.Allowed = strings.ReplaceAll(p.Allowed, added, written+".burst")
		}
		renamed = append(renamed, p)
	}
	return renamed
}
