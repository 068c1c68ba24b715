package accounts

import "github.com/leased-io/leased/budget"

// These estimates of memory, in bytes, decide whether a budget is full. So they depend only on an
// account's values, and not on the platform or on whether a replica has packed the account.
const (
	// rowBytes covers the packed account, the position of its key and its index slots.
	rowBytes = 52
	// fullBytes is an account that is not packed, without the lists that it points to.
	fullBytes   = 168
	chargeBytes = 24 // an element of a list, with the list's spare capacity
	tenantBytes = 96
	// packedCharges is how many timed charges usually fit into a packed account.
	packedCharges = 4
)

// NewAccountBytes returns the estimated memory of a key's account after its first charge.
func NewAccountBytes(key string) int64 { return rowBytes + int64(len(key)) }

// extraBytes returns the estimated memory of an account beyond NewAccountBytes.
func extraBytes(a *budget.Account) int64 {
	if len(a.Timed.List) <= packedCharges && len(a.Out) <= 1 && a.Tenants == nil &&
		a.Ticked == nil && a.Size == nil && a.Timed.Packed == "" {
		return 0
	}
	return fullAccountBytes(a)
}

// fullAccountBytes is apart from extraBytes, so that the common case is inlined.
func fullAccountBytes(a *budget.Account) int64 {
	n := fullBytes + chargeBytes*(len(a.Timed.List)+len(a.Out)) + len(a.Timed.Packed)
	if a.Tenants != nil {
		n += tenantBytes * (1 + len(a.Tenants.Rows))
	}
	if a.Ticked != nil {
		n += 8 * budget.Ticks
	}
	return int64(n)
}

// Bytes returns the estimated memory of the accounts and their keys. It takes constant time.
func (t *Table) Bytes() int64 { return t.bytes + extraBytes(&t.open) }

// RowBytes returns the part of Bytes that a row accounts for.
func (t *Table) RowBytes(row int32) int64 {
	return NewAccountBytes(t.Key(row)) + extraBytes(t.Read(row, new(budget.Account)))
}
