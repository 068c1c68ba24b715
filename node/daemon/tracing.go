package daemon

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/url"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/go-logr/logr"
	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracegrpc"
	"go.opentelemetry.io/otel/sdk/resource"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
)

const (
	// maxSpans bounds the spans that are queued for export. More are dropped.
	maxSpans = 2048
	// exportTimeout bounds one export, and finalExportTimeout the one at shutdown.
	exportTimeout      = 5 * time.Second
	finalExportTimeout = time.Second
	// exportLogInterval is the minimum time between two warnings about failed exports.
	exportLogInterval = time.Minute
)

// CollectorURL converts host:port or an http or https URL to a value for Config.Collector. It
// returns false if the endpoint is malformed.
func CollectorURL(endpoint string) (string, bool) {
	if !strings.Contains(endpoint, "://") {
		endpoint = "http://" + endpoint
	}
	u, err := url.Parse(endpoint)
	if err == nil {
		_, _, err = net.SplitHostPort(u.Host)
	}
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || strings.Trim(u.Path, "/") != "" {
		return "", false
	}
	return endpoint, true
}

// newTracerProvider returns a provider that exports the spans of sampled requests by OTLP over
// gRPC. Requests never wait for the collector. The standard OTEL_ variables apply.
func newTracerProvider(
	ctx context.Context, collector, node, version string, log *slog.Logger,
) (*sdktrace.TracerProvider, error) {
	var lastWarning atomic.Int64
	otel.SetErrorHandler(otel.ErrorHandlerFunc(func(err error) {
		if errors.Is(err, resource.ErrPartialResource) { // the SDK reads the variable a second time
			return
		}
		last, now := lastWarning.Load(), time.Now().UnixNano()
		if now-last > int64(exportLogInterval) && lastWarning.CompareAndSwap(last, now) {
			log.Warn("spans not sent", "collector", collector, "error", err)
		}
	}))
	otel.SetLogger(logr.New(otelLog{log}))
	exporter, err := otlptracegrpc.New(ctx, otlptracegrpc.WithEndpointURL(collector),
		otlptracegrpc.WithTimeout(exportTimeout),
		otlptracegrpc.WithRetry(otlptracegrpc.RetryConfig{}))
	if err != nil {
		return nil, err
	}
	res, err := resource.New(ctx, resource.WithAttributes(attribute.String("service.name", "leased"),
		attribute.String("service.instance.id", node), attribute.String("service.version", version)),
		resource.WithFromEnv())
	if err != nil { // the resource still has every attribute that was well-formed
		log.Warn(malformedTelemetry, "variable", "OTEL_RESOURCE_ATTRIBUTES", "error", err)
	}
	batchSize := positiveEnv("OTEL_BSP_MAX_EXPORT_BATCH_SIZE", sdktrace.DefaultMaxExportBatchSize, log)
	delay := positiveEnv("OTEL_BSP_SCHEDULE_DELAY", sdktrace.DefaultScheduleDelay, log)
	return sdktrace.NewTracerProvider(sdktrace.WithResource(res),
		sdktrace.WithSampler(sdktrace.ParentBased(sdktrace.NeverSample())),
		sdktrace.WithBatcher(exporter, sdktrace.WithMaxQueueSize(maxSpans),
			sdktrace.WithMaxExportBatchSize(min(batchSize, maxSpans)),
			sdktrace.WithBatchTimeout(time.Duration(delay)*time.Millisecond),
			sdktrace.WithExportTimeout(exportTimeout))), nil
}

// malformedTelemetry is the warning about an OTEL_ variable. Telemetry never keeps a node from
// starting.
const malformedTelemetry = "ignoring a malformed OpenTelemetry setting"

// positiveEnv returns the positive integer in an environment variable, or fallback. The SDK does
// not check these: it panics on a negative batch size, and spins on a delay of zero.
func positiveEnv(name string, fallback int, log *slog.Logger) int {
	value := os.Getenv(name)
	if value == "" {
		return fallback
	}
	n, err := strconv.ParseInt(value, 10, 32)
	if err != nil || n <= 0 {
		log.Warn(malformedTelemetry, "variable", name, "value", value,
			"error", "must be an integer from 1 to 2147483647")
		return fallback
	}
	return int(n)
}

// otelLog writes the SDK's configuration errors to the node's log, in the node's format.
// It drops their attributes, which may quote the credentials in OTEL_EXPORTER_OTLP_HEADERS.
type otelLog struct{ log *slog.Logger }

var _ logr.LogSink = otelLog{}

// Error logs a warning.
func (l otelLog) Error(err error, setting string, _ ...any) {
	l.log.Warn(malformedTelemetry, "setting", setting, "error", err)
}

// Enabled turns the SDK's informational messages off.
func (otelLog) Enabled(int) bool { return false }

// Init has nothing to set up.
func (otelLog) Init(logr.RuntimeInfo) {}

// Info is never called, since Enabled is false.
func (otelLog) Info(int, string, ...any) {}

// WithValues drops the values.
func (l otelLog) WithValues(...any) logr.LogSink { return l }

// WithName drops the name.
func (l otelLog) WithName(string) logr.LogSink { return l }
