package data

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/internal/testing/testcluster"
	"github.com/leased-io/leased/spec/twin"
	"github.com/leased-io/leased/trace"
)

// TestTrace checks the trace of an earlier release. It is valid, and has in it what that release's
// own report says.
func TestTrace(t *testing.T) {
	each(t, "trace.tar.zst", func(t *testing.T, file string) {
		dir := unpack(t, file)
		files, err := trace.Files(filepath.Join(dir, "trace"))
		if err != nil {
			t.Fatal(err)
		}
		report, err := twin.Check(files, twin.Options{Slack: twin.DefaultSlack})
		if err != nil {
			t.Fatal(err)
		}
		if report.Verdict != twin.Valid {
			t.Errorf("the trace is %s: %v %v", report.Verdict, report.Violation, report.Reasons)
		}
		var want map[string]any
		readJSON(t, filepath.Join(dir, "report.json"), &want)
		delete(want, "notes")    // for people
		delete(want, "coverage") // how much of the model there is to cover depends on the release
		keepListedFeatures(report, want)
		if at := missing(t, want, report); at != "" {
			t.Errorf("the report's%s", at)
		}
	})
}

// keepListedFeatures reduces the features of a report to those that an earlier report lists.
// Releases up to 0.4.0 detect fewer, and count the credits of token buckets with the proved ones.
func keepListedFeatures(report *twin.Report, earlier map[string]any) {
	proved, _ := earlier["proved"].(map[string]any)
	listed, _ := proved["beyond"].([]any)
	if report.Proved == nil || proved == nil {
		return
	}
	features := map[string]twin.Beyond{}
	for _, b := range report.Proved.Beyond {
		features[b.Name] = b
	}
	report.Proved.Beyond = []twin.Beyond{}
	for _, item := range listed {
		name := item.(map[string]any)["name"].(string)
		b := features[name]
		if name == "credits" && earlier["requests"] == nil { // that field is new in 0.5.0
			b.Count += features["credited token buckets"].Count
		}
		report.Proved.Beyond = append(report.Proved.Beyond, b)
	}
}

// TestBackup restores the backup of an earlier release into a new cluster, and finds every budget
// there.
func TestBackup(t *testing.T) {
	each(t, "backup*.json", func(t *testing.T, name string) {
		data, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		backup, err := admin.ParseBackup(data)
		if err != nil {
			t.Fatal(err)
		}
		c := operator(testcluster.New(t, testcluster.Config{Mode: testcluster.Loopback}))
		if again, err := c.Restore(t.Context(), backup, nil); again || err != nil {
			t.Fatalf("restored before: %t, %v", again, err)
		}
		restored, err := c.Backup(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		var file map[string]any
		if err := json.Unmarshal(data, &file); err != nil {
			t.Fatal(err)
		}
		if at := missing(t, file["budgets"], restored.Budgets); at != "" {
			t.Errorf("budgets%s", at)
		}
		if at := missing(t, file["access"], restored.Access); file["access"] != nil && at != "" {
			t.Errorf("access%s", at)
		}
		if restored.Last.Lease < backup.Last.Lease || restored.Last.Session < backup.Last.Session {
			t.Errorf("numbers up to %+v are handed out again: %+v", backup.Last, restored.Last)
		}
	})
}

// TestBudgetFiles reads the budget files that earlier releases shipped and showed: they mean the
// same budgets.
func TestBudgetFiles(t *testing.T) {
	each(t, "budgets.json", func(t *testing.T, name string) {
		var files []struct {
			From    string `json:"from"`
			Text    string `json:"text"`
			Budgets any    `json:"budgets"`
		}
		readJSON(t, name, &files)
		if len(files) == 0 {
			t.Error("there are no budget files")
		}
		for _, file := range files {
			budgets, err := budget.Parse([]byte(file.Text))
			if err != nil {
				t.Errorf("%s: %v", file.From, err)
			} else if at := missing(t, file.Budgets, budgets); at != "" {
				t.Errorf("%s: budgets%s", file.From, at)
			}
		}
	})
}
