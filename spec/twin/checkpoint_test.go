package twin

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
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
			text := strings.ReplaceAll(checkpoint, "\n\t", "")
			if returned > 0 {
				text += fmt.Sprintf(`{"kind":"return","at":2,"ok":true,"limit":2,"amount":%d,`+
					`"session":1,"lease":1}`+"\n", returned)
			}
			text += fmt.Sprintf(`{"kind":"grant","at":2,"limit":3,"amount":%d,"session":1,"seq":2,`+
				`"lease":3,"ttl":29999998000}`+"\n", granted)
			file := filepath.Join(t.TempDir(), "n1.jsonl")
			if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
			r, err := Check([]string{file}, Options{})
			if err != nil {
				t.Fatal(err)
			}
			if r.Verdict != want {
				t.Errorf("a grant of %d after a return of %d: got %s (%v, %v), want %s", granted,
					returned, r.Verdict, r.Violation, r.Reasons, want)
			}
		}
	}
}
