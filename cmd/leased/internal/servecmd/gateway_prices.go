package servecmd

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/llm"
	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/client/llm/prices/importer"
	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/cmd/leased/internal/display"
	"github.com/leased-io/leased/gateway"
	"github.com/leased-io/leased/gateway/gatewayconfig"
)

// loadPrices sets the prices, if there is a price file.
func (f *gatewayFlags) loadPrices(cfg *gateway.Config, file *gatewayconfig.File) (err error) {
	path, allowed := cmp.Or(f.prices, file.Prices), file.AllowUnpriced
	if f.changed("allow-unpriced") {
		allowed = strings.FieldsFunc(f.allowUnpriced, func(c rune) bool { return c == ',' || c == ' ' })
	}
	if path != "" {
		cfg.Prices, err = llm.LoadPrices(path, allowed...)
	} else if len(allowed) > 0 {
		err = errors.New("--allow-unpriced and allow_unpriced require a price file")
	}
	return err
}

// checkPrices reports the missing prices for --check. A routed model without a price is an error if
// the files show that a budget in dollars applies to all requests. The rest are warnings.
func (f *gatewayFlags) checkPrices(warnings io.Writer) error {
	cfg := f.cfg
	if f.file != nil {
		cfg = f.file.cfg
	}
	missing := cfg.MissingPrices()
	if f.file != nil && len(missing) > 0 && slices.ContainsFunc(cfg.Limits, f.file.limitsAllSpend) {
		return cli.UsageErrorf("%s: %s", f.configFile, strings.Join(missing, "\n"+f.configFile+": "))
	}
	for _, text := range append(missing, cfg.PriceGaps()...) {
		fmt.Fprintln(warnings, "warning:", text)
	}
	return nil
}

// limitsAllSpend reports whether a limit applies a budget in dollars to all models.
func (g *gatewayFile) limitsAllSpend(l gateway.Limit) bool {
	return len(l.Models) == 0 && slices.ContainsFunc(g.hierarchy(l.Budget), func(name string) bool {
		b, _ := g.definition(name)
		return slices.ContainsFunc(b.Limits,
			func(l budget.Limit) bool { return l.Metric == dialect.Microdollars })
	})
}

func newGatewayPrices() *cobra.Command {
	var providers []string
	cmd := &cobra.Command{
		Use:   "import FILE",
		Short: "Convert a public price list to a price file",
		Long: `Convert LiteLLM's model_prices_and_context_window.json or models.dev's api.json to a price
file, and print it. The format is detected. FILE can be - for standard input.

Standard error lists each model that was skipped, and each price that a price file cannot express.`,
		Example: `  leased gateway prices import api.json > prices.yaml
  leased gateway prices import api.json --provider openai --provider azure=azure-eu > prices.yaml`,
		Args: cli.OneArg,
		RunE: func(cmd *cobra.Command, args []string) error {
			return importPrices(cmd, args[0], providers)
		},
	}
	cmd.Flags().StringSliceVar(&providers, "provider", nil, "import only the provider with this "+
		"`name` in the list; NAME=DEPLOYMENT applies its prices to one deployment (repeatable)")
	return cli.Group("prices", "Manage price files", cmd)
}

func importPrices(cmd *cobra.Command, path string, providers []string) error {
	var sources []importer.Source
	for _, text := range providers {
		provider, deployment, scoped := strings.Cut(text, "=")
		if provider == "" || scoped && deployment == "" {
			return cli.UsageErrorf("--provider is %q: want NAME or NAME=DEPLOYMENT", text)
		}
		sources = append(sources, importer.Source{Provider: provider, Deployment: deployment})
	}
	data, err := cli.ReadFile(path, cmd.InOrStdin(), importer.MaxBytes+1)
	if err != nil {
		return cli.UsageErrorf("%w", err)
	}
	result, err := importer.Convert(data, sources)
	for _, note := range result.Notes {
		fmt.Fprintln(cmd.ErrOrStderr(), display.Escape(note))
	}
	if err != nil {
		return cli.UsageErrorf("%s: %w", path, err)
	}
	fmt.Fprintf(cmd.ErrOrStderr(), "models imported: %d, skipped or inexact: %d\n", result.Models,
		len(result.Notes))
	_, err = cmd.OutOrStdout().Write(result.File)
	return err
}
