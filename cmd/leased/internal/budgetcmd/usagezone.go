package budgetcmd

import (
	"context"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/internal/zones"
)

// zoneOfQuota is the value of --zone that stands for the time zone of the budget's limits.
const zoneOfQuota = "quota"

// setZone sets the report's time zone, and reads --from and --to in it. An empty name means UTC.
func (u *usageFlags) setZone(name string, now time.Time) (err error) {
	u.zone = budget.UTC
	if name != "" && name != budget.UTCZone {
		data, err := zones.Find(name)
		if err == nil {
			u.zone, err = budget.NewZone(name, data)
		}
		if err != nil {
			return cli.UsageErrorf("--%v", err)
		}
		u.query.Zone = name
	}
	if u.query.From, err = cli.ParseTimeIn("--from", u.from, now, u.zone); err != nil {
		return err
	}
	u.query.To, err = cli.ParseTimeIn("--to", u.to, now, u.zone)
	return err
}

// resolveQuotaZone asks the cluster for the time zone that "--zone quota" stands for.
func (u *usageFlags) resolveQuotaZone(ctx context.Context, c *admin.Client, name string) error {
	if u.zoneName != zoneOfQuota {
		return nil
	}
	page, err := c.Usage(ctx, name, admin.UsageQuery{KeyFilter: u.query.KeyFilter, PageSize: 1})
	if err != nil {
		return err
	}
	if page.QuotaZone == "" {
		return cli.Errorf(cli.ExitFailed,
			"--zone quota: the cluster reports no time zone for budget %s. "+
				"If the budget was deleted, name the zone", name)
	}
	return u.setZone(page.QuotaZone, time.Now())
}

// local returns t in the report's time zone.
func (u *usageFlags) local(t time.Time) time.Time {
	if u.query.Zone == "" || t.IsZero() {
		return t
	}
	return u.zone.Time(budget.CalendarOf(t))
}

// zoneNotes explains a range that is not of whole days. On a terminal, it also points to --zone.
func (u *usageFlags) zoneNotes(page admin.UsagePage, terminal bool) (notes []string) {
	if u.query.Hourly {
		return nil
	}
	withinDay := func(t time.Time) bool {
		before := u.local(t.Add(-1))
		return !t.IsZero() && before.Day() == u.local(t).Day()
	}
	if withinDay(u.query.From) || withinDay(u.query.To) {
		notes = append(notes,
			"warning: the range was widened to whole "+u.zone.Name()+" days: see --by hour")
	}
	if zone := page.QuotaZone; terminal && u.zoneName == "" && zone != "" && zone != budget.UTCZone {
		notes = append(notes, "hint: this report is in UTC, and the budget's quota resets in "+zone+
			": add --zone quota")
	}
	return notes
}
