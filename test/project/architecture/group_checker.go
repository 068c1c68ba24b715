package architecture

var checkerRows = []Row{
	{Package: "spec/twin",
		Purpose: "the trace checker; it shares no code with what it checks",
		Imports: "spec/twin/internal/spool trace"},
	{Package: "spec/twin/internal/spool",
		Purpose: "partitions the checker's records in a temporary file"},
	{Package: "spec/twin/explore",
		Purpose: "the TLA+ models in Go, and a model checker"},
}
