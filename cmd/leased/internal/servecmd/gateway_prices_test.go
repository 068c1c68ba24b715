package servecmd

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/cmd/leased/internal/clitest"
)

func TestCheckOfImportedPrices(t *testing.T) {
	clitest.Offline(t)
	dir := t.TempDir()
	list := filepath.Join(dir, "api.json")
	clitest.WriteFile(t, list, []byte(`{"p":{"models":{"m":{"cost":{"input":1,"output":2}},"x":{}}}}`))
	imported := leased(t, "", "gateway", "prices", "import", list, "--provider", "p=a")
	if imported.Code != 0 || !strings.Contains(imported.Err, "x (p): skipped") {
		t.Fatalf("got %+v", imported)
	}
	clitest.WriteFile(t, filepath.Join(dir, "prices.yaml"), []byte(imported.Out))
	const config = `prices: prices.yaml
deployments: [{name: a, upstream: "http://a"}]
routes: [{models: [m, x], deployments: [a]}]
`
	for _, c := range []struct {
		more, flag string
		valid      bool
		message    string
	}{
		{"limits: [{budget: b}]", "", false, `no price for model "x"`},
		{"limits: [{budget: elsewhere}]", "", true, `no price for model "x"`},
		{"limits: [{budget: b}]\nallow_unpriced: [models]", "", true, ""},
		{"limits: [{budget: b}]", "--allow-unpriced=tools,models", true, ""},
		{"allow_unpriced: [model]", "", false, "allow_unpriced[0]"},
		{"", "--allow-unpriced=all", false, "must be one of: models"},
	} {
		file := writeGatewayFiles(t, dir, config+c.more,
			"{name: b, limits: [{metric: microdollars, amount: 1, per: 1m}]}")
		got := leased(t, "", append([]string{"gateway", "--check", "--config", file},
			strings.Fields(c.flag)...)...)
		if c.valid && got.Code != 0 || !c.valid && got.Code != cli.ExitUsage ||
			!strings.Contains(got.Err, c.message) {
			t.Errorf("%+v: got %+v", c, got)
		}
	}
}
