package transport

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/money"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/internal/keymatch"
	"github.com/leased-io/leased/internal/timetext"
)

const (
	maxSilentDenial = time.Minute // a dry run does not report shorter denials
	maxNamedKeys    = 10          // in one line of a dry run
)

// describeUsage returns the warnings and notes about the previews of an edit to b.
func describeUsage(b budget.Budget, previews []fsm.Preview) (warnings, notes []string) {
	for _, p := range previews {
		if p.Wait > maxSilentDenial {
			count, names := describeKeys(b, p.Denied)
			text := fmt.Sprintf("%s may deny all requests%s for up to %s%s", p.Title, count,
				timetext.Format(p.Wait.Round(time.Second)), names)
			if b.Mode == budget.ModeShadow {
				text += " (not enforced for requests in shadow mode)"
			}
			if p.Extended {
				warnings = append(warnings, text)
			} else {
				notes = append(notes, text)
			}
		}
		if len(p.Served) > 0 {
			count, names := describeKeys(b, p.Served)
			warnings = append(warnings, fmt.Sprintf("removing %s serves requests%s that it denies now%s",
				p.Title, count, names))
		}
		if p.LosesSlots {
			warnings = append(warnings, "callers will lose any held slots of "+p.Title)
		}
		if len(p.Converted) > 0 {
			notes = append(notes, "overrides are converted to the new limits: "+describeOverrides(b, p))
		}
		if p.Unused {
			notes = append(notes, p.Title+" starts unused, so removing another limit of its metric "+
				"later forgets earlier usage; replace a limit in one edit, as with --prune, to keep it")
		}
		if p.Checked < p.Accounts {
			notes = append(notes, fmt.Sprintf("only %d of the %d accounts of %s were checked for denials",
				p.Checked, p.Accounts, p.Title))
		}
	}
	return warnings, notes
}

// describeKeys counts keys and names the first ones. Both texts are empty for an unkeyed budget.
func describeKeys(b budget.Budget, keys []string) (count, names string) {
	if !b.Keyed {
		return "", ""
	}
	var first []string
	for _, key := range slices.Sorted(slices.Values(keys))[:min(len(keys), maxNamedKeys)] {
		first = append(first, strconv.Quote(keymatch.Name(b.KeyTemplate(), key)))
	}
	if len(keys) == 1 {
		return " of 1 key", ": " + first[0]
	}
	return fmt.Sprintf(" of %d keys", len(keys)), ", including " + strings.Join(first, ", ")
}

// describeOverrides lists the first overrides that a limit converts.
func describeOverrides(b budget.Budget, p fsm.Preview) string {
	var items []string
	for _, c := range p.Converted[:min(len(p.Converted), maxNamedKeys)] {
		text := c.OldTitle + "=" + money.Amount(c.From.Amount, c.From.Metric)
		if c.Key != "" {
			text += fmt.Sprintf(" for key %q", keymatch.Name(b.KeyTemplate(), c.Key))
		}
		items = append(items, text+" becomes "+p.Title+"="+money.Amount(c.To.Amount, c.To.Metric))
	}
	if len(p.Converted) > maxNamedKeys {
		items = append(items, "and more")
	}
	return strings.Join(items, ", ")
}
