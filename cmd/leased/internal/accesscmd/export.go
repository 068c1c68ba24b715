package accesscmd

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/cmd/leased/internal/cli"
)

func newExport(target *cli.Target) *cobra.Command {
	return &cobra.Command{
		Use:   "export",
		Short: "Print client permissions as an access file",
		Long: `Print all clients and their permissions in the format that 'leased access apply' reads.
The output contains neither tokens nor their hashes, and applying it keeps the clients' tokens.`,
		Example:           "  leased access export > access.yaml",
		Args:              cli.NoArgs,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, _ []string) error {
			clients, err := getClients(cmd.Context(), target)
			if err != nil {
				return err
			}
			if len(clients) == 0 {
				return cli.Errorf(cli.ExitNotFound, "nothing to export: the cluster has no clients")
			}
			return cli.PrintLines(cmd.OutOrStdout(), accessFileLines(clients)...)
		},
	}
}

// accessFileLines formats clients as an access file, with one line per scope for readable diffs.
func accessFileLines(clients []access.Client) []string {
	lines := []string{"clients:"}
	for _, c := range clients {
		lines = append(lines, "  - name: "+yamlString(c.Name))
		if c.Operate {
			lines = append(lines, "    operate: true")
		}
		if c.Backup {
			lines = append(lines, "    backup: true")
		}
		for _, p := range []struct {
			name   string
			scopes []access.Scope
		}{{"lease", c.Lease}, {"change", c.Change}, {"credit", c.Credit}, {"read", c.Read}} {
			if len(p.scopes) > 0 {
				lines = append(lines, "    "+p.name+":")
			}
			for _, s := range p.scopes {
				lines = append(lines, "      - "+yamlScope(s))
			}
		}
	}
	return lines
}

func yamlScope(s access.Scope) string {
	name := yamlString(s.Budget)
	if len(s.Labels) == 0 {
		return name
	}
	if key, ok := s.Labels["key"]; ok && len(s.Labels) == 1 {
		return fmt.Sprintf("{budget: %s, key: %s}", name, yamlString(key))
	}
	var labels []string
	for _, label := range slices.Sorted(maps.Keys(s.Labels)) {
		labels = append(labels, yamlString(label)+": "+yamlString(s.Labels[label]))
	}
	return fmt.Sprintf("{budget: %s, labels: {%s}}", name, strings.Join(labels, ", "))
}

var (
	yamlPlain   = regexp.MustCompile(`^[A-Za-z][\w./-]*$`)
	yamlKeyword = regexp.MustCompile(`(?i)^(true|false|null|yes|no|on|off|y|n)$`)
)

// yamlString quotes text unless every YAML parser reads it as that string. Go's escapes of valid
// UTF-8 are a subset of YAML's.
func yamlString(text string) string {
	if yamlPlain.MatchString(text) && !yamlKeyword.MatchString(text) {
		return text
	}
	return strconv.Quote(text)
}
