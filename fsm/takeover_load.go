package fsm

import (
	"errors"
	"fmt"

	"github.com/leased-io/leased/core/backup"
	"github.com/leased-io/leased/core/budget"
)

// Load adds a backup's usage to the closed limits of a staged restore, or finishes that restore.
// The usage ages like any other, and matters only after a Resume. A Load can be repeated: it skips
// accounts that have usage, and changes nothing once the restore is finished.
type Load struct {
	Backup string `cbor:"1,keyasint"` // as in TakeOver
	Budget string `cbor:"2,keyasint,omitempty"`
	// Usage has at most MaxUsagePage accounts of the budget. Its durations count from now.
	Usage []budget.CarriedUsage `cbor:"3,keyasint,omitempty"`
	// Finish ends the restore. Budget and Usage must be empty then.
	Finish bool `cbor:"4,keyasint,omitempty"`
	// Batch has records of the backup's ledger, and is set alone: see takeover_import.go. Version 8
	// knows it.
	Batch *backup.Batch `cbor:"5,keyasint,omitempty"`
}

// MaxUsagePage bounds the accounts of a Load and of a page of BackupUsage, and so the time for
// which either holds up grants.
const MaxUsagePage = 2048

// Validate returns the first field that is out of its range.
func (c Load) Validate() error {
	switch {
	case !ValidBackupID(c.Backup):
		return fmt.Errorf("backup: is %.70q, must be %d hex digits", c.Backup, BackupIDLen)
	case c.Batch != nil && (c.Finish || c.Budget != "" || len(c.Usage) > 0):
		return errors.New("batch: is set with usage or finish, must be set alone")
	case c.Batch != nil:
		return validateBatch(c.Batch)
	case c.Finish && (c.Budget != "" || len(c.Usage) > 0):
		return fmt.Errorf("finish: is set with usage of budget %.40q, must be set alone", c.Budget)
	case len(c.Usage) > MaxUsagePage:
		return fmt.Errorf("usage: has %d accounts, at most %d", len(c.Usage), MaxUsagePage)
	}
	for i, u := range c.Usage {
		if err := u.Validate(); err != nil {
			return fmt.Errorf("usage[%d]: %w", i, err)
		}
	}
	return nil
}

// load decides a Load.
func (s *State) load(c *Load) Result {
	switch {
	case s.origin == nil || s.origin.Backup != c.Backup:
		return Result{Code: CodeInvalid, Detail: "backup: this cluster was not restored from it"}
	case !s.origin.Restoring:
		return Result{Code: CodeDone}
	case c.Batch != nil:
		return s.importLedger(c.Batch)
	case c.Finish:
		s.finishRestore()
		return Result{Code: CodeDone, Changed: true}
	}
	p := s.budgets[c.Budget]
	if p == nil {
		return Result{Code: CodeUnknownBudget}
	}
	fresh := 0
	for i, u := range c.Usage {
		if err := u.Fits(p.Budget); err != nil {
			return Result{Code: CodeInvalid, Detail: fmt.Sprintf("usage[%d]: %v", i, err)}
		}
		if a, _ := p.states[u.Limit].find(u.Key); a == nil || a.Used == 0 {
			fresh += len(u.Charges)
		}
	}
	if s.accounts+fresh > s.maxAccounts() {
		return full("accounts", s.maxAccounts())
	}
	for _, u := range c.Usage {
		switch l := p.states[u.Limit]; {
		case !l.Long() || l.Align != "" && l.window != u.Window:
		case l.Lasts():
			s.loadLasting(l, u.Key, u.Charges[0])
		default:
			s.loadWindows(l, u)
		}
	}
	return Result{Code: CodeDone}
}

// loadLasting restores the usage of a token bucket or a concurrency limit.
func (s *State) loadLasting(l *limit, key string, c budget.CarriedCharge) {
	if l.addsAccount(key) {
		s.accounts++
	}
	in, a := l.forKey(key), l.writable(key, s.t)
	in.Blocked = false
	if !l.Refills() {
		if n := min(c.N, a.Left(in, 0)); a.Used == 0 && a.Charge(in, 0, n) {
			l.tally.granted += n
		}
		return
	}
	// No more can be missing than the bucket refills until it is full.
	empty := budget.Account{}
	refill := in.Advance(empty, nil, 0, budget.Instant(c.For)).Tokens + 1
	if tokens := max(0, in.Burst-min(c.N, refill)); tokens < a.Tokens {
		a.Tokens, a.Parts = tokens, 0
	}
}

// loadWindows restores the usage of a fixed or sliding window. Each charge goes to the earliest
// window that counts for as long as the charge does, or else to the current one.
func (s *State) loadWindows(l *limit, u budget.CarriedUsage) {
	trailing := l.TrailingWindows()
	if l.accounts.get(u.Key).UsedIn(budget.Ticks-1) > 0 || l.trailing(u.Key, s.t) > 0 {
		return
	}
	var byWindow [budget.MaxCarried]budget.Credits
	total := budget.Credits(0)
	for _, c := range u.Charges {
		ago := 0
		if trailing > 0 {
			ago = max(0, trailing-int(l.WindowAt(s.t.Add(c.For)-1)-l.window))
		}
		n := min(c.N, budget.MaxAmount-total)
		byWindow[ago], total = byWindow[ago]+n, total+n
	}
	for ago, n := range byWindow[:trailing+1] {
		if n == 0 {
			continue
		}
		t := l.tableAgo(ago)
		a := t.writable(u.Key)
		if a == nil {
			a = t.put(u.Key, budget.Account{})
			s.accounts++
		}
		a.Used, a.Peak = a.Used+n, max(a.Peak, total)
		l.tally.granted += n
		if ago == 0 {
			l.writtenOff += n
		}
	}
}

// tableAgo returns the table of the window that lies so many before the current one, for writing.
func (l *limit) tableAgo(ago int) *table {
	if ago == 0 {
		return l.current()
	}
	for len(l.past) < ago {
		l.past = append(l.past, nil)
	}
	if l.past[ago-1] == nil {
		l.past[ago-1] = &table{}
	}
	return l.past[ago-1]
}
