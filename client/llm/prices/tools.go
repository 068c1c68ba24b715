package prices

import (
	"strings"

	"github.com/leased-io/leased/client/llm/dialect"
)

// The tools whose calls responses report.
const (
	webSearch       = "web_search"
	fileSearch      = "file_search"
	codeExecution   = "code_execution"
	imageGeneration = "image_generation"
)

// eachTool calls visit for the tools that a usage has calls of.
func eachTool(u *dialect.Usage, visit func(tool string, calls int64)) {
	names := [...]string{webSearch, fileSearch, codeExecution, imageGeneration}
	for i, calls := range [...]int64{u.WebSearches, u.FileSearches, u.CodeSessions, u.ImageCalls} {
		if calls > 0 {
			visit(names[i], calls)
		}
	}
	if u.OtherTools != "" {
		for tool := range strings.SplitSeq(u.OtherTools, ",") {
			visit(tool, max(u.OtherCalls, 1))
		}
	}
}

// toolPrice returns the microdollars per call of a model's tool, and whether the file states them.
func (t *Table) toolPrice(
	m *model, name, tool string, u *dialect.Usage,
) (price uint64, stated bool) {
	for _, tools := range [...]map[string]variants{
		m.tools, t.catalogs[t.deployment].tools, t.catalogs[""].tools,
	} {
		if price, ok := tools[tool].find(u.Quality, u.Size); ok {
			return price, true
		}
	}
	if t.allows(kindTools) {
		return 0, false
	}
	return defaultToolPrice(name, tool, u), false
}

// defaultImagePrices are those of gpt-image-1, which its successors do not exceed in these sizes.
var defaultImagePrices = variants{
	{"low", "1024x1024", 11_000}, {"low", "", 16_000},
	{"medium", "1024x1024", 42_000}, {"medium", "", 63_000},
	{"high", "1024x1024", 167_000}, {"", "", 250_000},
}

// defaultToolPrice returns the list price of a tool at the model's vendor, or else at OpenAI, or 0.
// Public price lists omit most of these, and agents enable the tools in every request.
func defaultToolPrice(name, tool string, u *dialect.Usage) uint64 {
	switch {
	case tool == webSearch && billsGroundedPrompts(name):
		return 35_000
	case tool == webSearch && strings.Contains(name, "gemini"):
		return 14_000
	case tool == webSearch && strings.Contains(name, "-search-preview"),
		tool == webSearch && u.PreviewSearch && strings.Contains(name, "gpt-4"): // without reasoning
		return 25_000
	case tool == webSearch:
		return 10_000
	case tool == fileSearch:
		return 2500
	case tool == codeExecution && strings.Contains(name, "claude"):
		return 4167 // 5 minutes at $0.05 an hour
	case tool == codeExecution:
		return 30_000
	case tool == imageGeneration:
		price, _ := defaultImagePrices.find(u.Quality, u.Size)
		return price
	}
	return 0
}

// billsGroundedPrompts reports whether Google bills a model's searches by prompt, and not by query.
func billsGroundedPrompts(name string) bool {
	return strings.Contains(name, "gemini-1.") || strings.Contains(name, "gemini-2.")
}
