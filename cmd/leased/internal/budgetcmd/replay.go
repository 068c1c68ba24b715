package budgetcmd

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admin/keylookup"
	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/cmd/leased/internal/display"
	"github.com/leased-io/leased/cmd/leased/internal/impactview"
	"github.com/leased-io/leased/cmd/leased/internal/replay"
	"github.com/leased-io/leased/internal/accountkey"
	"github.com/leased-io/leased/internal/budgetfile"
	"github.com/leased-io/leased/internal/impact"
	"github.com/leased-io/leased/internal/keycsv"
	"github.com/leased-io/leased/internal/trafficlog"
	"github.com/leased-io/leased/internal/zones"
)

type replayFlags struct {
	files               cli.FileList
	key, keysFile, zone string
	replay              replay.Options
	log                 trafficlog.Options
	view                impactview.Flags
}

// costSourceFlag is the value of --cost, which also takes a comma-separated list.
type costSourceFlag struct{ cli.LabelFlag }

func (c costSourceFlag) Set(text string) error {
	for cost := range strings.SplitSeq(text, ",") {
		if c.LabelFlag.Set(strings.TrimSpace(cost)) != nil {
			return errors.New("want NAME=FIELD or NAME=NUMBER, with each name at most once")
		}
	}
	return nil
}

// NewReplay returns "leased replay".
func NewReplay() *cobra.Command {
	var f replayFlags
	cmd := &cobra.Command{
		Use:   "replay -f FILE LOG...",
		Short: "Show what limits would have done to past traffic",
		Long: `Apply budgets to the requests in logs, without a cluster. The report shows the share of
requests that would be denied, the most affected keys, and the smallest amount of each limit that
denies nothing.

Each LOG is the access log of a web server, a load balancer or the gateway, JSON lines, CSV, or -
for stdin. Logs may be compressed, slightly out of order, or have the prefixes of Docker,
Kubernetes and syslog. Unreadable lines are skipped and reported.

The key of a web log is the client address. Each request costs 1 of the metric requests. Other
labels and costs are read from the fields of the same name.`,
		Example: `  leased replay -f budgets.yaml access.log access.log.1.gz
  leased replay -f budgets.yaml --key customer --cost tokens=total --html report.html calls.csv`,
		RunE: func(cmd *cobra.Command, logs []string) error {
			if err := f.view.CheckInputs(slices.Concat(logs, f.files, []string{f.keysFile})); err != nil {
				return err
			}
			return f.view.Run(cmd.OutOrStdout(), func() (*impact.Report, error) {
				report, err := f.run(cmd, logs)
				if err != nil {
					return nil, cmp.Or(cmd.Context().Err(), cli.UsageErrorf("%w", err))
				}
				return report, nil
			})
		},
	}
	f.register(cmd)
	return cmd
}

func (f *replayFlags) register(cmd *cobra.Command) {
	flags, o := cmd.Flags(), &f.replay
	o.Labels, o.Costs = map[string]string{}, map[string]string{}
	flags.VarP(&f.files, "file", "f", "budget `file`, or - for stdin; repeatable")
	flags.StringArrayVar(&o.Budgets, "budget", nil,
		"replay only the budget with this `name`; repeatable")
	flags.StringVar(&o.BudgetField, "budget-field", "", "`field` that names each request's budget")
	flags.StringVar(&f.key, "key", "", "`field` with the key; with A,B, the first that has a value")
	flags.Var(cli.LabelFlag(o.Labels), "label",
		"read a label from a field, as `NAME=FIELD`; repeatable")
	flags.IntVar(&o.IPv6Prefix, "ipv6-prefix", accountkey.DefaultIPv6Prefix,
		"group IPv6 clients by this prefix `length`; 0 keeps addresses as logged")
	flags.Var(costSourceFlag{o.Costs}, "cost", "a cost, as `NAME=FIELD` or NAME=NUMBER; repeatable")
	flags.StringVar(&f.keysFile, "keys-file", "", "CSV `file` with the plans and overrides of keys")
	flags.StringVar(&o.PlanField, "plan-field", "", "`field` that names the key's plan")
	flags.StringVar(&o.Duration, "duration", "",
		"request duration, as `FIELD:UNIT` (s, ms, us or ns)")
	flags.BoolVar(&o.LoggedAtStart, "logged-at-start", false,
		"timestamps mark the start of --duration, not its end")
	flags.BoolVar(&o.FirstHit, "first-hit", false, "start fixed windows at each key's first request")
	flags.StringVar(&f.log.Format, "format", "auto",
		"log `format`: "+strings.Join(trafficlog.Formats(), ", "))
	flags.StringVar(&f.log.Pattern, "pattern", "",
		"`layout` of a line, as in nginx's log_format: '$time $ip $path'")
	flags.StringVar(&f.log.TimeField, "time-field", "", "`field` with the timestamp")
	flags.StringVar(&f.log.TimeFormat, "time-format", "",
		"timestamp `format`: s, ms, us, ns, excel, dmy, mdy or ymd")
	flags.StringVar(&f.zone, "time-zone", "", "time `zone` of timestamps without one (default UTC)")
	flags.StringVar(&f.log.Decimal, "decimal", "", "decimal `separator`: point or comma")
	flags.IntVar(&f.log.SortBuffer, "sort-buffer", trafficlog.DefaultSortBuffer,
		"number of `lines` held to sort a log by time")
	flags.IntVar(&o.MaxKeys, "max-keys", replay.DefaultMaxKeys,
		"stop above this `number` of keys, to bound memory; 0 disables all memory checks")
	flags.BoolVar(&f.log.Strict, "strict", false, "fail at the first unreadable line or missing key")
	f.view.Register(cmd)
}

func (f *replayFlags) run(cmd *cobra.Command, logs []string) (*impact.Report, error) {
	if err := f.resolve(logs); err != nil {
		return nil, err
	}
	parsed, err := readBudgets(cmd, f.files)
	if err != nil {
		return nil, err
	}
	if f.keysFile != "" {
		if err := f.loadKeys(cmd, parsed); err != nil {
			return nil, fmt.Errorf("--keys-file: %w", err)
		}
	}
	log, err := trafficlog.Open(logs, cmd.InOrStdin(), f.log)
	if err != nil {
		return nil, err
	}
	defer log.Close()
	defer display.ShowProgress(cmd.ErrOrStderr(), func() string {
		return "replaying: " + display.BytesRead(log.Progress())
	})()
	return replay.Run(cmd.Context(), parsed, log, f.replay)
}

// resolve checks the arguments, and completes the options from --key, --strict and --time-zone.
func (f *replayFlags) resolve(logs []string) error {
	switch {
	case len(logs) == 0:
		return errors.New("replay needs a log: leased replay -f FILE LOG, with - for stdin")
	case slices.Contains(logs, "-") && slices.Contains(f.files, "-"):
		return errors.New("the budgets and the log cannot both come from stdin")
	case f.replay.IPv6Prefix < 0 || f.replay.IPv6Prefix > 128:
		return fmt.Errorf("--ipv6-prefix is %d, must be in 1..128, or 0 for addresses as logged",
			f.replay.IPv6Prefix)
	case f.replay.MaxKeys < 0:
		return fmt.Errorf("--max-keys is %d, must be at least 1, or 0 for no limit", f.replay.MaxKeys)
	case f.key != "" && f.replay.Labels["key"] != "":
		return errors.New("--key and --label key=FIELD set the same label: use one")
	case f.key != "":
		f.replay.Labels["key"] = f.key
	}
	if f.replay.MaxKeys == 0 {
		f.replay.MaxKeys = replay.NoMaxKeys
	}
	f.replay.Strict = f.log.Strict
	if f.zone == "" {
		return nil
	}
	data, err := zones.Find(f.zone)
	if err == nil {
		f.log.Zone, err = time.LoadLocationFromTZData(f.zone, data)
	}
	if err != nil {
		return fmt.Errorf("--time-zone: %w", err)
	}
	return nil
}

// loadKeys applies --keys-file to the replayed budgets that have keys, as "leased key import" does.
func (f *replayFlags) loadKeys(cmd *cobra.Command, parsed *budgetfile.Parsed) error {
	targets, err := replay.Targets(parsed, f.replay)
	if err != nil {
		return err
	}
	targets = slices.DeleteFunc(targets, func(b budget.Budget) bool { return !b.Keyed })
	if len(targets) == 0 {
		return errors.New("no replayed budget has keys")
	}
	for _, b := range targets {
		file, err := os.Open(f.keysFile)
		if err != nil {
			return err
		}
		imported, err := keycsv.ReadFrom(file, b, keycsv.Options{Name: f.keysFile})
		if err = errors.Join(err, file.Close()); err != nil {
			return fmt.Errorf("budget %q: %w", b.Name, err)
		}
		if err := cli.PrintLines(cmd.ErrOrStderr(), keylookup.Lint(b, imported.Keys)...); err != nil {
			return err
		}
		parsed.Keys[b.Name] = mergeKeys(parsed.Keys[b.Name], imported)
		for _, k := range imported.Keys {
			f.replay.ImportedKeys = append(f.replay.ImportedKeys, k.Key)
		}
	}
	return nil
}

func mergeKeys(keys []budget.KeySettings, imported keycsv.File) []budget.KeySettings {
	index := make(map[string]int, len(keys))
	for i, k := range keys {
		index[k.Key] = i
	}
	for _, k := range imported.Keys {
		if i, ok := index[k.Key]; ok {
			keys[i] = keys[i].Merge(k, imported.Fields)
		} else {
			keys = append(keys, k)
		}
	}
	return keys
}
