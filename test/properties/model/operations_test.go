package model

import (
	"context"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
)

// parameters lists the values that scripts draw from. The first value is the default.
var parameters = map[string][]string{
	// Budgets. The parent of each, if it has one, is the next in the list. A 2 marks the
	// parameters of a second limit.
	"budget":   {"api", "team", "org"},
	"parent":   {"no", "yes"},
	"keys":     {"none", "plain", "renamed", "template"},
	"kind":     {"window", "sliding", "sliding", "bucket", "bucket", "slots", "aligned", "firsthit"},
	"amount":   {"5", "1", "3", "8", "20"},
	"per":      {"10s", "2s", "1m"},
	"burst":    {"none", "none", "2"},
	"kind2":    {"none", "none", "window", "window", "sliding", "bucket", "slots"},
	"metric2":  {"req", "req", "tok"},
	"amount2":  {"8", "5", "20"},
	"per2":     {"30s", "5s", "2m"},
	"mode":     {"leased", "leased", "strict", "strict", "shadow"},
	"degraded": {"closed", "open", "share"},
	"weight":   {"1", "1", "2"},
	"sharing":  {"none", "none", "client"},
	"plans":    {"none", "pro", "both", "both", "both"},
	"planned":  {"8", "2", "20"}, // the amount of the plan pro
	"survive":  {"none"},         // generateRegional chooses other values
	"percent":  {"50"},
	// Operator actions.
	"plan":   {"pro", "free", "none"},
	"gift":   {"2", "1", "30"},                  // the amount of a credit
	"limits": {"default", "waiting", "default"}, // after a restore
	"as":     {"operator"},
	"limit":  {"0", "1"}, // an index
	"scope":  {"key", "all"},
	"for":    {"0s", "3s", "1m"},
	"what":   {"token", "permission"},
	"stop":   {"crash", "graceful"},
	"time":   {"1s", "100ms", "3s", "11s", "31s", "61s"},
	"resync": {"yes", "no"},      // wait until clients have reconnected
	"then":   {"keep", "delete"}, // what becomes of a flooded budget
	// Client calls.
	"client":   {"1", "2", "3"},
	"key":      {"k1", "k2", "k3"},
	"via":      {"limiter", "keyed"},
	"policy":   {"closed", "open", "fallback"},
	"option":   {"none", "background", "expiring", "second", "priority"},
	"n":        {"1", "2", "2", "3", "3", "5"},
	"used":     {"0", "1", "4", "50"},
	"tok":      {"n", "n", "0"}, // the cost in the metric tok; generateBlocks adds "only"
	"want":     {"any"},         // a regression script may require "admitted"
	"deadline": {"2s", "250ms", "12s"},
	"async":    {"no", "yes"},
	"wait":     {"decision", "credits", "no"},
	"hold":     {"nothing", "nothing", "reservation", "slot"},
	"cost":     {"named", "number"},
	"repeat":   {"1", "3", "3", "8", "8"},
	"ref":      {"0", "1", "2"}, // a reservation or slot, counted from the latest
	// The second part of AdmitAll.
	"other-budget": {"api", "team", "org"},
	"other-key":    {"k1", "k2", "k3"},
}

// unusual lists further values. Any step may have one, but no script is made of them.
var unusual = map[string][]string{
	"amount": {"0", "0", "1000000000"}, "amount2": {"0"}, "n": {"8", "100", "0", "-1"},
	"as": {"developer"}, "planned": {"0"},
}

// Groups of parameters.
const (
	ofBudget = "budget parent keys kind amount per burst kind2 metric2 amount2 per2 mode degraded " +
		"weight sharing plans planned survive percent as"
	ofOverride = "budget limit scope key"
	ofLimiter  = "client budget key via policy option"
	ofCall     = ofLimiter + " n tok used want deadline async repeat"
	ofService  = "client budget key n deadline async repeat"
	ofInline   = "client kind amount per burst key n deadline async repeat"
)

// An operation is one kind of step.
type operation struct {
	name   string
	weight int // relative frequency
	params string
	run    func(*world, step)
	covers string // the public methods that it calls; see TestEveryMethodHasAnOperation
}

// rare is the weight of an operation that is too slow for more than one script in 200.
const rare = 0

var operations = []operation{
	call("Allow", "Limiter.Allow Key.Allow", single, func(r *request) error {
		return r.decided(r.limiter.Allow(), nil)
	}),
	call("AllowN", "Limiter.AllowN Key.AllowN", byNumber, func(r *request) error {
		return r.decided(r.limiter.AllowN(r.n), nil)
	}),
	call("AllowCost", "Limiter.AllowCost Key.AllowCost", 0, func(r *request) error {
		return r.decided(r.limiter.AllowCost(r.cost), nil)
	}),
	call("Decide", "Limiter.Decide Key.Decide", byNumber|decides, func(r *request) error {
		return r.decided(r.limiter.Decide(r.ctx, r.n))
	}),
	call("DecideCost", "Limiter.DecideCost Key.DecideCost", decides, func(r *request) error {
		return r.decided(r.limiter.DecideCost(r.ctx, r.cost))
	}),
	call("Wait", "Limiter.Wait Key.Wait", byNumber|waits, func(r *request) error {
		return r.limiter.Wait(r.ctx, r.n)
	}),
	call("WaitCost", "Limiter.WaitCost Key.WaitCost", waits, func(r *request) error {
		return r.limiter.WaitCost(r.ctx, r.cost)
	}),
	call("Reserve", "Limiter.Reserve Key.Reserve", reserves|waits, func(r *request) (err error) {
		r.reservation, err = r.limiter.Reserve(r.ctx, r.cost)
		return err
	}),
	call("TryReserve", "Limiter.TryReserve Key.TryReserve", reserves, func(r *request) (err error) {
		r.reservation, err = r.limiter.TryReserve(r.ctx, r.cost)
		return err
	}),
	call("Do", "Limiter.Do Key.Do", reserves|waits, func(r *request) error {
		return r.limiter.Do(r.ctx, r.cost, func(context.Context) (client.Cost, error) {
			return r.settle(r.step.number("used")), nil
		})
	}),
	call("Record", "Limiter.Record Key.Record", records, func(r *request) error {
		return r.limiter.Record(r.cost)
	}),
	call("Spend", "Limiter.Meter Key.Meter Meter.Spend Meter.Close", reserves|metered,
		func(r *request) error {
			meter := r.limiter.Meter("req", meterChunk)
			defer meter.Close()
			return meter.Spend(r.ctx, r.n)
		}),
	call("Debit", "Meter.Debit", records|metered, func(r *request) error {
		meter := r.limiter.Meter("req", meterChunk)
		defer meter.Close()
		return meter.Debit(r.ctx, r.n)
	}),
	call("DecideReserve", "Limiter.DecideReserve Key.DecideReserve", reserves|decides,
		func(r *request) error {
			reservation, decision, err := r.limiter.DecideReserve(r.ctx, r.cost)
			r.reservation = reservation
			return r.decided(decision, err)
		}),
	call("AcquireSlot", "Limiter.AcquireSlot Key.AcquireSlot", takesSlot|single|waits,
		func(r *request) (err error) {
			r.slot, err = r.limiter.AcquireSlot(r.ctx)
			return err
		}),
	call("AcquireSlotCost", "Limiter.AcquireSlotCost Key.AcquireSlotCost", takesSlot|waits,
		func(r *request) (err error) {
			r.slot, err = r.limiter.AcquireSlotCost(r.ctx, r.cost)
			return err
		}),
	call("TrySlot", "Limiter.TrySlot Key.TrySlot", takesSlot|single, func(r *request) error {
		slot, decision := r.limiter.TrySlot()
		return r.decidedSlot(slot, decision, nil)
	}),
	call("DecideSlot", "Limiter.DecideSlot Key.DecideSlot", takesSlot|single|decides,
		func(r *request) error { return r.decidedSlot(r.limiter.DecideSlot(r.ctx)) }),
	call("DecideSlotCost", "Limiter.DecideSlotCost Key.DecideSlotCost", takesSlot|decides,
		func(r *request) error { return r.decidedSlot(r.limiter.DecideSlotCost(r.ctx, r.cost)) }),
	{"Admit", 4, ofCall + " wait hold cost", (*world).callAdmit, "Limiter.Admit Key.Admit"},
	{"AdmitAll", 4, ofCall + " wait other-budget other-key", (*world).callAdmitAll, ""},
	{"WithAmount", 2, ofCall + " amount",
		call("", "", decides|lowers, (*request).decideWithAmount).run, "Key.WithAmount"},
	call("DurableReserve", "Client.Reservations Reservations.Reserve", durable|waits,
		func(r *request) error {
			return r.reservedDurably(
				r.client.Reservations().Reserve(r.ctx, r.id, r.budget, r.cost, r.account...))
		}),
	call("DurableTryReserve", "Reservations.TryReserve", durable, func(r *request) error {
		return r.reservedDurably(
			r.client.Reservations().TryReserve(r.ctx, r.id, r.budget, r.cost, r.account...))
	}),
	call("Replace", "Reservations.Replace", durable|replaces, func(r *request) error {
		return r.reservedDurably(
			r.client.Reservations().Replace(r.ctx, r.oldID, r.id, r.budget, r.cost, r.account...))
	}),
	serviceCall("ServiceCheck", ofService, 0, (*request).serviceCheck),
	serviceCall("ServiceReserve", ofService, durable, (*request).serviceReserve),
	inlineCall("ServiceInline"),
	{"traffic", rare, "client budget time want", (*world).traffic, ""},
	{"flood", rare, "client kind then", (*world).flood, ""},
	{"Pay", 3, ofLimiter + " used", (*world).pay, ""},
	{"Settle", 3, "ref used", (*world).settle, "Reservation.Settle Reservations.Settle Slot.Release"},
	{"Cancel", 2, "ref", (*world).cancel, "Reservation.Cancel Reservations.Cancel"},
	{"retry", 1, "ref", (*world).retry, "Reservations.Get"},
	{"Quota", 1, ofLimiter, (*world).quota, "Limiter.Quota Key.Quota Limiter.Quotas Key.Quotas"},
	{"Close", 1, ofLimiter, (*world).closeLimiter, "Limiter.Close KeyedLimiter.Close"},
	{"exit", 1, "client", (*world).exit, "Client.Close"},

	{"put", 3, ofBudget, (*world).put, "admin.PutBudget"},
	{"patch", 2, ofBudget, (*world).patch, "admin.PatchBudget"},
	{"delete", 1, "budget", (*world).deleteBudget, "admin.DeleteBudget admin.CheckChanges"},
	{"override", 4, ofOverride + " amount for", (*world).override, "admin.SetLimit"},
	{"block", 2, ofOverride + " for", (*world).block, ""},
	{"clear", 2, ofOverride, (*world).clearOverride, ""},
	{"import", rare, "budget", (*world).importOverrides, "admin.SetKeys"},
	keyOperation("assign", 4, "plan", budget.KeyPlan),
	keyOperation("block-key", 2, "for", budget.KeyBlock),
	keyOperation("unblock-key", 1, "", budget.KeyBlock),
	keyOperation("set-key", 2, "plan limit amount for", budget.KeyAll),
	keyOperation("clear-key", 1, "", budget.KeyAll),
	{"reset", 3, "budget key as", (*world).reset, "admin.ResetAccount admin.FindAccounts"},
	{"credit", 3, "budget key limit gift as", (*world).credit, "admin.CreditAccount"},
	{"accounts", 1, "budget", (*world).listAccounts, "admin.Accounts admin.GetKey admin.KeyCounts"},
	{"usage", 1, "", (*world).checkUsage, "admin.Usage"},
	{"lock-out", 1, "what", (*world).lockOut, "admin.CheckAccess"},
	{"revoke", 1, "client what", (*world).revoke, "admin.PutAccess"},
	{"create-virtual-key", 1, "key client for as", (*world).createVirtualKey,
		"admin.CreateVirtualKeys admin.VirtualKeys admin.SyncVirtualKeys"},
	{"revoke-virtual-key", 1, "key as", (*world).revokeVirtualKey,
		"admin.RevokeVirtualKeys admin.FindVirtualKeys"},
	{"backup", 1, "", (*world).backup, "admin.Backup admin.StartBackup"},
	{"restore", 1, "resync limits", (*world).restore, "admin.Restore admin.RestoreWith"},
	{"resume", 1, "", (*world).resume, "admin.Resume admin.Recovery"},
	{"restart", 1, "stop resync", (*world).restart, ""},
	{"outage", 1, "stop", (*world).outage, ""},
	{"partition", 1, "client", (*world).partition, ""},
	{"recover", 2, "resync", (*world).recoverAll, ""},
	{"expire-sessions", rare, "resync", (*world).expireSessions, ""},
	{"sleep", 8, "time", func(w *world, s step) { w.sleep(s.duration("time")) }, ""},
}

// withoutOperation lists the other public methods, by the reason why they need no operation.
var withoutOperation = map[string]string{
	"the test calls them around its operations": `Client.Limiter Client.Keyed Client.Admin
		KeyedLimiter.For KeyedLimiter.Status Limiter.Status Key.Status Slot.Err Reservation.Lost
		admin.Budgets admin.GetBudget admin.GetBudgetOf admin.GetAccess KeyedLimiter.ForLabels
		admin.Keys admin.DormantKeys admin.Audit`,
	"they return local state and decide nothing": `Client.Calls Meter.Total Slot.Lost
		Limiter.Reservations Key.Reservations Reservation.Cost Reservations.Closed
		HeldReservation.BeginWithin Reservation.Quota Slot.Quota admin.Exact
		admin.AnyAlternative admin.WaitingFor`,
	"test/jepsen-lite covers membership and node status": `admin.Members admin.RemoveMember
		admin.Status admin.Overview admin.Close`,
	"client/admission covers the tokens of callers": `admin.LookupTokens`,
	"gateway covers the object secret":              `admin.EnsureObjectSecret`,
	"gateway covers the index of object owners":     `admin.SetObjectOwners admin.FindObjectOwners`,
	"agent covers the claims of agents":             `admin.ReportClaims`,
	"package admin covers the reads of ancestors":   `admin.GetHierarchy admin.GetLevel`,
	"the tests of package client cover outages and known blocks": `Client.Assume Client.Outage
		Client.UntilOutage Client.HasCredentials Limiter.OutagePolicy Key.OutagePolicy
		Limiter.KeyBlocked Key.KeyBlocked`,
	"admin.Resume calls it, for all budgets":                        `admin.ResumeBudget`,
	"the operations of sources call them":                           `admin.Merge admin.Origins`,
	"the key commands and fsm cover the names of callers":           `admin.ResolveKey`,
	"the tests of package client cover the amounts of reservations": `Reservations.WithAmount`,
	"they are not public API": `Client.Internal Limiter.Internal
		Key.Internal Reservation.Internal`,
}
