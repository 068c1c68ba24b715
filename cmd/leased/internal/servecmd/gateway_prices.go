package servecmd

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/leased-io/leased/client/llm/prices/importer"
	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/cmd/leased/internal/display"
	"github.com/leased-io/leased/internal/textfile"
)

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
	data, err := textfile.Read(path, cmd.InOrStdin(), importer.MaxBytes+1)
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
