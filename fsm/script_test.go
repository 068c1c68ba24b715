package fsm

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"
	"github.com/fxamacker/cbor/v2"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/trace"
)

// TestScripts runs testdata/*.txt: the state machine's behaviour, to be read. Every entry goes
// through both replicas. Run with -rewrite after a change that is meant, and with -fsm.record to
// write the logs for TestOldLogsAreReplayed.
//
// Directives:
//
//	bounds sessions=N ...         shrinks tables
//	open [again]                  opens an epoch in a new term, or in the same
//	entry [at=1m] [epoch=N]       applies one command per line, at the last instant by default
//	events                        shows the events of the last entry
//	state                         shows the state
//	usage NAME at=1m              shows the limits of a budget at a time, and applies no entry
//	balances NAME at=1m           shows their balances likewise
//	snapshot                      shows the bytes of the state
//	encode [at=1m] [epoch=N]      shows the bytes of an entry, and does not apply it
//
// Commands:
//
//	put NAME [keyed | key=TEMPLATE] [parent=NAME] [weigh=METRIC:COST:TIMES] [expect=REVISION|absent]
//	    [regional=SURVIVE] [source=KIND:RECORD ...] METRIC=AMOUNT/PER[/KIND[:BURST]] ...
//	                              where the amount "blocked" blocks
//	record NAME [block] KEY=RECORD ...
//	                              sets the records of keys, and may block the keys too
//	delete NAME [expect=REVISION|absent]
//	set NAME METRIC[/PER][/KIND]=AMOUNT [burst=N] [key=KEY] [for=10m] [expect=REVISION]
//	block NAME METRIC[/PER][/KIND] [key=KEY] [for=10m] [expect=REVISION]
//	clear NAME METRIC[/PER][/KIND] [key=KEY] [expect=REVISION]
//	session NAME [KEY | LABEL=VALUE ...] [by=OWNER] [client=N] [amount=N]
//	parent NAME [by=OWNER] [client=N]
//	child pPARENT [nSERIAL] [floor=N] [key=KEY | label=NAME:VALUE ...] [close=SESSION ...] [waits]
//	    and the words of acquire  an opening request
//	reset NAME key=KEY            cancels the key's usage, once in a script
//	access REVISION [open] CLIENT[:operate | :lease=BUDGET ...] ...
//	                              replaces who may do what
//	acquire sN #SEQ rREVISION LIMIT:NEED..WANT [keep=LEASE:SLOTS] [ttl=1s] [due=N] [reserved=N] ...
//	    [below=N] [ended=SERIAL ...] [back LEASE@WINDOW:AMOUNT[+KEEP] ...]
//	    [spent LEASE@WINDOW/TICK:AMOUNT [early=1s] ...] [PARTS ...]
//	                              where PARTS is parts=SERIAL:KEEP/NEED..WANT[,STEP:COOLDOWN ...]
//	decide sNrREVISION ... [#SERIAL] [floor=N] [ttl=250ms] [unused=SERIAL.ITEM ...]
//	    [reserved=ITEM.LIMIT:N ...] [forbidden=ITEM ...] [PART[+PART...] ...]
//	                              where a part is [INDEX@][KEY | LABEL=VALUE,...]:COSTS[/AMOUNTS]
//	return sN LEASE@WINDOW:AMOUNT[+KEEP] ... [close] [PARTS ...] [spent ...]
//	takeover DIGIT last=SESSION,LEASE,LIMIT,REVISION [cluster=DIGIT] [operator=CLIENT]
//	                              of the backup whose name is all DIGIT
//	reserve ID NAME[/KEY | /LABEL=VALUE,...] COST=N ... [for=10m] [seq=N] [instead=ID] [ttl=1s]
//	    [amount=N]
//	settle ID [COST=N ... | cancel]
//	upgrade VERSION DIGIT         which the id of the cluster is made of
//	nothing | both                malformed: no field is set, or two
func TestScripts(t *testing.T) {
	var logs bytes.Buffer
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		if !strings.HasSuffix(path, ".txt") {
			return
		}
		r := newReplicas()
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			return r.run(t, d)
		})
		if r.a.bounds == New(nil).bounds {
			fmt.Fprintf(&logs, "log %s\n%s", path, r.log.String())
		}
	})
	if *record {
		writeLogs(t, logs.Bytes())
	}
}

func (r *replicas) run(t *testing.T, d *datadriven.TestData) string {
	switch d.Cmd {
	case "bounds":
		d.MaybeScanArgs(t, "budgets", &r.a.bounds.budgets)
		d.MaybeScanArgs(t, "sessions", &r.a.bounds.sessions)
		d.MaybeScanArgs(t, "accounts", &r.a.bounds.accounts)
		d.MaybeScanArgs(t, "graves", &r.a.bounds.tombstones)
		d.MaybeScanArgs(t, "batches", &r.a.bounds.batches.SessionBatches)
		return ""
	case "open":
		if d.HasArg("again") {
			r.apply(t, Entry{Open: true})
		} else {
			r.open(t)
		}
		return fmt.Sprintf("epoch %d at %s\n", r.a.Epoch(), clock(r.a.T()))
	case "entry":
		var out strings.Builder
		for _, res := range r.apply(t, r.scanEntry(t, d)) {
			fmt.Fprintln(&out, show(res))
		}
		return out.String()
	case "encode":
		return showItems(t, encoded(t, r.scanEntry(t, d)))
	case "snapshot":
		return showItems(t, snapshotOf(t, r.a)) + "hash " + r.a.Hash() + "\n"
	case "events":
		var out strings.Builder
		for _, e := range r.events {
			fmt.Fprintln(&out, showEvent(e))
		}
		return out.String()
	case "state":
		return showState(r.a)
	case "usage":
		at := budget.Instant(scan(t, d.CmdArgs[1].Vals[0], budget.ParsePer))
		st, _ := r.a.BudgetAt(d.CmdArgs[0].Key, "", at)
		var out strings.Builder
		for _, l := range st.Limits {
			fmt.Fprintf(&out, "used %d left %d opens %s\n", l.Used, l.Left, clock(l.Opens))
		}
		return out.String()
	case "balances":
		at := budget.Instant(scan(t, d.CmdArgs[1].Vals[0], budget.ParsePer))
		var out strings.Builder
		of := &scope{hierarchy: r.a.budgets[d.CmdArgs[0].Key].hierarchy}
		for _, b := range of.balancesAt(at) {
			fmt.Fprintf(&out, "left %d reset in %s holders %d\n", b.Left, b.Reset, b.Holders)
		}
		return out.String()
	}
	t.Fatalf("unknown directive %q", d.Cmd)
	return ""
}

func (r *replicas) scanEntry(t *testing.T, d *datadriven.TestData) Entry {
	t.Helper()
	e := Entry{Epoch: r.a.Epoch(), Stamp: r.a.T()}
	for _, arg := range d.CmdArgs {
		switch arg.Key {
		case "at":
			e.Stamp = budget.Instant(scan(t, arg.Vals[0], budget.ParsePer))
		case "epoch":
			e.Epoch = uint64(scan(t, arg.Vals[0], strconv.Atoi))
		default:
			t.Fatalf("unknown argument %s", arg)
		}
	}
	for line := range strings.Lines(d.Input) {
		e.Commands = append(e.Commands, scanCommand(t, strings.Fields(line)))
	}
	return e
}

// showItems shows each item of CBOR in diagnostic notation and in hex.
func showItems(t *testing.T, data []byte) string {
	t.Helper()
	var out strings.Builder
	for len(data) > 0 {
		text, rest, err := cbor.DiagnoseFirst(data)
		if err != nil {
			t.Fatal(err)
		}
		fmt.Fprintf(&out, "%s\n  %x\n", text, data[:len(data)-len(rest)])
		data = rest
	}
	return out.String()
}

func scan[T any](t *testing.T, s string, parse func(string) (T, error)) T {
	t.Helper()
	v, err := parse(s)
	if err != nil {
		t.Fatalf("%q: %v", s, err)
	}
	return v
}

func scanf(t *testing.T, s, format string, to ...any) {
	t.Helper()
	if n, err := fmt.Sscanf(s, format, to...); n != len(to) || err != nil {
		t.Fatalf("%q is not of the form %q: %v", s, format, err)
	}
}

func scanCommand(t *testing.T, words []string) Command {
	t.Helper()
	switch words[0] {
	case "nothing":
		return Command{}
	case "both":
		return Command{Return: &Return{Session: 1}, DeleteBudget: &DeleteBudget{}}
	case "put":
		c := PutBudget{Budget: budget.Budget{Name: words[1]}}
		for _, w := range words[2:] {
			switch is, of, _ := strings.Cut(w, "="); is {
			case "expect":
				c.Expect = scanExpect(t, of)
			case "keyed":
				c.Budget.Keyed = true
			case "key":
				c.Budget.Template = of
			case "parent":
				c.Budget.Parent = of
			case "regional":
				c.Budget.Regional.Survive = scan(t, of, budget.ParsePer)
			case "default":
				c.Budget.DefaultMetric = of
			case "source":
				kind, record, _ := strings.Cut(of, ":")
				c.Budget.Sources = append(c.Budget.Sources, budget.Source{Kind: kind, Record: record})
			case "weigh":
				parts := strings.Split(of, ":")
				c.Budget.Weights = append(c.Budget.Weights, budget.Weight{Metric: parts[0],
					Cost: parts[1], Times: int64(scan(t, parts[2], strconv.Atoi))})
			default:
				c.Budget.Limits = append(c.Budget.Limits, scanLimit(t, w))
			}
		}
		return Command{PutBudget: &c}
	case "record":
		return scanRecords(words)
	case "set", "clear", "block":
		return scanSetLimit(t, words)
	case "takeover":
		c := TakeOver{Backup: backupID(words[1][0])}
		scanf(t, words[2], "last=%d,%d,%d,%d",
			&c.Last.Session, &c.Last.Lease, &c.Last.Limit, &c.Last.Revision)
		for _, w := range words[3:] {
			if by, is := strings.CutPrefix(w, "operator="); is {
				c.Access = []access.Client{{Name: by, Operate: true}}
				continue
			}
			c.Cluster = strings.Repeat(strings.TrimPrefix(w, "cluster="), ClusterIDLen)
		}
		return Command{TakeOver: &c}
	case "access":
		return scanAccess(t, words)
	case "reserve", "settle":
		return scanReserve(t, words)
	case "upgrade":
		return Command{Upgrade: &Upgrade{Version: Version(scan(t, words[1], strconv.Atoi)),
			Cluster: strings.Repeat(words[2], ClusterIDLen)}}
	case "delete":
		c := DeleteBudget{Name: words[1]}
		for _, w := range words[2:] {
			c.Expect = scanExpect(t, strings.TrimPrefix(w, "expect="))
		}
		return Command{DeleteBudget: &c}
	case "session":
		c := OpenSession{Budget: words[1]}
		for _, w := range words[2:] {
			if name, value, is := strings.Cut(w, "="); is && name == "by" {
				c.Owner = value
			} else if is && name == "client" {
				c.Client = uint64(scan(t, value, strconv.Atoi))
			} else if is && name == "amount" {
				c.Amount = budget.Credits(scan(t, value, strconv.Atoi))
			} else if is {
				c.Labels = append(c.Labels, budget.Label{Name: name, Value: value})
			} else {
				c.Key = w
			}
		}
		return Command{OpenSession: &c}
	case "parent", "child":
		return scanChild(t, words)
	case "reset":
		return Command{Credit: &Credit{ID: "reset", Budget: words[1], Reset: true,
			Key: strings.TrimPrefix(words[2], "key=")}}
	case "decide":
		return scanDecide(t, words)
	case "acquire":
		return scanAcquire(t, words)
	case "return":
		return scanReturnCommand(t, words)
	}
	t.Fatalf("unknown command %q", words)
	return Command{}
}

func scanReturnCommand(t *testing.T, words []string) Command {
	t.Helper()
	c := Return{}
	scanf(t, words[1], "s%d", &c.Session)
	if i := slices.Index(words, "spent"); i >= 0 {
		c.Spent, words = scanAcquire(t, words[i-1:]).Acquire.Spent, words[:i]
	}
	for _, w := range words[2:] {
		switch {
		case w == "close":
			c.Close = true
		case strings.HasPrefix(w, "parts="):
			c.Parts = append(c.Parts, scanPartsAsk(t, w))
		default:
			c.Returns = append(c.Returns, scanReturn(t, w))
		}
	}
	return Command{Return: &c}
}

func scanPartsAsk(t *testing.T, s string) (a lease.PartsAsk) {
	t.Helper()
	fields := strings.Split(s, ",")
	scanf(t, fields[0], "parts=%d:%d/%d..%d", &a.Limit, &a.Keep, &a.Need, &a.Want)
	for _, f := range fields[1:] {
		step, n := 0, budget.Credits(0)
		scanf(t, f, "%d:%d", &step, &n)
		a.Cooldown[step] = n
	}
	return a
}

func scanAccess(t *testing.T, words []string) Command {
	t.Helper()
	c := PutAccess{Expect: uint64(scan(t, words[1], strconv.Atoi))}
	for _, w := range words[2:] {
		if w == "open" {
			c.Open = true
			continue
		}
		name, right, _ := strings.Cut(w, ":")
		one := access.Client{Name: name, Operate: right == "operate"}
		if of, is := strings.CutPrefix(right, "lease="); is {
			one.Lease = []access.Scope{{Budget: of}}
		}
		c.Clients = append(c.Clients, one)
	}
	return Command{PutAccess: &c}
}

func scanExpect(t *testing.T, s string) uint64 {
	t.Helper()
	if s == "absent" {
		return ExpectAbsent
	}
	return uint64(scan(t, s, strconv.Atoi))
}

// scanSetLimit reads a set or a clear command.
func scanSetLimit(t *testing.T, words []string) Command {
	t.Helper()
	c := SetLimit{Budget: words[1], Clear: words[0] == "clear",
		Block: words[0] == "block"}
	name, amount, _ := strings.Cut(words[2], "=")
	for i, part := range strings.Split(name, "/") {
		if i == 0 {
			c.Metric = part
		} else if per, err := budget.ParsePer(part); err == nil {
			c.Per = per
		} else {
			c.Kind = budget.Kind(part)
		}
	}
	if amount != "" {
		c.Amount = budget.Credits(scan(t, amount, strconv.Atoi))
	}
	for _, w := range words[3:] {
		switch what, value, _ := strings.Cut(w, "="); what {
		case "burst":
			c.Burst = budget.Credits(scan(t, value, strconv.Atoi))
		case "key":
			c.Key = value
		case "for":
			c.For = scan(t, value, budget.ParsePer)
		case "expect":
			c.Expect = scanExpect(t, value)
		default:
			t.Fatalf("unknown argument %q", w)
		}
	}
	return Command{SetLimit: &c}
}

func scanAcquire(t *testing.T, words []string) Command {
	t.Helper()
	r := lease.Request{}
	back, spent := false, false
	for _, w := range words[1:] {
		switch {
		case strings.HasPrefix(w, "keep="):
			a := &r.Asks[len(r.Asks)-1]
			scanf(t, w, "keep=%d:%d", &a.Lease, &a.Keep)
		case strings.HasPrefix(w, "ttl="):
			r.Asks[len(r.Asks)-1].TTL = scan(t, w[len("ttl="):], budget.ParsePer)
		case strings.HasPrefix(w, "due="):
			scanf(t, w, "due=%d", &r.Asks[len(r.Asks)-1].Due)
		case strings.HasPrefix(w, "reserved="):
			scanf(t, w, "reserved=%d", &r.Asks[len(r.Asks)-1].Reserved)
		case strings.HasPrefix(w, "below="):
			scanf(t, w, "below=%d", &r.Asks[len(r.Asks)-1].HeldBelow)
		case strings.HasPrefix(w, "early="):
			r.Spent[len(r.Spent)-1].Early = scan(t, w[len("early="):], budget.ParsePer)
		case strings.HasPrefix(w, "ended="):
			r.Ended = append(r.Ended, uint64(scan(t, w[len("ended="):], strconv.Atoi)))
		case strings.HasPrefix(w, "parts="):
			r.Parts = append(r.Parts, scanPartsAsk(t, w))
		case w == "back":
			back = true
		case w == "spent":
			back, spent = false, true
		case spent:
			s := lease.Spent{}
			scanf(t, w, "%d@%d/%d:%d", &s.Lease, &s.Window, &s.Tick, &s.Amount)
			r.Spent = append(r.Spent, s)
		case back:
			r.Returns = append(r.Returns, scanReturn(t, w))
		case w[0] == 's':
			scanf(t, w, "s%d", &r.Session)
		case w[0] == '#':
			scanf(t, w, "#%d", &r.Seq)
		case w[0] == 'r':
			scanf(t, w, "r%d", &r.Revision)
		default:
			a := lease.Ask{}
			scanf(t, w, "%d:%d..%d", &a.Limit, &a.Need, &a.Want)
			r.Asks = append(r.Asks, a)
		}
	}
	return Command{Acquire: &r}
}

func scanLimit(t *testing.T, s string) budget.Limit {
	t.Helper()
	metric, rest, _ := strings.Cut(s, "=")
	amount, per, _ := strings.Cut(rest, "/")
	per, kind, _ := strings.Cut(per, "/")
	kind, burst, _ := strings.Cut(kind, ":")
	l := budget.Limit{
		Metric: metric,
		Kind:   budget.Kind(kind),
		Per:    scan(t, per, budget.ParsePer),
	}
	if l.Blocked = amount == "blocked"; !l.Blocked {
		l.Amount = budget.Credits(scan(t, amount, strconv.Atoi))
	}
	if burst != "" {
		l.Burst = budget.Credits(scan(t, burst, strconv.Atoi))
	}
	return l
}

func scanReturn(t *testing.T, s string) lease.Return {
	t.Helper()
	r := lease.Return{}
	s, keep, _ := strings.Cut(s, "+")
	scanf(t, s+" "+cmp.Or(keep, "0"), "%d@%d:%d %d", &r.Lease, &r.Window, &r.Amount, &r.Keep)
	return r
}

func clock(t budget.Instant) string { return budget.FormatPer(time.Duration(t)) }

func showLimits(limits []budget.Limit) string {
	parts := make([]string, len(limits))
	for i, l := range limits {
		parts[i] = fmt.Sprintf("%s=%d/%s", l.Metric, l.Amount, budget.FormatPer(l.Per))
		if l.Blocked {
			parts[i] += " blocked"
		}
	}
	return strings.Join(parts, " ")
}

// show shows a result in one line: its code, and then all fields that are set.
func show(r Result) string {
	out := []string{r.Code.String()}
	add := func(format string, args ...any) { out = append(out, fmt.Sprintf(format, args...)) }
	if r.Session != 0 {
		add("s%d", r.Session)
	}
	if r.Revision != 0 {
		add("r%d", r.Revision)
	}
	if len(r.Limits) > 0 {
		add("limits [%s]", showLimits(r.Limits))
	}
	for _, l := range r.Levels {
		add("%d of %s", l.Limits, l.Budget)
		for _, w := range l.Weights {
			add("%s=%d*%s", w.Metric, w.Times, w.Cost)
		}
	}
	for _, g := range r.Grants {
		add("lease %d@%d:%d of limit %d for %s", g.Lease, g.Window, g.Amount, g.Limit,
			budget.FormatPer(g.TTL))
		if g.Timed {
			add("timed")
		}
	}
	for _, g := range r.Parts {
		add("%d parts of limit %d for %s", g.Size, g.Limit, budget.FormatPer(g.TTL))
	}
	if d := r.Denial; d != nil && r.Code == CodeDone {
		add("nothing of limit %d for %s", d.Limit, budget.FormatPer(d.RetryAfter))
	} else if d != nil {
		add("by limit %d, left %d, retry after %s", d.Limit, d.Left, budget.FormatPer(d.RetryAfter))
		if d.RetryAfter == budget.MaxWait {
			add("or when it is cleared")
		}
	}
	if r.Code == CodeTooLarge {
		add("for limit %d", r.Limit)
	} else if r.Limit != 0 {
		add("at index %d", r.Limit)
	}
	if r.Need != 0 {
		add("of which it needs %d", r.Need)
	}
	if len(r.Taken) > 0 {
		add("taken %d", r.Taken)
	}
	if r.Reservation != nil {
		add("%s", showReservation(*r.Reservation))
	}
	if r.Created {
		add("created")
	}
	if r.Changed {
		add("changed")
	}
	if r.Complies != 0 {
		add("complies in %s", budget.FormatPer(r.Complies))
	}
	if r.Detail != "" {
		add("(%s)", r.Detail)
	}
	if r.Decided != nil {
		out[len(out)-1] += showDecided(r.Decided)
	}
	return strings.Join(out, " ")
}

func showEvent(e trace.Event) string {
	out := []string{string(e.Kind)}
	add := func(name string, v any, set bool) {
		if set {
			out = append(out, fmt.Sprintf("%s=%v", name, v))
		}
	}
	add("version", e.Version, e.Version != 0)
	add("index", e.Index, e.Index != 0)
	add("term", e.Term, e.Term != 0)
	add("epoch", e.Epoch, e.Epoch != 0)
	add("stamp", clock(budget.Instant(e.Stamp)), e.Stamp != 0)
	add("t", clock(budget.Instant(e.T)), e.T != 0)
	add("hash", len(e.Hash), e.Hash != "")
	add("session", e.Session, e.Session != 0)
	add("serial", e.Serial, e.Serial != 0)
	add("floor", e.Floor, e.Floor != 0)
	add("item", e.Item, e.Item != 0)
	add("part", e.Part, e.Part != 0)
	add("elapsed", time.Duration(e.Elapsed), e.Elapsed != 0)
	add("own", e.Own, e.Own != 0)
	add("n", e.N, e.Kind == trace.KindReject || e.Kind == trace.KindOverrun)
	add("seq", e.Seq, e.Seq != 0)
	add("lease", e.Lease, e.Lease != 0)
	add("budget", e.Budget, e.Budget != "")
	add("metric", e.Metric, e.Metric != "")
	add("per", budget.FormatPer(time.Duration(e.Per)), e.Per != 0)
	add("template", e.Template, e.Template != "")
	add("weights", e.Weights, e.Weights != "")
	add("parent", e.Parent, e.Parent != "")
	add("limit", e.Limit, e.Limit != 0)
	add("key", e.Key, e.Key != "")
	add("window", e.Window, e.Window != 0)
	add("tick", e.Tick, e.Tick != 0)
	add("amount", e.Amount, e.Amount != 0)
	add("from", e.From, e.Kept != 0)
	add("kept", e.Kept, e.Kept != 0)
	add("blocked", e.Blocked, e.Blocked)
	add("ttl", budget.FormatPer(time.Duration(e.TTL)), e.TTL != 0)
	add("until", clock(budget.Instant(e.Until)), e.Until != 0)
	add("early", budget.FormatPer(time.Duration(e.Early)), e.Early != 0)
	add("timed", e.Timed, e.Timed)
	add("lapse", clock(budget.Instant(e.Lapse)), e.Lapse != 0)
	add("cap", e.Cap, e.Cap != 0)
	add("rate", e.Rate, e.Rate != 0)
	add("gift", e.Gift, e.Gift != 0)
	add("used", e.Used, e.Used != 0)
	add("ok", e.OK, e.OK)
	return strings.Join(out, " ")
}

func showState(s *State) string {
	var out strings.Builder
	fmt.Fprintf(&out, "T %s epoch %d index %d\n", clock(s.t), s.epoch, s.index)
	if s.version > version1 {
		fmt.Fprintf(&out, "version %d cluster %.4s...\n", s.version, s.cluster)
	}
	if o := s.origin; o != nil {
		fmt.Fprintf(&out, "took over %.4s... at %s, numbers from session %d lease %d limit %d r%d\n",
			o.Backup, clock(o.At), o.Floor.Session, o.Floor.Lease, o.Floor.Limit, o.Floor.Revision)
		if o.Cluster != "" {
			fmt.Fprintf(&out, "before it was cluster %.4s...\n", o.Cluster)
		}
	}
	if clients, revision := s.Access(); revision > 0 {
		fmt.Fprintf(&out, "access r%d of %d clients, in force %t\n", revision, len(clients),
			s.Rights() != nil)
	}
	for _, st := range s.Budgets(s.T()) {
		p := s.budgets[st.Budget.Name]
		fmt.Fprintf(&out, "budget %s r%d [%s]", p.Name, p.revision, showLimits(p.Limits))
		if p.Parent != "" {
			fmt.Fprintf(&out, " below %s", p.Parent)
		}
		fmt.Fprintln(&out, showRecords(s, p))
		for _, l := range p.states {
			_, end := l.WindowBounds()
			item, accounts := itemOf(l), tablesOf(l)[0].accounts
			fmt.Fprintf(&out, "  limit %d %s window %d ends %s",
				l.Serial(), l.Spec().Metric, l.Window(), clock(end))
			if l.Closed() {
				fmt.Fprintf(&out, " empty until %s opens %s", clock(item.ClosedUntil),
					clock(l.Status("", s.t).Opens))
			}
			for _, o := range item.Debts {
				fmt.Fprintf(&out, " key %q owes %d", o.Key, o.Debt.N)
			}
			if item.WrittenOff > 0 {
				fmt.Fprintf(&out, " written off %d", item.WrittenOff)
			}
			fmt.Fprintln(&out)
			for _, o := range overrideItems(s, l) {
				fmt.Fprintf(&out, "    key %q is overridden by %d", o.Key, o.Amount)
				if o.Until != 0 {
					fmt.Fprintf(&out, " until %s", clock(o.Until))
				}
				fmt.Fprintln(&out)
			}
			for _, key := range slices.Sorted(maps.Keys(accounts)) {
				a := accounts[key]
				fmt.Fprintf(&out, "    key %q used %d of peak %d askers %d before %d\n",
					key, a.Used, a.Peak, a.Askers, a.PrevAskers)
			}
		}
	}
	for _, g := range tombstonesOf(s) {
		fmt.Fprintf(&out, "tombstone %s %s until %s\n", g.Budget, g.Metric, clock(g.Until))
	}
	for ss := s.lru.oldest; ss != nil; ss = ss.newer {
		fmt.Fprintf(&out, "session %d on %s key %q seq %d touched %s", ss.ID, ss.Budget, ss.Key,
			ss.Seq, clock(ss.Touched))
		for _, l := range ss.Labels {
			fmt.Fprintf(&out, " %s=%s", l.Name, l.Value)
		}
		if ss.Owner != "" {
			fmt.Fprintf(&out, " of %s", ss.Owner)
		}
		for _, h := range ss.Leases {
			fmt.Fprintf(&out, " lease %d@%d:%d", h.ID, h.Window, h.Amount)
		}
		fmt.Fprintln(&out)
	}
	for _, r := range slices.SortedFunc(maps.Values(s.reservations.byID), func(q, r *reservation) int {
		return cmp.Compare(q.Session, r.Session)
	}) {
		fmt.Fprintf(&out, "reservation %d: %s\n", r.Session, showReservation(*r.status(s.t)))
	}
	return out.String()
}
