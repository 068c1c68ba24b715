package cli

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"
)

// FileList is the value of a repeatable flag that names files.
type FileList []string

// Set implements pflag.Value.
func (l *FileList) Set(name string) error {
	*l = append(*l, name)
	return nil
}

// String implements pflag.Value.
func (l *FileList) String() string { return strings.Join(*l, ",") }

// Type implements pflag.Value.
func (l *FileList) Type() string { return "string" }

// GetSlice returns the names.
func (l *FileList) GetSlice() []string { return *l }

// Args allows positional arguments only if the flag is set. The shell expands -f *.yaml to one flag
// value followed by arguments.
func (l *FileList) Args(cmd *cobra.Command, args []string) error {
	if len(*l) == 0 && len(args) > 0 {
		return fmt.Errorf("pass the file with -f: %s -f %s", cmd.CommandPath(),
			strings.Join(args, " -f "))
	}
	return nil
}

// InvalidFilesError returns the usage error for input files that failed validation.
func InvalidFilesError(cmd *cobra.Command, err error) error {
	switch {
	case cmd.Name() != "apply":
		return UsageErrorf("%w", err)
	case strings.Contains(err.Error(), "\n"): // several problems, each on its own line
		return UsageErrorf("nothing was applied:\n%w", err)
	}
	return UsageErrorf("nothing was applied: %w", err)
}

// NoDrift is the output of a diff command that found no differences.
const NoDrift = "no drift: the cluster matches the files"

// DriftError returns the error of a diff command. what counts the objects that differ.
func DriftError(what string) error {
	return Errorf(ExitDrift, "drift: the cluster differs from the files in %s", what)
}
