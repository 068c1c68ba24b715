package architecture

var baseRows = []Row{
	{Package: "internal/base/money",
		Purpose: "formats microdollars as dollars"},
	{Package: "internal/base/quote",
		Purpose: "quotes text in the same way in every release of Go"},
	{Package: "internal/base/timetext",
		Purpose: "formats measured durations for people"},
	{Package: "internal/base/syncwriter",
		Purpose: "syncs a large file while it is written, so that it does not stall the disk"},
	{Package: "internal/base/browserguard",
		Purpose: "rejects the HTTP requests of web pages: cross-origin ones and DNS rebinding"},
	{Package: "internal/base/listenpolicy",
		Purpose: "which addresses are loopback, and the rule that other listeners need authentication"},
	{Package: "internal/base/filelock",
		Purpose: "advisory locks that mark files as being written"},
	{Package: "internal/base/hostclock",
		Purpose: "the host's monotonic clock, which is comparable between the processes of one boot"},
	{Package: "internal/base/look",
		Purpose: "the shared style of the HTML pages"},
	{Package: "internal/base/memnet",
		Purpose: "in-memory listeners and connections"},
}
