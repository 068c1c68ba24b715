package dialect

// TierBatch is the service tier of the requests of a batch job.
const TierBatch = "batch"
