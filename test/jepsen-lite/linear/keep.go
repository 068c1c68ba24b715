package linear

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/url"
	"os"
	"path/filepath"

	"github.com/anishathalye/porcupine"
)

// Keep writes into dir all that was recorded of an account whose operations do not fit, or were not
// judged in time, and a picture of those that do not fit. From then on the verdict says how to
// judge them again. Nothing is kept of a valid history.
func (v *Verdict) Keep(dir string) error {
	if v.Result == Valid {
		return nil
	}
	name, err := filepath.Abs(filepath.Join(dir, "linear-"+url.PathEscape(v.Account.Budget)))
	if err != nil {
		return err
	}
	var text bytes.Buffer
	lines := json.NewEncoder(&text)
	for _, op := range v.history {
		if err := lines.Encode(op); err != nil {
			return err
		}
	}
	if err := os.WriteFile(name+".jsonl", text.Bytes(), 0o600); err != nil {
		return err
	}
	v.Why += "\njudge it again: go test ./test/jepsen-lite/linear -run TestHistories " +
		"-linear.history=" + name + ".jsonl"
	if v.picture == nil {
		return nil
	}
	v.Why += "\npicture: " + name + ".html"
	return v.picture(asRecorded(v.history), name+".html")
}

// asRecorded shows operations in a picture as they were recorded: a row for each client, below what
// was judged.
func asRecorded(h History) (all []porcupine.Annotation) {
	for _, op := range h {
		all = append(all, porcupine.Annotation{
			Tag: fmt.Sprintf("client %02d, as recorded", op.Client), Start: op.Call, End: op.Return,
			Description: tell(&command{Input: op.Input}, op.Output),
		})
	}
	return all
}
