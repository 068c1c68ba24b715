package architecture

var checkerRows = []Row{
	{Package: "spec/twin",
		Purpose: "the trace checker; it shares no code with what it checks",
		Imports: "spec/twin/internal/spool trace"},
	{Package: "spec/twin/internal/spool",
		Purpose: "partitions the checker's records in a temporary file"},
	{Package: "spec/twin/timeline",
		Purpose: "renders a checked trace as an HTML page",
		Imports: "internal/base/look internal/base/timetext spec/twin trace"},
	{Package: "spec/twin/explore",
		Purpose: "the TLA+ models in Go, and a model checker"},
}
