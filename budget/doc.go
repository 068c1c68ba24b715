// Package budget defines rate limit policies. A Budget is a named set of Limits, and a request must
// satisfy all of them:
//
//	budget.Budget{Name: "api", Keyed: true, Limits: []budget.Limit{
//		{Metric: "requests", Amount: 100, Per: time.Minute},
//		{Metric: "tokens", Amount: 1_000_000, Align: budget.AlignDay, Zone: "Europe/Berlin"},
//	}}
//
// Pass a Budget to admin.Client.PutBudget, or to clienttest.NewCoordinator in a test. Limit.Kind
// selects the algorithm, and the default is a fixed window. A keyed budget limits each key
// separately, and KeySettings give one key a Plan, its own amounts or a block. The fields are those
// of a budget file: see docs/reference/budget-file.md.
//
// The rest of the package is the arithmetic that nodes and limiters share. Programs do not need it,
// and names that the manual does not show may change in any release.
//
// # Accounts
//
// Each Limit has an Account per key: the credits that are charged to it now. The state machine of a
// cluster asks an Account what is Left, charges what it grants, and puts back what holders return.
//
// The package is pure: it has no clock, I/O, goroutine or floating-point number. Whatever depends
// on time takes the instant of cluster time as an argument, so that every replica computes the same
// bytes from the same log.
//
// # Kinds of limits
//
// A limit is of a Kind, which says what its amount bounds: the admissions of a window, of any
// interval, or what is in use at an instant. Other packages do not test the kind. They ask the
// limit, by methods such as Limit.Refills, Limit.Advance and Limit.ReadyAt, and so does the rest of
// this package. CONTRIBUTING.md lists the places that know kinds by name. To add one here,
//
//  1. name it in kind.go: beside KindWindow, in allowedKind and in Limit.row;
//  2. write a file like sliding.go, with a type that embeds windowKind and has the methods of
//     kindRules in which the new kind differs from a window, and add its cases to the functions
//     that follow kindRules;
//  3. give TestEveryKind a limit of the kind.
//
// # Where to begin
//
// Read budget.go and limit.go for the types, kind.go for the seam between kinds, and then the
// kinds: window.go, sliding.go, bucket.go, slots.go. The cluster's accounts are in the package
// fsm/internal/account; account.go has those of cluster versions up to 9. The other files are about
// one subject each: leases with their own expiry (timed.go), keys (labels.go, template.go), budgets
// above budgets (hierarchy.go, weights.go), tenants of a shared account (sharing.go, tenants.go,
// divide.go, holdback.go), calendar windows (calendar.go, zone.go), the names of limits
// (identity.go, selector.go), and what limiters do (rules.go).
package budget
