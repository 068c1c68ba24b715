package accesscmd

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/cmd/leased/internal/cli"
)

// NewVirtualKey returns "leased gateway key".
func NewVirtualKey(endpoints string) *cobra.Command {
	target := &cli.Target{}
	cmd := cli.Group("key", "Manage the virtual keys of the gateway's callers",
		newVirtualKeyCreate(target), newVirtualKeyList(target), newVirtualKeyRevoke(target))
	target.AddFlags(cmd, endpoints)
	return cmd
}

// virtualKeyFilter selects the keys that match all of its flags.
type virtualKeyFilter struct {
	prefix  string
	labels  cli.LabelFlag
	expired bool
}

func (f *virtualKeyFilter) addFlags(cmd *cobra.Command) {
	f.labels = cli.LabelFlag{}
	cmd.Flags().StringVar(&f.prefix, "prefix", "", "only keys whose name begins with this `text`")
	cmd.Flags().Var(f.labels, "label", "only keys with this label value (repeatable)")
	cmd.Flags().BoolVar(&f.expired, "expired", false, "only expired keys")
}

func (f *virtualKeyFilter) isSet() bool { return f.prefix != "" || len(f.labels) > 0 || f.expired }

// find returns the matching keys, sorted by name.
func (f *virtualKeyFilter) find(
	ctx context.Context, c *client.Client, progress func(),
) ([]access.VirtualKey, error) {
	keys, err := c.Admin().VirtualKeys(ctx, progress)
	return slices.DeleteFunc(keys, func(k access.VirtualKey) bool {
		for name, value := range f.labels {
			if k.Labels[name] != value {
				return true
			}
		}
		return !strings.HasPrefix(k.Name, f.prefix) || f.expired && !isExpired(k)
	}), err
}

func isExpired(k access.VirtualKey) bool {
	return k.ExpiresUnix != 0 && k.ExpiresUnix <= time.Now().Unix()
}

func newVirtualKeyList(target *cli.Target) *cobra.Command {
	var (
		filter virtualKeyFilter
		output cli.ReportFormat
	)
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List virtual keys",
		Long: `List virtual keys by name. Their tokens are not stored, so they cannot be shown. The
command needs the permission read on "virtual-keys".`,
		Example:           "  leased gateway key list --label team=search",
		Args:              cli.NoArgs,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return target.CallBatch(cmd.Context(),
				func(ctx context.Context, c *client.Client, resetTimeout func()) error {
					keys, err := filter.find(ctx, c, resetTimeout)
					if err != nil {
						return err
					}
					if len(keys) == 0 {
						fmt.Fprintln(cmd.ErrOrStderr(), "no matching virtual keys")
					}
					return printVirtualKeys(cmd, output, keys)
				})
		},
	}
	filter.addFlags(cmd)
	output.AddFlag(cmd)
	return cmd
}

// The values of --priority.
const (
	priorityInteractive = "interactive"
	priorityBatch       = "batch"
)

type virtualKeyJSON struct {
	Name         string            `json:"name"`
	Token        string            `json:"token,omitempty"` // only when the key is created
	Labels       map[string]string `json:"labels,omitempty"`
	Models       []string          `json:"models,omitempty"`
	Priority     string            `json:"priority"`
	AllowFiles   bool              `json:"allow_files"`
	AllowBatches bool              `json:"allow_batches"`
	Created      string            `json:"created,omitempty"`
	Expires      string            `json:"expires,omitempty"`
	Expired      bool              `json:"expired"`
}

func newVirtualKeyJSON(k access.VirtualKey) virtualKeyJSON {
	format := func(unix int64) string {
		if unix == 0 {
			return ""
		}
		return time.Unix(unix, 0).UTC().Format(time.RFC3339)
	}
	out := virtualKeyJSON{Name: k.Name, Labels: k.Labels, Models: k.Models,
		Priority: priorityInteractive, AllowFiles: k.AllowFiles, AllowBatches: k.AllowBatches,
		Created: format(k.CreatedUnix), Expires: format(k.ExpiresUnix), Expired: isExpired(k)}
	if k.LowPriority {
		out.Priority = priorityBatch
	}
	return out
}

func printVirtualKeys(cmd *cobra.Command, output cli.ReportFormat, keys []access.VirtualKey) error {
	out := cli.NewRowWriter(cmd.OutOrStdout(), output,
		"name", "labels", "models", "priority", "files", "batches", "expires", "expired")
	for _, k := range keys {
		var labels []string
		for _, l := range budget.LabelsOf(k.Labels) {
			labels = append(labels, l.Name+"="+l.Value)
		}
		row := newVirtualKeyJSON(k)
		err := out.Add(row, cli.UserText(k.Name), cli.UserText(strings.Join(labels, ",")),
			cli.UserText(cmp.Or(strings.Join(k.Models, ","), "*")), row.Priority, k.AllowFiles,
			k.AllowBatches, cmp.Or(row.Expires, "never"), row.Expired)
		if err != nil {
			return err
		}
	}
	return out.Close()
}
