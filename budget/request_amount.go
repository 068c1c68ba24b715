package budget

// RequestAmountCeiling is the amount of a limit whose requests carry their own amounts. It leaves
// half of MaxAmount for resets and credits, which add to a limit's amount.
const RequestAmountCeiling = MaxAmount / 2

// RequestAmount returns what SetRequestAmount has recorded in the account of a window.
func (a *Account) RequestAmount() Credits { return Credits(a.Parts) }

// SetRequestAmount records a request's own amount in the account of a fixed or sliding window. It
// uses the field that only a token bucket needs otherwise, so that the account stays small.
func (a *Account) SetRequestAmount(amount Credits) { a.Parts = uint64(amount) }
