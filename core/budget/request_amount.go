package budget

// RequestAmountCeiling is the amount of a limit whose requests carry their own amounts. It leaves
// half of MaxAmount for resets and credits, which add to a limit's amount.
const RequestAmountCeiling = MaxAmount / 2
