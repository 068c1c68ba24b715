package fsm

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/direct"
)

// scanDecide reads the command "decide" of a script.
func scanDecide(t *testing.T, words []string) Command {
	t.Helper()
	b := &direct.Batch{TTL: 250 * time.Millisecond}
	for _, w := range words[1:] {
		switch name, value, _ := strings.Cut(w, "="); {
		case name == "floor":
			scanf(t, value, "%d", &b.Floor)
		case name == "ttl":
			b.TTL = scan(t, value, budget.ParsePer)
		case name == "unused":
			var id direct.ItemID
			scanf(t, value, "%d.%d", &id.Serial, &id.Item)
			b.Unused = append(b.Unused, id)
		case name == "reserved":
			var r direct.Reserved
			scanf(t, value, "%d.%d:%d", &r.Item, &r.Limit, &r.Amount)
			b.Reserved = append(b.Reserved, r)
		case name == "forbidden":
			b.Forbidden = append(b.Forbidden, scan(t, value, strconv.Atoi))
		case w[0] == '#':
			scanf(t, w, "#%d", &b.Serial)
		case !strings.Contains(w, ":"):
			var ss direct.Session
			scanf(t, w, "s%dr%d", &ss.ID, &ss.Revision)
			b.Sessions = append(b.Sessions, ss)
		default:
			var parts []direct.Part
			for text := range strings.SplitSeq(w, "+") {
				parts = append(parts, scanPart(t, text))
			}
			b.Items = direct.AppendItem(b.Items, parts...)
		}
	}
	return Command{Decide: b}
}

// scanPart reads [INDEX@][KEY | LABEL=VALUE,...]:COST,...[/AMOUNT,...].
func scanPart(t *testing.T, text string) (p direct.Part) {
	t.Helper()
	if index, rest, found := strings.Cut(text, "@"); found {
		p.Session, text = scan(t, index, strconv.Atoi), rest
	}
	p.Key, text, _ = strings.Cut(text, ":")
	if strings.Contains(p.Key, "=") {
		var labels budget.Labels
		for pair := range strings.SplitSeq(p.Key, ",") {
			name, value, _ := strings.Cut(pair, "=")
			labels = append(labels, budget.Label{Name: name, Value: value})
		}
		p.Key = direct.EncodeLabels(labels)
	}
	numbers := func(list string) (all []budget.Credits) {
		for _, n := range strings.FieldsFunc(list, func(r rune) bool { return r == ',' }) {
			all = append(all, budget.Credits(scan(t, n, strconv.Atoi)))
		}
		return all
	}
	costs, amounts, _ := strings.Cut(text, "/")
	p.Cost, p.Amounts = numbers(costs), numbers(amounts)
	return p
}

// answersOf decodes the answers of a result.
func answersOf(d *Decided) (all []direct.Answer) {
	reader := direct.NewAnswerReader(d.Answers)
	for a := (direct.Answer{}); reader.Next(&a); a = (direct.Answer{}) {
		all = append(all, a)
	}
	return all
}

// showDecided shows the outcome of a batch, with a line for each item.
func showDecided(d *Decided) string {
	var out strings.Builder
	if d.Elapsed != 0 {
		fmt.Fprintf(&out, " after %s", d.Elapsed)
	}
	if d.Confirm {
		out.WriteString(" confirm")
	}
	for i, a := range answersOf(d) {
		fmt.Fprintf(&out, "\n  %d: %s", i, showAnswer(a))
		for _, denied := range d.Denials {
			if denied.Item == i {
				fmt.Fprintf(&out, " (%s in limit %d key %q)", denied.Reason, denied.Limit, denied.Key)
			}
		}
	}
	return out.String()
}

func showAnswer(a direct.Answer) string {
	out := []string{[...]string{"", "granted", "denied", "too_large", "needs_lease", "invalid",
		"forbidden", "full"}[a.Verdict]}
	add := func(set bool, format string, args ...any) {
		if set {
			out = append(out, fmt.Sprintf(format, args...))
		}
	}
	add(a.Verdict == direct.Denied || a.Verdict == direct.TooLarge, "by %d", a.Limit)
	add(a.Duration != 0, "for %s", budget.FormatPer(a.Duration))
	add(a.Guess, "guess")
	add(a.Detail != "", "(%s)", a.Detail)
	for _, b := range a.Balances {
		add(true, "| left %d reset %s", b.Left, budget.FormatPer(b.Reset))
		add(b.Amount != 0, "amount %d", b.Amount)
		add(b.Burst != 0, "burst %d", b.Burst)
		add(b.Blocked, "blocked")
	}
	return strings.Join(out, " ")
}
