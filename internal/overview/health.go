package overview

import (
	"fmt"
	"strings"
	"time"

	"github.com/leased-io/leased/internal/timetext"
)

// staleAfter is for how long a leader may be silent before what a follower says of it is doubtful.
const staleAfter = 3 * time.Second

// Judge sets Health and Summary by the other fields.
func (d *Document) Judge() {
	d.JudgeQuorum()
	for _, c := range d.Conditions {
		summary := c.Summary()
		if summary == "" {
			continue
		}
		sentence := strings.ToUpper(summary[:1]) + summary[1:] + "."
		if d.Health == HealthOK { // how many nodes may fail is no longer known
			d.Health, d.Summary = HealthAtRisk, sentence
		} else {
			d.Summary += " " + sentence
		}
	}
}

// JudgeQuorum is Judge without regard to the node's conditions.
func (d *Document) JudgeQuorum() {
	voters, alive := 0, 0
	for _, m := range d.Members {
		if m.Role == "leader" || m.Role == "voter" {
			voters++
			if m.Alive {
				alive++
			}
		}
	}
	spare := alive - (voters/2 + 1) // how many more may fail
	up := fmt.Sprintf("%d of %d nodes are up", alive, voters)
	if alive == voters {
		up = fmt.Sprintf("all %d nodes are up", voters)
	}
	age := time.Duration(d.AgeMS) * time.Millisecond
	switch {
	case d.State == "removed":
		d.Health, d.Summary = HealthDown, "This node is no longer a cluster member: stop it."
	case d.Leader == "":
		d.Health = HealthDown
		d.Summary = fmt.Sprintf("The cluster has no leader, and %s: no new leases are granted. "+
			"Limiters can still spend the credits they hold.", up)
	case age > staleAfter:
		d.Health = HealthDown
		d.Summary = fmt.Sprintf("This node has had no contact with the leader %s for %s: its data is "+
			"stale.",
			d.Leader, timetext.Format(age.Round(time.Second)))
	case voters == 1:
		d.Health = HealthOK
		d.Summary = d.Leader + " is the only node: while it is down, no new leases are granted."
	case spare < 1:
		d.Health = HealthAtRisk
		d.Summary = fmt.Sprintf("%s is the leader, and %s: one more failure loses quorum.",
			d.Leader, up)
	case spare == 1:
		d.Health = HealthOK
		d.Summary = fmt.Sprintf("%s is the leader, and %s: the cluster tolerates one "+
			"failure.", d.Leader, up)
	default:
		d.Health = HealthOK
		d.Summary = fmt.Sprintf("%s is the leader, and %s: the cluster tolerates %d "+
			"failures.", d.Leader, up, spare)
	}
}
