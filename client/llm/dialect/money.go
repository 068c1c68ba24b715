package dialect

// Microdollars is the metric for money, in millionths of a US dollar. Provider.Cost does not
// compute it, because it depends on a price list: see Prices in package llm.
const Microdollars = "microdollars"
