package twin

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// replacedBucket is a checkpoint at which bucket 3 has replaced window 1 and bucket 2, followed by
// a log entry. The new bucket has one token, because a lease of the old one holds three more.
const replacedBucket = `{"kind":"header","at":1,"version":1,"run":"r","recorder":"n1",
	"role":"node","clock":"virtual","segment":2}
{"kind":"checkpoint","at":1,"version":9,"index":7,"term":1,"epoch":1,"t":2000,"hash":"07",
	"limit":3,"session":1,"lease":2}
{"kind":"limit","at":1,"t":1000,"ok":true,"budget":"b","metric":"m","per":60000000000,"limit":1,
	"amount":3,"until":60000000000,"from":2,"expires":60000000000}
{"kind":"limit","at":1,"t":1000,"ok":true,"budget":"b","metric":"m","per":180000000000,
	"shape":"bucket","burst":9,"span":30000000000,"limit":2,"amount":3,"until":30000000000,"from":2,
	"expires":240000000000}
{"kind":"limit","at":1,"ok":true,"budget":"b","metric":"m","per":180000000000,"shape":"bucket",
	"burst":9,"span":30000000000,"limit":3,"amount":3}
{"kind":"session","at":1,"budget":"b","session":1,"seq":1}
{"kind":"lease","at":1,"limit":2,"amount":3,"until":240000000000,"session":1,"lease":1,"timed":true}
{"kind":"account","at":1,"limit":2,"amount":3,"until":240000000000}
{"kind":"account","at":1,"ok":true,"limit":3,"amount":1}
{"kind":"checkpoint_end","at":1}
{"kind":"entry","at":2,"index":8,"term":1,"epoch":1,"stamp":2000,"t":2000,"hash":"08","ok":true}
`

// TestResumedBucketGainsOnlyWhatIsReturned: the bucket may grant its token and the credits that
// are returned to the replaced bucket, but no more.
func TestResumedBucketGainsOnlyWhatIsReturned(t *testing.T) {
	t.Run("idle window", func(t *testing.T) { checkResumedBucket(t, replacedBucket) })
	t.Run("leased window", func(t *testing.T) {
		const account = `{"kind":"account"`
		const lease = `{"kind":"lease","at":1,"limit":1,"amount":3,"until":60000000000,"session":1,
	"lease":2}
{"kind":"account","at":1,"limit":1,"amount":3}
`
		checkResumedBucket(t, strings.Replace(replacedBucket, account, lease+account, 1))
	})
}

func checkResumedBucket(t *testing.T, checkpoint string) {
	for returned := range 4 {
		for granted, want := range map[int]Verdict{1 + returned: Unknown, 2 + returned: Invalid} {
			text := checkpoint
			if returned > 0 {
				text += fmt.Sprintf(`{"kind":"return","at":2,"ok":true,"limit":2,"amount":%d,`+
					`"session":1,"lease":1}`+"\n", returned)
			}
			text += fmt.Sprintf(`{"kind":"grant","at":2,"limit":3,"amount":%d,"session":1,"seq":2,`+
				`"lease":3,"ttl":29999998000}`+"\n", granted)
			r := checkTexts(t, text)
			if r.Verdict != want {
				t.Errorf("a grant of %d after a return of %d: got %s (%v, %v), want %s", granted,
					returned, r.Verdict, r.Violation, r.Reasons, want)
			}
		}
	}
}

// deletedBudget is a checkpoint with a tombstone that lasts for another 30 seconds.
const deletedBudget = `{"kind":"header","at":1,"version":1,"run":"r","recorder":"n1",
	"role":"node","clock":"virtual","segment":2}
{"kind":"checkpoint","at":1,"version":1,"index":7,"term":1,"epoch":1,"t":30000000000,"hash":"07",
	"limit":1,"session":1,"lease":1}
{"kind":"session","at":1,"budget":"b","session":1,"seq":1}
{"kind":"account","at":1,"budget":"b","metric":"m","until":60000000000}
{"kind":"checkpoint_end","at":1}
{"kind":"entry","at":50000000000,"index":8,"term":1,"epoch":1,"stamp":70000000000,"t":70000000000,
	"hash":"08","ok":true}
{"kind":"end","at":50000000000}
`

// TestTombstoneBoundsUnlistedLeases: a lease of a removed limit may be spent until the tombstone
// expires, but no longer. The tombstone explains no other lease.
func TestTombstoneBoundsUnlistedLeases(t *testing.T) {
	const client = `{"kind":"header","at":1,"version":1,"run":"r","recorder":"p","role":"fleet",
	"clock":"virtual","segment":2}
{"kind":"admit","at":%d,"session":1,"lease":1,"n":1,"count":1,"first":%[1]d,"last":%[1]d}
{"kind":"end","at":50000000000}
`
	const session = `{"kind":"session","at":1,"budget":"b","session":1,"seq":1}` + "\n"
	const uncharged = `{"kind":"limit","at":1,"ok":true,"budget":"b","metric":"other",
	"per":60000000000,"limit":1,"amount":3}
` + session + `{"kind":"lease","at":1,"limit":1,"amount":1,"session":1,"lease":1}
`
	for _, c := range []struct {
		name, holder string
		at           time.Duration
		want         Verdict
	}{
		{"before the expiry", session, 29 * time.Second, Valid},
		{"after the expiry", session, 31 * time.Second, Invalid},
		{"ended session", "", 29 * time.Second, Valid},
		{"other budget", strings.Replace(session, `"b"`, `"c"`, 1), 29 * time.Second, Unknown},
		{"listed lease without a charge", uncharged, 29 * time.Second, Invalid},
	} {
		node := strings.Replace(deletedBudget, session, c.holder, 1)
		if r := checkTexts(t, node, fmt.Sprintf(client, c.at)); r.Verdict != c.want {
			t.Errorf("%s: got %s (%v, %v), want %s", c.name, r.Verdict, r.Violation, r.Reasons, c.want)
		}
	}
}

// TestSpendingAboveTheListedAmount: a timed lease has no more than the checkpoint lists. A window
// lease may have credits that the checkpoint omits, up to the budget's largest charge.
func TestSpendingAboveTheListedAmount(t *testing.T) {
	const node = `{"kind":"header","at":1,"version":1,"run":"r","recorder":"n1","role":"node",
	"clock":"virtual","segment":2}
{"kind":"checkpoint","at":1000000000,"version":9,"index":7,"term":1,"epoch":1,"t":1000000000,
	"hash":"07","limit":1,"session":1,"lease":1}
{"kind":"limit","at":1000000000,"ok":true,"budget":"b","metric":"m","per":60000000000,"limit":1,
	"amount":30%s}
{"kind":"session","at":1000000000,"budget":"b","session":1,"seq":1}
{"kind":"lease","at":1000000000,"limit":1,"amount":3,"until":30000000000,"session":1,"lease":1,
	"timed":%t}
{"kind":"account","at":1000000000,"limit":1,"amount":10%s}
{"kind":"checkpoint_end","at":1000000000}
{"kind":"entry","at":9000000000,"index":8,"term":1,"epoch":1,"stamp":9000000000,"t":9000000000,
	"hash":"08","ok":true}
{"kind":"end","at":9000000000}
`
	// The client's own record allows 20 credits, so only the checkpoint can refute an admission.
	const client = `{"kind":"header","at":1,"version":1,"run":"r","recorder":"p","role":"fleet",
	"clock":"virtual"}
{"kind":"accept","at":2,"session":1,"seq":1,"attempt":1,"lease":1,"amount":20,"ttl":20000000000,
	"life":10000000000}
{"kind":"admit","at":5000000000,"session":1,"lease":1,"n":%d,"count":1,"first":5000000000,
	"last":5000000000}
{"kind":"end","at":9000000000}
`
	window := fmt.Sprintf(node, "", false, "")
	bucket := fmt.Sprintf(node, `,"shape":"bucket","burst":30,"span":30000000000`, true,
		`,"until":30000000000`)
	kept := strings.Replace(bucket, `"amount":3,`, `"amount":3,"kept":2,`, 1)
	for _, c := range []struct {
		name, node           string
		spent                int
		violation, unchecked string
	}{
		{"window, as listed", window, 3, "", ""},
		{"window, above the listed amount", window, 4, "", "4 credits admitted on leases"},
		{"window, the whole charge", window, 10, "", "10 credits admitted on leases"},
		{"window, above the charge", window, 11, "no charge of more than 10", ""},
		{"timed, as listed", bucket, 3, "", ""},
		{"timed, above the listed amount", bucket, 4, "at which it had 3", ""},
		{"timed, with kept credits", kept, 5, "", ""},
		{"timed, above the kept credits", kept, 6, "at which it had 5", ""},
	} {
		r := checkTexts(t, c.node, fmt.Sprintf(client, c.spent))
		if c.violation != "" {
			if r.Verdict != Invalid || !strings.Contains(r.Violation.Text, c.violation) {
				t.Errorf("%s: got %s (%v), want the violation %q", c.name, r.Verdict, r.Violation,
					c.violation)
			}
			continue
		}
		unchecked := strings.Join(r.Unchecked, "; ")
		if r.Verdict != Valid || (unchecked == "") != (c.unchecked == "") ||
			!strings.Contains(unchecked, c.unchecked) {
			t.Errorf("%s: got %s (%v, %v) with %q unchecked, want valid with %q", c.name, r.Verdict,
				r.Violation, r.Reasons, unchecked, c.unchecked)
		}
	}
}

// checkTexts checks trace files with the given contents, in which a tab continues a line.
func checkTexts(t *testing.T, texts ...string) *Report {
	t.Helper()
	var files []string
	for _, text := range texts {
		file := filepath.Join(t.TempDir(), "trace.jsonl")
		if err := os.WriteFile(file, []byte(strings.ReplaceAll(text, "\n\t", "")), 0o600); err != nil {
			t.Fatal(err)
		}
		files = append(files, file)
	}
	r, err := Check(files, Options{})
	if err != nil {
		t.Fatal(err)
	}
	return r
}
