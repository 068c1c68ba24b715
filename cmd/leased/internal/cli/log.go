package cli

import (
	"io"
	"log/slog"

	"github.com/spf13/pflag"

	"github.com/leased-io/leased/node/daemon"
)

// LogFlags configure the log of a long-running command.
type LogFlags struct{ LogLevel, LogFormat string }

// AddLogFlags registers --log-level, with the given default, and --log-format.
func (l *LogFlags) AddLogFlags(flags *pflag.FlagSet, level string) {
	flags.StringVar(&l.LogLevel, "log-level", level, "log `level`: debug, info, warn or error")
	flags.StringVar(&l.LogFormat, "log-format", "text", "log `format`: text or json")
}

// Logger returns the logger that the flags describe, or a usage error.
func (l *LogFlags) Logger(stderr io.Writer) (*slog.Logger, error) {
	var level slog.Level
	if err := level.UnmarshalText([]byte(l.LogLevel)); err != nil {
		return nil, UsageErrorf("--log-level is %q: want debug, info, warn or error", l.LogLevel)
	}
	if l.LogFormat != "text" && l.LogFormat != "json" {
		return nil, UsageErrorf("--log-format is %q: want text or json", l.LogFormat)
	}
	return daemon.NewLogger(stderr, level, l.LogFormat == "json"), nil
}
