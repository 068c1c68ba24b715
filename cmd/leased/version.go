package main

import (
	"fmt"
	"runtime"
	"runtime/debug"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/mod/module"
	"golang.org/x/mod/semver"

	"github.com/leased-io/leased/cmd/leased/internal/cli"
)

// nextRelease is the release that development builds precede. deploy/version.sh reads this line.
const nextRelease = "v0.6.0"

// version is set by the release build (-ldflags -X main.version=...).
var version = ""

// buildVersion names this binary: the release, or else what the toolchain recorded.
func buildVersion() string {
	if version != "" {
		return version
	}
	if info, ok := debug.ReadBuildInfo(); ok {
		return versionOfModule(info.Main.Version)
	}
	return versionOfModule("")
}

// versionOfModule converts the toolchain's version of an untagged commit to the form that
// deploy/version.sh prints. Without tags, the toolchain calls every commit v0.0.0.
func versionOfModule(recorded string) string {
	const dev = nextRelease + "-dev"
	if !semver.IsValid(recorded) {
		return dev
	}
	committed, err := module.PseudoVersionTime(recorded)
	if err != nil || semver.Compare(recorded, dev) > 0 {
		return recorded // a tag, or a commit after a tag of nextRelease
	}
	commit, _ := module.PseudoVersionRev(recorded) // it fails only if the time does
	dirty := strings.ReplaceAll(semver.Build(recorded), "+", "-")
	return fmt.Sprintf("%s.%s.g%.8s%s", dev, committed.Format("20060102150405"), commit, dirty)
}

const platform = runtime.GOOS + "/" + runtime.GOARCH

// versionLine is what 'leased version' prints, and --version.
func versionLine() string {
	return fmt.Sprintf("leased %s (%s, %s)\n", buildVersion(), runtime.Version(), platform)
}

func newVersion() *cobra.Command {
	var output cli.Format
	cmd := &cobra.Command{
		Use:               "version",
		Short:             "Print the version",
		Args:              cli.NoArgs,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if output == cli.FormatJSON {
				return cli.PrintJSON(cmd.OutOrStdout(), map[string]string{
					"version": buildVersion(), "go": runtime.Version(), "platform": platform,
				})
			}
			_, err := fmt.Fprint(cmd.OutOrStdout(), versionLine())
			return err
		},
	}
	output.AddFlag(cmd)
	return cmd
}
