package refine

import (
	"fmt"

	"github.com/leased-io/leased/spec/twin/internal/legacy"
)

// Action is the name of a step of the model.
//
// Deprecated: twin.Violation.Action is a string with the same values.
type Action string

// The actions of the first release.
//
// Deprecated: compare twin.Violation.Action with the strings.
const (
	Tick          Action = "Tick"
	Elect         Action = "Elect"
	Failover      Action = "Failover"
	Open          Action = "Open"
	Propose       Action = "Propose"
	Restore       Action = "Restore"
	Commit        Action = "Commit"
	Roll          Action = "Roll"
	PutLimit      Action = "PutLimit"
	PutBudget     Action = "PutBudget"
	ChangeLimit   Action = "ChangeLimit"
	ChangeKey     Action = "ChangeKey"
	RemoveLimit   Action = "RemoveLimit"
	OpenSession   Action = "OpenSession"
	EndSession    Action = "EndSession"
	TakeOver      Action = "TakeOver"
	Announce      Action = "Announce"
	Leap          Action = "Leap"
	Slow          Action = "Slow"
	TellZone      Action = "TellZone"
	Grant         Action = "Grant"
	Replay        Action = "Replay"
	Deny          Action = "Deny"
	Return        Action = "Return"
	ReturnRefused Action = "ReturnRefused"
	Send          Action = "Send"
	Accept        Action = "Accept"
	Drop          Action = "Drop"
	Admit         Action = "Admit"
	GiveUp        Action = "GiveUp"
	Release       Action = "Release"
	Expire        Action = "Expire"
	FailOpen      Action = "FailOpen"
	Crash         Action = "Crash"
)

// Refusal says why an event is not a step that the model allows.
//
// Deprecated: use twin.Violation.
type Refusal struct {
	Action Action // what the event claims to be
	Guard  string // the condition of that action that does not hold
	Text   string
}

// Error returns the action, the guard and what is wrong.
func (r *Refusal) Error() string { return string(r.Action) + "." + r.Guard + ": " + r.Text }

// Passes returns a refusal if a recorder's clock goes back between two readings, and else nil.
//
// Deprecated: use twin.Check, which verifies this for every file.
func Passes(recorder string, from, to int64) *Refusal {
	if to >= from {
		return nil
	}
	return &Refusal{Action: Tick, Guard: "Clock",
		Text: fmt.Sprintf("the clock of %s goes back from %d to %d", recorder, from, to)}
}

// Rule is an action with its guards.
//
// Deprecated: a twin.Violation names its action and its guard.
type Rule struct {
	Action Action
	Spec   string // the action's name in spec/tla; empty if no module has it
	Guards []string
}

// Rules returns all actions that twin.Check can refuse.
//
// Deprecated: a twin.Violation names its action and its guard.
func Rules() (all []Rule) {
	for _, r := range legacy.Checker.Rules() {
		all = append(all, Rule{Action(r.Action), r.Spec, r.Guards})
	}
	return all
}
