package fsm

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/documents"
)

// blockRecord is the record of a key that oldAgent has blocked. Version 9 stores any text as a
// record, and version 10 only what it can convert.
const blockRecord = "aGuueSwjWHrX0LyhEfRW4uP6"

// scanRecords reads the record command of a script.
func scanRecords(words []string) Command {
	c := SetKeys{Budget: words[1], Fields: budget.KeyRecord}
	for _, w := range words[2:] {
		if key, record, ok := strings.Cut(w, "="); ok {
			c.Keys = append(c.Keys,
				budget.KeySettings{Key: key, Record: record, Blocked: c.Fields&budget.KeyBlock != 0})
		} else {
			c.Fields |= budget.KeyBlock
		}
	}
	return Command{SetKeys: &c}
}

// showRecords shows the sources and key records of a budget. It reads one key per page.
func showRecords(s *State, p *policy) (out string) {
	for _, source := range p.Sources {
		out += fmt.Sprintf(" source %s:%s", source.Kind, source.Record)
	}
	for cursor, more := "", true; more; more = cursor != "" {
		var page []budget.KeySettings
		page, cursor = s.ListKeyRecords(p.Name, cursor, 1)
		for _, k := range page {
			out += fmt.Sprintf(" record %s=%s", k.Key, s.KeyRecord(p.Name, k.Key))
		}
	}
	return out
}

func scripted(t *testing.T, line string) Command { return scanCommand(t, strings.Fields(line)) }

func TestRecordsAloneAreNeitherAuditedNorWatched(t *testing.T) {
	owned := scripted(t, "put b keyed requests=10/1h")
	owned.PutBudget.Budget.Owner = budget.Owner{Fleet: "f", Digest: "1"}
	s := newState(upgradeTo(LatestVersion))
	s.applyAt(0, owned)
	records := "record b " + strings.Join(numberedKeys(0, 22), "="+blockRecord+" ") + "=" + blockRecord
	for _, line := range []string{"put b keyed source=code:r requests=10/1h", records} {
		audited := len(s.Audit(AuditQuery{}))
		res := s.applyAt(0, scripted(t, line))[0]
		if !res.Changed || len(s.revised) > 0 || len(s.Audit(AuditQuery{})) != audited {
			t.Errorf("%s: got %s, notified %q, audited %+v", line, show(res), s.revised, s.audited)
		}
		st, _ := s.BudgetAt("b", "", s.T())
		if st.Budget.Owner.Digest != "1" || !st.Idle || s.KeyCounts("b").Keys != 0 {
			t.Errorf("%s: got %+v, want an idle budget with its digest", line, st)
		}
	}
}

func TestARecordOutlivesItsSettings(t *testing.T) {
	r, block := openReplicas(t), scripted(t, "record b block a="+blockRecord)
	block.SetKeys.Keys[0].BlockedFor = time.Minute
	r.at(t, 0, upgradeTo(LatestVersion), scripted(t, "put b keyed requests=10/1h"), block)
	r.at(t, budget.Instant(time.Hour))
	for _, s := range []*State{r.a, r.b} {
		if got := s.KeyRecord("b", "a"); got != blockRecord || s.KeyCounts("b").Keys != 0 {
			t.Errorf("got record %q and %+v, want it without settings", got, s.KeyCounts("b"))
		}
	}
}

func TestAFullRecordTableRejectsNoBlock(t *testing.T) {
	s := newState(upgradeTo(version9))
	s.keys.SetMaxKeys(4) // 2 records, of 256 bytes together
	s.applyAt(0, scripted(t, "put b keyed requests=10/1h"))
	for _, tt := range []struct {
		line, want string
		changed    int
	}{
		{"record b a=1 b=1 c=1", " record a=1 record b=1", 2},
		{"record b block a=2 c=1", " record a=2 record b=1", 2},
		{"record b block b=" + strings.Repeat("x", 254), " record a=2 record b=1", 1},
		{"record b d=1", " record a=2 record b=1", 0},
		{"record b a= d=1", " record b=1 record d=1", 2},
	} {
		res := s.applyAt(0, scripted(t, tt.line))[0]
		got := showRecords(s, s.budgets["b"])
		if res.Code != CodeDone || res.Keys != tt.changed || got != tt.want {
			t.Errorf("%.30s: got %s, %d keys and %q, want %d and %q", tt.line, show(res), res.Keys, got,
				tt.changed, tt.want)
		}
	}
	if got := s.KeyCounts("b").Blocked; got != 3 {
		t.Errorf("got %d blocked keys, want 3", got)
	}
}

func TestAFullEntryTableRejectsNoBlock(t *testing.T) {
	s := newState(upgradeTo(LatestVersion), keyed(put("b", hourly(1))))
	s.keys.SetMaxKeys(4) // 1,024 bytes of entries
	for _, key := range numberedKeys(0, 30) {
		s.applyAt(0, scripted(t, "record b "+key+"="+blockRecord))
	}
	m, _ := s.Merge(MergeRequest{Write: customersFile(agentFile)})
	res := s.applyAt(0, *m.Keys, scripted(t, "record b block a="+blockRecord))
	if res[0].Code != CodeFull || res[1].Keys != 1 || s.KeyRecord("b", "a") != "" {
		t.Errorf("got %s and %s, want full, and a block without a record", show(res[0]), show(res[1]))
	}
}

func TestAnImageKeepsItsRecords(t *testing.T) {
	s := newState(upgradeTo(version9))
	s.applyAt(0, scripted(t, "put b keyed requests=10/1h"), scripted(t, "record b a=1 b=1"))
	want, image := s.Hash(), s.Freeze()
	s.applyAt(0, scripted(t, "record b a= b=2 c=3"))
	if got := image.Hash(); got != want {
		t.Errorf("got hash %s, want %s", got, want)
	}
}

func TestInvalidRecordsViolateAnInvariant(t *testing.T) {
	for i, damage := range []func(*State, *policy){
		func(_ *State, p *policy) { slices.Reverse(p.Sources) },
		func(s *State, p *policy) { s.keys.PutRecord(p.settings, "a", "\n") },
		func(_ *State, p *policy) { p.documents.Documents = []documents.Document{{}} },
		func(s *State, _ *policy) { s.version = version8 },
		func(s *State, _ *policy) { delete(s.budgets, "b") },
	} {
		for _, v := range []Version{version9, version10} {
			s := newState(upgradeTo(v))
			s.applyAt(0, scripted(t, "put b keyed source=agent:1 source=code:1 requests=10/1h"),
				scripted(t, "record b a="+blockRecord))
			if damage(s, s.budgets["b"]); checkOverrides(s) == nil {
				t.Errorf("damage %d is not detected at version %d", i, v)
			}
		}
	}
}
