package fsm

import (
	"fmt"
	"go/ast"
	"go/constant"
	"go/parser"
	"go/token"
	"go/types"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/budget/backup"
	"github.com/leased-io/leased/internal/direct"
	"github.com/leased-io/leased/internal/shadow"
	"github.com/leased-io/leased/internal/spend"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/lease/parts"
	"github.com/leased-io/leased/test/tier"
)

// gatedCommands has, for each gate, a valid command that sets the gate's field and succeeds in
// gateTestState at the gate's version.
func gatedCommands() map[string]Command {
	operators := []access.Client{{Name: "ops", Operate: true}}
	creditors := []access.Client{{Name: "ops", Operate: true, Credit: []access.Scope{{Budget: "b"}}}}
	backers := []access.Client{{Name: "ops", Operate: true, Backup: true}}
	partial := func() []lease.Return { return []lease.Return{{Lease: 1, Amount: 1, Keep: 2}} }
	owned, counted := reserveOf(2, "b", 1), reserveOf(2, "unused", 1)
	owned.Reserve.Whom.Owner, counted.Reserve.Whom.Client = "ops", 7
	timed, ofParent := reserveOf(2, "b", 1), reserveOf(2, "b", 1)
	timed.Reserve.TTL, ofParent.Reserve.Whom.Parent = time.Second, true
	sourced := reserveOf(2, "b", 1)
	sourced.Reserve.Whom.Source = &Source{Host: "h"}
	honoring := reserveOf(2, "b", 1)
	honoring.Reserve.HonorsShadowMode = true
	lowered := reserveOf(2, "b", 1)
	lowered.Reserve.Whom.Amount = 1000
	acquire := func(r lease.Request) Command {
		r.Session, r.Seq, r.Revision = 1, 2, 1
		return Command{Acquire: &r}
	}
	takeOver := func(c TakeOver) Command {
		c.Backup = backupID('a')
		return Command{TakeOver: &c}
	}
	return map[string]Command{
		"PutBudget.Budget.Limits.Blocked": put("b", hourly(0).ZeroBlocks()),

		"SetLimit.Block":       {SetLimit: &SetLimit{Budget: "b", Metric: "m", Block: true}},
		"PutAccess":            {PutAccess: &PutAccess{Clients: operators}},
		"TakeOver.Access":      takeOver(TakeOver{Access: operators}),
		"TakeOver.Cluster":     takeOver(TakeOver{Cluster: strings.Repeat("a", ClusterIDLen)}),
		"TakeOver.Removed":     takeOver(TakeOver{Removed: []Removed{{Out: time.Hour}}}),
		"OpenSession.Client":   {OpenSession: &OpenSession{Budget: "b", Client: 7}},
		"OpenSession.Owner":    {OpenSession: &OpenSession{Budget: "b", Owner: "ops"}},
		"Acquire.Ended":        acquire(lease.Request{Ended: []uint64{1}}),
		"Acquire.Spent":        acquire(lease.Request{Spent: []lease.Spent{{Lease: 1, Amount: 1}}}),
		"Acquire.Returns.Keep": acquire(lease.Request{Returns: partial()}),
		"Return.Returns.Keep":  {Return: &Return{Session: 1, Returns: partial()}},
		"Reserve":              reserveOf(2, "b", 1),
		"Settle":               settleOf(1, 1),
		"Reserve.Instead":      replacing(1, reserveOf(2, "b", 1)),
		"Reserve.Whom.Owner":   owned,
		"Reserve.Whom.Client":  counted,

		"OpenSession.Source":  {OpenSession: &OpenSession{Budget: "b", Source: &Source{Host: "h"}}},
		"Reserve.Whom.Source": sourced,
		"OpenSession.Amount":  {OpenSession: &OpenSession{Budget: "b", Amount: 5}},
		"Reserve.Whom.Amount": lowered,

		"Actor":         {DeleteBudget: &DeleteBudget{Name: "unused"}, Actor: &Actor{Client: "ops"}},
		"RecordCluster": {RecordCluster: &RecordCluster{Members: []ClusterMember{{ID: "n1"}}}},

		"OpenSession.Parent":     parentOn("keyed"),
		"Reserve.Whom.Parent":    ofParent,
		"Acquire.Open":           opening(3, 1, 3, "alice", 1),
		"Acquire.Asks.TTL":       acquire(lease.Request{Asks: []lease.Ask{{Want: 1, TTL: time.Second}}}),
		"Acquire.Asks.Due":       acquire(lease.Request{Asks: []lease.Ask{{Want: 1, Due: 1}}}),
		"Acquire.Asks.HeldBelow": acquire(lease.Request{Asks: []lease.Ask{{Want: 1, HeldBelow: 1}}}),
		"Acquire.Asks.Reserved":  acquire(lease.Request{Asks: []lease.Ask{{Want: 1, Reserved: 1}}}),
		"Acquire.Spent.Early": acquire(lease.Request{
			Spent: []lease.Spent{{Lease: 1, Amount: 1, Early: time.Second}}}),
		"Reserve.TTL":      timed,
		"Reserve.Cost.N=0": reserveOf(2, "b", 0),

		"Reserve.HonorsShadowMode": honoring,

		"Acquire.Parts.Cooldown": acquire(lease.Request{
			Parts: []lease.PartsAsk{{Limit: 1, Cooldown: parts.Cooldown{1}}}}),
		"Capacity":     withMemory(MinAccountMemory),
		"Return.Parts": {Return: &Return{Session: 1, Parts: []lease.PartsAsk{{Limit: 1}}}},
		"Return.Spent": {Return: &Return{Session: 1, Spent: []lease.Spent{{Lease: 1, Amount: 1}}}},

		"Acquire.Parts":       acquire(lease.Request{Parts: []lease.PartsAsk{{Limit: 1, Want: 1}}}),
		"Acquire.Corrections": acquire(lease.Request{Corrections: []lease.Correction{{Life: 1}}}),
		"Return.Corrections":  {Return: &Return{Session: 1, Corrections: []lease.Correction{{Life: 1}}}},

		"SetKeys": setKeysOf("keyed", budget.KeyAll, budget.KeySettings{Key: "k", Blocked: true}),

		"PutBudget.Budget.Plans": putWithPro(20, hourly(10)),
		"PutBudget.Budget.History": {PutBudget: &PutBudget{Budget: budget.Budget{Name: "b",
			Limits: []budget.Limit{hourly(10)}, History: &budget.History{}}}},
		"PutBudget.Budget.Limits.Burst=1": put("b", budget.Limit{Metric: "m",
			Kind: budget.KindBucket, Amount: 600, Per: time.Minute, Burst: 1}),
		"PutBudget.Budget.Rules.Regional": {PutBudget: &PutBudget{Budget: budget.Budget{Name: "r",
			Limits: []budget.Limit{hourly(10)},
			Rules:  budget.Rules{Regional: budget.Regional{Survive: time.Minute}}}}},
		"PutBudget.Budget.Rules.DefaultMetric": ruled("r",
			budget.Rules{Unlimited: []string{"hits"}, DefaultMetric: "hits"}, hourly(10)),
		"PutBudget.Budget.Owner": {PutBudget: &PutBudget{Budget: budget.Budget{Name: "b",
			Limits: []budget.Limit{hourly(10)}, Owner: budget.Owner{Fleet: "f"}}}},
		"PutBudget.Budget.Sources": {PutBudget: &PutBudget{Budget: budget.Budget{Name: "b",
			Limits: []budget.Limit{hourly(10)}, Sources: []budget.Source{{Kind: "code", Record: "r"}}}}},
		"SetKeys.Fields=8": {SetKeys: &SetKeys{Budget: "keyed", Fields: budget.KeyRecord,
			Keys: []budget.KeySettings{{Key: "a"}}}},
		"SetKeys.Keys.Record": {SetKeys: &SetKeys{Budget: "keyed", Fields: budget.KeyRecord,
			Keys: []budget.KeySettings{{Key: "a", Record: "r"}}}},

		"Credit":                   {Credit: &Credit{ID: "a", Budget: "b", Reset: true}},
		"CreateVirtualKeys":        createKeys("a"),
		"RevokeVirtualKeys":        revokeKeys("a"),
		"SetObjectOwners":          {SetObjectOwners: &access.ObjectIndex{SinceUnix: 1}},
		"AddObjectSecret":          {AddObjectSecret: &AddObjectSecret{Secret: make([]byte, 32)}},
		"PutAccess.Clients.Credit": {PutAccess: &PutAccess{Clients: creditors}},
		"TakeOver.Access.Credit":   takeOver(TakeOver{Access: creditors}),
		"PutAccess.Clients.Backup": {PutAccess: &PutAccess{Clients: backers}},
		"TakeOver.Access.Backup":   takeOver(TakeOver{Access: backers}),

		"TakeOver.Lineage":    takeOver(TakeOver{Lineage: Lineage{ID: backupID('a')[:32]}}),
		"TakeOver.WindowTime": takeOver(TakeOver{WindowTime: time.Hour}),
		"Resume.Budget":       {Resume: &Resume{Budget: "b"}},
		"TakeOver.Staged":     takeOver(TakeOver{Staged: true}),
		"TakeOver.Adopt":      takeOver(TakeOver{Staged: true, Adopt: true}),
		"Load":                finishStaged,
		"Resume":              resumeUsage,
		"Load.Batch":          importOf(backup.Batch{Ledger: backup.Ledger{Until: 1}}),

		"Load.Batch.Ledger.Phases": importOf(backup.Batch{Ledger: backup.Ledger{
			Phases: []backup.Phase{{Budget: "b", Metric: "m", Per: time.Hour}}}}),

		"PutBudget.Budget.Limits.FirstHit": {PutBudget: &PutBudget{Budget: budget.Budget{Name: "b",
			Limits: []budget.Limit{{Metric: "m", Amount: 1, Per: time.Hour, FirstHit: true}}}}},
		"Load.Batch.Ledger.CreditIDs.Limits.Limit.FirstHit": importOf(backup.Batch{
			Ledger: backup.Ledger{CreditIDs: []backup.CreditID{{Limits: []backup.LimitCredit{
				{Limit: budget.Limit{Metric: "m", Kind: budget.KindWindow, FirstHit: true}}}}}}}),

		"Calendar.Rewind": calendarCommand(SetCalendar{Revision: 1, Rewind: time.Hour}),

		"Spend.Entries.Headroom": {Spend: &spend.Report{Seq: 1,
			Entries: []spend.Entry{{Account: spender, Headroom: 1}}}},
		"Spend.Asks.Headroom": {Spend: &spend.Report{Seq: 1,
			Asks: []spend.Ask{{Account: spender, Hold: 1, Headroom: 1}}}},
		"Spend.Closing": {Spend: &spend.Report{Seq: 1, Closing: true}},

		"Shadow": {Shadow: &shadow.Report{Seq: 1}},
		"Spend":  {Spend: &spend.Report{Seq: 1}},
		"Decide": {Decide: &direct.Batch{Sessions: []direct.Session{{ID: 1, Revision: 1}}}},
	}
}

// gateTestState applies c at version v, and describes the state after it. Unless c is part of a
// restore, the state has a lease and, if the version allows, a reservation and parent session 3.
func gateTestState(v Version, field string, c Command) (Result, string) {
	s := newState(upgradeTo(v))
	s.bounds.sampled = 1
	switch {
	case strings.HasPrefix(field, "Load"):
		s.applyAt(0, gatedCommands()["TakeOver.Staged"])
	case field == "Calendar.Rewind":
		s.applyAt(0, calendarCommand(SetCalendar{Leap: time.Duration(usageStart.UnixNano())}))
	case strings.HasPrefix(field, "Resume"):
		s.applyAt(0, gatedCommands()["TakeOver.Staged"], put("b", hourly(10)), finishStaged)
	case !strings.HasPrefix(field, "TakeOver"):
		s.applyAt(0, put("b", hourly(10)), put("unused", hourly(10)), sessionOn("b", ""),
			ask(1, 1, 1, 5), reserveOf(1, "b", 1), keyed(put("keyed", hourly(10))), parentOn("keyed"))
	}
	res := s.applyAt(0, c)[0]
	return res, showState(s) + "clients " + strconv.Itoa(len(s.clients)+len(sampledAccounts(s)))
}

// TestGates checks each gate at each version. Below the gate's version, the field neither passes
// FSM.Gate nor has an effect in Apply. From that version on, it passes both.
func TestGates(t *testing.T) {
	for _, g := range gates {
		for v := version1; v <= LatestVersion; v++ {
			c, proposed := gatedCommands()[g.field], gatedCommands()[g.field]
			if !isSetAt(reflect.ValueOf(c), g.field) {
				t.Fatalf("%s: gatedCommands has no command that sets the field", g.field)
			}
			rejection, rejected := fsmOf(newState(upgradeTo(v))).Gate(proposed)
			logged := !rejected && isSetAt(reflect.ValueOf(proposed), g.field)
			if logged != v.has(g.feature) || rejected && rejection.Code != CodeVersion {
				t.Errorf("%s at version %d: reaches the log: %t, %s", g.field, v, logged, show(rejection))
			}
			res, got := gateTestState(v, g.field, c)
			if v.has(g.feature) {
				if res.Code != CodeDone {
					t.Errorf("%s at version %d: got %s, want done", g.field, v, show(res))
				}
				continue
			}
			if g.inHandler && res.Code == CodeInvalid { // as an older release rejects the value
				res = rejection
			}
			if res.Code == CodeVersion {
				proposed = Command{} // which is invalid and changes nothing
			}
			_, want := gateTestState(v, g.field, proposed)
			if got != want || rejected && !reflect.DeepEqual(res, rejection) {
				t.Errorf("%s at version %d: got %s and\n%s\nwant\n%s", g.field, v, show(res), got, want)
			}
		}
	}
}

// isSetAt reports whether a value has a non-zero field at a path, in the form of gate.field.
func isSetAt(v reflect.Value, field string) bool {
	switch {
	case field == "" || v.IsZero():
		return !v.IsZero()
	case v.Kind() == reflect.Slice:
		for i := range v.Len() {
			if isSetAt(v.Index(i), field) {
				return true
			}
		}
		return false
	}
	name, rest, _ := strings.Cut(field, ".")
	name, value, isEnum := strings.Cut(name, "=")
	v = reflect.Indirect(v).FieldByName(name)
	if isEnum {
		return fmt.Sprint(v) == value
	}
	return isSetAt(v, rest)
}

// TestCommandFieldsAreListed fails for a command, a field at any depth or a value of an enumeration
// that testdata/command_fields.list lacks, or lists with another version than gates gives it.
func TestCommandFieldsAreListed(t *testing.T) {
	data, err := os.ReadFile("testdata/command_fields.list")
	if err != nil {
		t.Fatal(err)
	}
	listed := map[string]Version{}
	for line := range strings.Lines(string(data)) {
		if words := strings.Fields(line); len(words) > 0 && words[0] != "#" {
			listed[words[1]] = Version(scan(t, words[0], strconv.Atoi))
		}
	}
	for _, field := range fieldsOf(reflect.TypeFor[Command](), "", newSources(t)) {
		version := version1
		for _, g := range gates {
			if isWithin(field, g.field) {
				version = max(version, Version(g.feature))
			}
		}
		for added := range version10Commands() {
			if isWithin(field, added) {
				version = version10
			}
		}
		if want, ok := listed[field]; !ok {
			t.Errorf("%s is new: handle it in adaptToVersion9, and list it with version 10", field)
		} else if version != want {
			t.Errorf("%s is of version %d, but passes the gates at version %d", field, want, version)
		}
		delete(listed, field)
	}
	if len(listed) > 0 {
		t.Errorf("old logs have fields that no longer exist: %q", slices.Sorted(maps.Keys(listed)))
	}
}

// isWithin reports whether a path, in the form of gate.field, is outer or lies below it.
func isWithin(path, outer string) bool {
	return strings.HasPrefix(strings.ReplaceAll(path, "=", ".")+".",
		strings.ReplaceAll(outer, "=", ".")+".")
}

// fieldsOf returns the paths of all encoded fields in a type, and of the values of enumerations:
// the exported constants of a string or byte type.
func fieldsOf(typ reflect.Type, at string, src *sources) (paths []string) {
	switch typ.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
		return fieldsOf(typ.Elem(), at, src)
	case reflect.Struct:
		for f := range typ.Fields() {
			name := strings.TrimPrefix(at+"."+f.Name, ".")
			if (f.IsExported() || f.Anonymous) && f.Tag.Get("cbor") != "-" {
				paths = append(append(paths, name), fieldsOf(f.Type, name, src)...)
			}
		}
	case reflect.String, reflect.Uint8:
		if typ.PkgPath() == "" {
			return nil
		}
		pkg, _ := src.Import(typ.PkgPath())
		for _, name := range pkg.Scope().Names() {
			c, ok := pkg.Scope().Lookup(name).(*types.Const)
			if ok && c.Exported() && c.Type() == pkg.Scope().Lookup(typ.Name()).Type() {
				paths = append(paths, at+"="+strings.Trim(c.Val().ExactString(), `"`))
			}
		}
	}
	return paths
}

// TestVersionsAreComparedInOnePlace fails for a comparison of a Version with a constant outside
// features.go and replay_v9.go, in the packages that propose or apply commands. It plants one to
// test itself.
func TestVersionsAreComparedInOnePlace(t *testing.T) {
	tier.Long(t)
	src := newSources(t)
	src.parse(module+"transport", "planted.go",
		"package transport; func planted(s *Server) bool { return int(s.cluster.Status().Rules) < 3 }")
	var found []string
	for _, dir := range []string{"fsm", "transport", "node"} {
		_, _ = src.Import(module + dir)
		for _, file := range src.files[module+dir] {
			ast.Inspect(file, func(n ast.Node) bool {
				if n != nil && src.comparesVersion(n) {
					found = append(found, src.set.Position(n.Pos()).String())
				}
				return true
			})
		}
	}
	if len(found) != 1 || !strings.HasPrefix(found[0], "planted.go") {
		t.Errorf("versions are compared at %q, want planted.go only: use Version.before10", found)
	}
}

// comparesVersion reports whether a node switches on a Version or compares it with a constant.
// Range checks are allowed: comparisons with 0, which means unset, and "> LatestVersion".
func (s *sources) comparesVersion(n ast.Node) bool {
	hasVersion := func(x ast.Expr) bool {
		for part := range ast.Preorder(x) {
			if e, ok := part.(ast.Expr); ok && s.info.Types[e].IsValue() &&
				s.info.Types[e].Type.String() == module+"fsm.Version" {
				return true
			}
		}
		return false
	}
	isBound := func(x ast.Expr) bool {
		value := s.info.Types[x].Value
		return value != nil && value.Kind() == constant.Int && constant.Sign(value) != 0
	}
	switch n := n.(type) {
	case *ast.SwitchStmt:
		return n.Tag != nil && hasVersion(n.Tag)
	case *ast.BinaryExpr:
		rangeCheck := n.Op == token.GTR && types.ExprString(n.Y) == "LatestVersion"
		return n.Op.Precedence() == token.EQL.Precedence() && !rangeCheck &&
			!slices.Contains([]string{"features.go", "replay_v9.go"},
				filepath.Base(s.set.Position(n.Pos()).Filename)) &&
			(isBound(n.X) || isBound(n.Y)) && hasVersion(n)
	}
	return false
}

const module = "github.com/leased-io/leased/"

// sources type-checks packages of this module without the go tool. It treats all other packages as
// missing and ignores the resulting errors, which leaves the module's own types intact.
type sources struct {
	t        *testing.T
	set      *token.FileSet
	info     types.Info
	files    map[string][]*ast.File
	packages map[string]*types.Package
}

func newSources(t *testing.T) *sources {
	return &sources{t, token.NewFileSet(), types.Info{Types: map[ast.Expr]types.TypeAndValue{}},
		map[string][]*ast.File{}, map[string]*types.Package{}}
}

// parse adds a file to a package. If text is nil, it reads the file.
func (s *sources) parse(pkg, name string, text any) {
	file, err := parser.ParseFile(s.set, name, text, parser.SkipObjectResolution)
	if err != nil {
		s.t.Fatal(err)
	}
	s.files[pkg] = append(s.files[pkg], file)
}

// Import implements types.Importer.
func (s *sources) Import(pkg string) (*types.Package, error) {
	dir, ours := strings.CutPrefix(pkg, module)
	if !ours {
		return nil, os.ErrNotExist
	}
	if s.packages[pkg] == nil {
		names, _ := filepath.Glob(filepath.Join("..", dir, "*.go")) // the pattern is valid
		for _, name := range names {
			if !strings.HasSuffix(name, "_test.go") {
				s.parse(pkg, name, nil)
			}
		}
		config := types.Config{Importer: s, Error: func(error) {}}
		s.packages[pkg], _ = config.Check(pkg, s.set, s.files[pkg], &s.info)
	}
	return s.packages[pkg], nil
}
