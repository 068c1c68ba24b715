package budget

// The retention of a budget that has no History. The days cover the current and the previous
// calendar month.
const (
	DefaultHistoryHours = 48
	DefaultHistoryDays  = 62
	DefaultHistoryKeys  = 100_000
)

// Retention returns the budget's History, or the default if it has none.
func (b Budget) Retention() History {
	if b.History == nil {
		return History{Hours: DefaultHistoryHours, Days: DefaultHistoryDays, Keys: DefaultHistoryKeys}
	}
	return *b.History
}
