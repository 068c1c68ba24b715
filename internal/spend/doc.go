// Package spend defines the messages of the spend ledger, through which the metering engine
// reserves and records money. ADR 0045 explains the design.
//
// A process is a reporter. It sends numbered reports, one at a time, and repeats each until it is
// answered, so the cluster applies each once. A report asks for holds and settles them. A hold is
// money that is charged to an account's limits, like a lease, but stays refundable for as long as
// its requests run. Only settled costs reach the usage history.
//
// Package wallet is the client side, and fsm/spend.go the cluster's.
package spend
