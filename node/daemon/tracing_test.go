package daemon

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/go-logr/logr"
	"go.opentelemetry.io/otel"

	"github.com/leased-io/leased/test/testcluster"
)

func TestCollectorURL(t *testing.T) {
	for endpoint, want := range map[string]string{
		"127.0.0.1:4317": "http://127.0.0.1:4317", "https://c.example:4317": "https://c.example:4317",
		"c.example": "", "ftp://c.example:1": "", "http://c.example:4318/v1/traces": "", "[::1": "",
	} {
		if got, ok := CollectorURL(endpoint); got != want || ok != (want != "") {
			t.Errorf("%s: got %q, %v, want %q", endpoint, got, ok, want)
		}
	}
}

// TestMalformedTelemetryVariables: a trailing comma in OTEL_RESOURCE_ATTRIBUTES kept a node from
// starting, a negative batch size panicked, and a malformed header was printed with its secret.
func TestMalformedTelemetryVariables(t *testing.T) {
	for name, value := range map[string]string{
		"OTEL_RESOURCE_ATTRIBUTES":       "env=prod,",
		"OTEL_BSP_MAX_EXPORT_BATCH_SIZE": "-1",
		"OTEL_BSP_SCHEDULE_DELAY":        "0",
		"OTEL_EXPORTER_OTLP_TIMEOUT":     "5s",
		"OTEL_EXPORTER_OTLP_HEADERS":     "Bearer secret",
	} {
		t.Run(name, func(t *testing.T) {
			t.Setenv(name, value)
			t.Cleanup(func() {
				otel.SetLogger(logr.Discard())
				otel.SetErrorHandler(otel.ErrorHandlerFunc(func(error) {}))
			})
			var out strings.Builder
			spans, err := newTracerProvider(t.Context(), "http://"+testcluster.ReserveAddress(t),
				"n1", "dev", slog.New(slog.NewTextHandler(&out, nil)))
			if err != nil {
				t.Fatal(err)
			}
			if err := spans.Shutdown(t.Context()); err != nil { // without spans it never connects
				t.Error(err)
			}
			got := out.String()
			if !strings.Contains(got, malformedTelemetry) || strings.Contains(got, "secret") ||
				strings.Contains(got, "spans not sent") {
				t.Errorf("got the log %q", got)
			}
		})
	}
}
