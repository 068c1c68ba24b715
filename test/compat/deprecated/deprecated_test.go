// Package deprecated tests the deprecated Go names, which nothing else in the repository calls.
// A test here is deleted together with the names that it calls.
package deprecated

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/cmd/leased/demo"
	"github.com/leased-io/leased/internal/testing/testcluster"
	"github.com/leased-io/leased/lease"
)

// leaseByOldNames has a holder request 100 credits of a limit, and accept them.
func leaseByOldNames(t *testing.T, now lease.Reading, limit budget.Limit) *lease.Holder {
	t.Helper()
	h := lease.NewHolder(lease.Config{Session: 1, Revision: 1, Limits: []budget.Limit{limit}})
	h.Offer(now, lease.Cost{5})
	if demand := h.Status(now).Limits[0].Demand; demand == 0 && limit.Kind != budget.KindSlots {
		t.Error("Offer has recorded no demand")
	}
	h.Admit(now, lease.Cost{100})
	request, due := h.Poll(now)
	if !due {
		t.Fatal("the holder requests nothing")
	}
	h.Take(now, h.Sent(now), lease.Answer{Outcome: lease.Granted, Grants: []lease.Grant{
		{Lease: 1, Window: 1, Amount: request.Asks[0].Need, TTL: time.Minute}}})
	if live := h.Status(now).Limits[0].Live; live != 100 {
		t.Fatalf("the holder has %d credits, want 100", live)
	}
	return h
}

func TestHolderByItsFirstNames(t *testing.T) {
	now := lease.Reading{Mono: 1e9, Wall: 1e9}
	limit := budget.Limit{Metric: "calls", Kind: budget.KindWindow, Amount: 1000, Per: time.Minute}
	h := leaseByOldNames(t, now, limit)
	purse := h.Lend(now, time.Second, lease.MaxStripes)
	if purse == nil || purse.Refuses() || !purse.Spend(now, 0, 99) || purse.Spend(now, 0, 2) {
		t.Fatalf("the purse %+v does not hold 100 credits", purse)
	}
	if lent := h.Recall(now); lent != (lease.Lent{Admitted: 1, Last: lent.Last}) {
		t.Errorf("recalled %+v, want one admission", lent)
	}
	if status := h.Status(now).Limits[0]; !h.RunsLow(now) || status.Low <= status.Live {
		t.Errorf("one credit is not low: %+v", status)
	}
	if h.Told(now, 1) || !h.Told(now, 2) {
		t.Error("only a later revision is news")
	}

	limit.Kind = budget.KindSlots
	h = leaseByOldNames(t, now, limit)
	h.Admit(now, lease.Cost{1})
	if in, used := h.LostIn(now); !used || in <= 0 || in > time.Minute {
		t.Errorf("the slot is lost in %s, used %t", in, used)
	}
}

func TestClientForwarders(t *testing.T) {
	ctx, c := t.Context(), testcluster.New(t, testcluster.Config{Mode: testcluster.Loopback}).Client()
	must := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	b := budget.Budget{Name: "api", Keyed: true,
		Limits: []budget.Limit{{Metric: "calls", Amount: 100, Per: time.Hour}}}
	must(c.PutBudget(ctx, b, client.IfAbsent()))
	must(c.PatchBudget(ctx, "api", func(b *budget.Budget) error {
		b.Limits[0].Amount = 200
		return nil
	}))
	must(c.SetLimit(ctx, "api", client.LimitSetting{Key: "k1", Metric: "calls", Amount: 4}))
	got, err := c.GetBudget(ctx, "api", "k1")
	if err != nil || got.Budget.Limits[0].Amount != 200 || len(got.Overrides) != 1 {
		t.Errorf("got %+v, %v, want the patched budget with one override", got, err)
	}
	if err := c.DeleteBudget(ctx, "api", client.IfRevision(99)); !errors.Is(err, client.ErrConflict) {
		t.Errorf("deleting another revision: got %v, want a conflict", err)
	}
	saved, err := c.Backup(ctx)
	must(saved, err)
	if read, err := client.ParseBackup(saved.Encode()); err != nil || read.ID() != saved.ID() {
		t.Errorf("the backup is read as %+v, %v", read, err)
	}

	users, err := c.Keyed(ctx, "api")
	must(users, err)
	must(nil, users.WaitKey(ctx, "k1", 1))
	must(nil, users.WaitCostKey(ctx, "k1", client.Cost{"calls": 3}))
	if d, err := users.DecideKey(ctx, "k1", 1); err != nil || d.Verdict != client.Denied {
		t.Errorf("the fifth of 4 credits: got %s, %v", d.Verdict, err)
	}
	one := client.Cost{"calls": 1}
	if users.AllowKey("k1", 1).Allowed() || users.AllowCostKey("k1", one).Allowed() {
		t.Error("a key without credits is allowed")
	}
}

func TestAccountByItsFirstNames(t *testing.T) {
	bucket := budget.Limit{
		Metric: "calls", Kind: budget.KindBucket, Amount: 10, Per: time.Second, Burst: 50,
	}.Adopt(budget.Limit{})
	now := budget.Instant(0).Add(1500 * time.Millisecond)
	var account budget.Account
	account.Fill(bucket.Burst, 0)
	account.Charge(bucket, 0, 50)
	account.Advance(bucket, nil, bucket.End(0), now)
	if ready := account.Has(bucket, 50); ready <= now {
		t.Errorf("a drained bucket is full again at %d", ready)
	}

	slots := budget.Limit{Metric: "workers", Kind: budget.KindSlots, Amount: 2, Per: time.Second}
	account = budget.Account{Out: []budget.Out{{Until: now, N: 2}}, Used: 2, Peak: 2}
	if free := account.FreeAt(slots, 1); free != now {
		t.Errorf("a slot is free at %d, want %d", free, now)
	}
	account.Lapse(now)
	if account.Used != 0 {
		t.Errorf("%d slots are left in use", account.Used)
	}
}

func TestReadCSV(t *testing.T) {
	const header = "TIMESTAMP,ContextTokens,GeneratedTokens\n"
	w, err := demo.ReadCSV(strings.NewReader(header +
		"2023-11-16 18:15:46.6805900,374,44\n2023-11-16 18:15:50.9951690,396,109\n"))
	if w == nil || err != nil {
		t.Errorf("got %v, %v", w, err)
	}
	if _, err := demo.ReadCSV(strings.NewReader(header)); err == nil {
		t.Error("a recording without requests is accepted")
	}
}
