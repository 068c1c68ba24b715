package clienttest

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/client"
)

// writeFile writes a file into dir, and returns its path.
func writeFile(t *testing.T, dir, name, text string) string {
	t.Helper()
	path := filepath.Join(dir, name)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// loadKeyed loads files, and opens their keyed budget "users".
func loadKeyed(t *testing.T, files ...string) (*Coordinator, *client.KeyedLimiter) {
	t.Helper()
	c, err := Load(files...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	users, err := c.Client().Keyed(t.Context(), "users")
	if err != nil {
		t.Fatal(err)
	}
	return c, users
}

// countAdmitted decides single requests until one is rejected, and returns the number admitted.
func countAdmitted(t *testing.T, l decider) (n int) {
	t.Helper()
	for n < 1000 && decide(t, l, 1).Allowed() {
		n++
	}
	return n
}

const usersFile = `budgets:
  - name: users
    keyed: true
    limits: [{metric: requests, amount: 2, per: 30d}]
    plans: {pro: [{metric: requests, amount: 5}]}
`

func TestLoadAppliesKeySettings(t *testing.T) {
	dir := t.TempDir()
	// The CSV file is as a spreadsheet saves it, with a byte-order mark and CRLF.
	writeFile(t, dir, "keys.csv",
		"\ufeffkey,plan,blocked,requests/30d\r\nacme,pro,,\r\nspam,,true,\r\nvip,,,7\r\n")
	for name, keys := range map[string]string{
		"file": "    keys_file: keys.csv\n",
		"inline": `    keys:
      acme: {plan: pro}
      spam: {blocked: true}
      vip: {limits: [{metric: requests, amount: 7}]}
`,
	} {
		t.Run(name, func(t *testing.T) {
			everywhere(t, func(t *testing.T) {
				_, users := loadKeyed(t, writeFile(t, dir, "budgets.yaml", usersFile+keys))
				amounts := map[string]int{"acme": 5, "spam": 0, "vip": 7, "other": 2}
				for key, amount := range amounts {
					if got := countAdmitted(t, users.For(key)); got != amount {
						t.Errorf("%s: got %d admitted, want %d", key, got, amount)
					}
				}
			})
		})
	}
}

func TestLoadFindsAParentInALaterFile(t *testing.T) {
	dir := t.TempDir()
	_, users := loadKeyed(t, writeFile(t, dir, "users.yaml", usersFile+"    parent: all\n"),
		writeFile(t, dir, "all.yaml",
			"budgets: [{name: all, limits: [{metric: requests, amount: 3, per: 30d}]}]"))
	want(t, decide(t, users.For("a"), 2), client.Allowed)
	want(t, decide(t, users.For("b"), 2), client.Denied)
	want(t, decide(t, users.For("b"), 1), client.Allowed)
}

func TestLoadAlignsWindowsToTheirZone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // the bubble starts at midnight UTC
		c, users := loadKeyed(t, writeFile(t, t.TempDir(), "budgets.yaml", `budgets:
  - name: users
    keyed: true
    limits: [{metric: requests, amount: 2, align: day, zone: Asia/Tokyo}]
`))
		want(t, decide(t, users.For("a"), 2), client.Allowed)
		c.Advance(15*time.Hour - time.Minute)
		want(t, decide(t, users.For("a"), 1), client.Denied)
		c.Advance(2 * time.Minute)
		want(t, decide(t, users.For("a"), 2), client.Allowed)
	})
}

func TestAdvanceEndsATemporaryBlock(t *testing.T) {
	everywhere(t, func(t *testing.T) {
		c, users := loadKeyed(t, writeFile(t, t.TempDir(), "budgets.yaml",
			usersFile+"    keys: {spam: {blocked: true, blocked_for: 1h}}\n"))
		c.Advance(59 * time.Minute)
		want(t, decide(t, users.For("spam"), 1), client.Denied)
		c.Advance(2 * time.Minute)
		want(t, decide(t, users.For("spam"), 1), client.Allowed)
	})
}

func TestTheNextCallSeesAnAppliedFile(t *testing.T) {
	everywhere(t, func(t *testing.T) {
		dir := t.TempDir()
		c, users := loadKeyed(t, writeFile(t, dir, "budgets.yaml", usersFile))
		for _, step := range []struct {
			keys     string
			admitted int
		}{
			{"{}", 2},
			{"{acme: {plan: pro, blocked: true}}", 0},
			{"{acme: {plan: pro}}", 3}, // the usage so far counts
		} {
			path := writeFile(t, dir, "budgets.yaml", usersFile+"    keys: "+step.keys+"\n")
			if err := c.Apply(path); err != nil {
				t.Fatal(err)
			}
			if got := countAdmitted(t, users.For("acme")); got != step.admitted {
				t.Errorf("keys %s: got %d admitted, want %d", step.keys, got, step.admitted)
			}
		}
	})
}

func TestApplyRejectsInvalidFiles(t *testing.T) {
	dir := t.TempDir()
	writeFile(t, dir, "keys.csv", "key,plan\nacme,pro\nzeta,gold\n")
	c := NewCoordinator()
	defer c.Close()
	before := c.Commands()
	for _, tt := range []struct{ extra, position, cause string }{
		{"    parnet: all\n", "budgets.yaml:6:5", "parnet"},
		{"    parent: all\n", "budgets.yaml:6:13", "parent"},
		{"    keys: {acme: {plan: gold}}\n", "budgets.yaml:6:25", "gold"},
		{"    keys_file: keys.csv\n", "keys.csv:3", "gold"},
		{"    keys_file: absent.csv\n", "absent.csv", "keys_file"},
		{"  - {name: b, limits: [{metric: m, amount: 1, align: day, zone: Mars/Olympus}]}\n",
			"budgets.yaml:6:65", "Mars/Olympus"},
	} {
		err := c.Apply(writeFile(t, dir, "budgets.yaml", usersFile+tt.extra))
		if err == nil || !strings.Contains(err.Error(), filepath.Join(dir, tt.position)) ||
			!strings.Contains(err.Error(), tt.cause) {
			t.Errorf("%q: got %v, want %s at %s", tt.extra, err, tt.cause, tt.position)
		}
	}
	if got := c.Commands() - before; got != 0 {
		t.Errorf("invalid files caused %d commands", got)
	}
}

func TestLoadNeedsAFile(t *testing.T) {
	if c, err := Load(); c != nil || err == nil {
		t.Errorf("without a file: got %v and %v, want an error", c, err)
	}
	if c, err := Load("testdata/absent.yaml"); c != nil || !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("got %v and %v, want fs.ErrNotExist", c, err)
	}
}

func TestApplyFailsDuringAnOutage(t *testing.T) {
	c := NewCoordinator()
	defer c.Close()
	c.Stop()
	if err := c.Apply("testdata/budgets.yaml"); !errors.Is(err, errStopped) {
		t.Errorf("got %v, want %v", err, errStopped)
	}
	c.Start()
	if err := c.Apply("testdata/budgets.yaml"); err != nil {
		t.Errorf("after the outage: %v", err)
	}
}
