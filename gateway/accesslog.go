package gateway

import (
	"context"
	"log/slog"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/leased-io/leased/budget/money"
)

// maxLogValue bounds a logged value that a caller or a provider chose, in bytes.
const maxLogValue = 256

// logRequest writes the entry of a finished request. Bodies, query strings and credential headers
// are never logged: they contain prompts and keys.
func logRequest(log *slog.Logger, r *http.Request, rec *record, f *facts, took time.Duration) {
	e := append(make(logEntry, 0, 28),
		slog.String("id", rec.id), slog.String("remote_addr", r.RemoteAddr),
		slog.String("protocol", r.Proto))
	e = e.text("method", r.Method).text("path", r.URL.Path).number("status", int64(rec.status)).
		number("response_bytes", rec.written).
		duration("duration_ms", took).duration("first_byte_ms", rec.firstByte).
		duration("wait_ms", f.waited).
		text("rejected", string(f.rejected)).text("budget", f.budget).
		number("attempts", int64(f.attempts)).text("upstream_request_id", f.upstreamID).usage(f)
	if rec.aborted {
		e = append(e, slog.Bool("aborted", true))
	}
	log.LogAttrs(r.Context(), slog.LevelInfo, "request", e...)
}

// logLateUsage writes usage that became known after the request's entry was written, for example
// because the caller left during a stream.
func logLateUsage(ctx context.Context, log *slog.Logger, id string, f *facts) {
	log.LogAttrs(ctx, slog.LevelInfo, "usage", logEntry{slog.String("id", id)}.usage(f)...)
}

// logEntry is a list of attributes. Its methods append one, unless the value is zero.
type logEntry []slog.Attr

// usage appends who used what.
func (e logEntry) usage(f *facts) logEntry {
	e = e.text("key", f.key)
	if len(f.labels) > 0 {
		labels := make(logEntry, 0, len(f.labels))
		for _, name := range slices.Sorted(maps.Keys(f.labels)) {
			labels = labels.text(name, f.labels[name])
		}
		e = append(e, slog.GroupAttrs("labels", labels...))
	}
	return e.text("deployment", f.deployment).text("model", f.model).
		number("input_tokens", f.usage.Input).number("cache_read_tokens", f.usage.CacheRead).
		number("cache_write_tokens", f.usage.CacheWrite).number("output_tokens", f.usage.Output).
		number("audio_seconds", f.usage.Seconds).number("microdollars", f.microdollars).
		dollars("dollars", f.microdollars)
}

func (e logEntry) text(key, value string) logEntry {
	if value == "" {
		return e
	}
	if len(value) > maxLogValue {
		value = strings.ToValidUTF8(value[:maxLogValue], "")
	}
	return append(e, slog.String(key, value))
}

func (e logEntry) number(key string, value int64) logEntry {
	if value == 0 {
		return e
	}
	return append(e, slog.Int64(key, value))
}

func (e logEntry) dollars(key string, microdollars int64) logEntry {
	if microdollars == 0 {
		return e
	}
	return append(e, slog.Float64(key, money.Dollars(microdollars)))
}

func (e logEntry) duration(key string, value time.Duration) logEntry {
	if value < time.Microsecond {
		return e
	}
	return append(e, slog.Float64(key, float64(value.Microseconds())/1000))
}
