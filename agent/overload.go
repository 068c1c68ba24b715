package agent

import (
	"cmp"
	"context"
	"net/http"
	"slices"

	"google.golang.org/grpc"

	pb "github.com/leased-io/leased/agent/throttlekitv1"
	"github.com/leased-io/leased/client/admission/overload"
)

// With the default bounds, an agent stays within the memory limit of deploy/sidecar.yaml.
const (
	defaultMaxWaiting = 2048
	defaultMaxPending = 512
)

// maxConnections returns the bound of a listener. HTTP/1 needs a connection for each request that
// may block, and more for probes and local decisions, and can close idle ones. A gRPC client keeps
// its connection, so one that found no room would wait indefinitely.
func (c *Config) maxConnections(kind ListenerKind) int {
	blocked := max(c.Admission.MaxWaiting+c.MaxPending, defaultMaxWaiting+defaultMaxPending)
	sufficient := blocked + blocked/5
	if kind == GRPC {
		sufficient = max(sufficient, DefaultMaxConnections)
	}
	return cmp.Or(c.MaxConnections, sufficient)
}

// maxNonBlockingCalls bounds the gRPC calls beyond the gate's limit that are being decided. The
// others wait for their turn before their stacks have grown to 32 KB. No call blocks in its turn.
const maxNonBlockingCalls = 64

// neverShed has the HTTP paths and gRPC methods that may always block. Probes must tell the truth,
// and the others end or extend work that was admitted.
var neverShed = []string{
	"/v1/settle", "/v1/release", "/v1/renew", "/readyz",
	pb.RateLimiter_Release_FullMethodName, pb.RateLimiter_Heartbeat_FullMethodName,
}

// serveGated serves an HTTP request, which must not block if too many are in flight.
func (h *handler) serveGated(w http.ResponseWriter, r *http.Request) {
	defer h.agent.gate.Leave()
	if !h.agent.gate.Enter() && !slices.Contains(neverShed, r.URL.Path) {
		r = r.WithContext(overload.NonBlocking(r.Context()))
	}
	h.mux.ServeHTTP(w, r)
}

// gatedRegistrar registers gRPC services whose unary calls pass a gate. An interceptor would cost
// two allocations for each call.
type gatedRegistrar struct {
	server *grpc.Server
	gate   *overload.Gate
	turns  chan struct{} // size maxNonBlockingCalls; a sender blocks
}

// RegisterService implements grpc.ServiceRegistrar.
func (g gatedRegistrar) RegisterService(service *grpc.ServiceDesc, implementation any) {
	gated := *service
	gated.Methods = slices.Clone(service.Methods)
	for i, m := range service.Methods {
		if slices.Contains(neverShed, "/"+service.ServiceName+"/"+m.MethodName) {
			continue
		}
		gated.Methods[i].Handler = func(
			server any, ctx context.Context, decode func(any) error, next grpc.UnaryServerInterceptor,
		) (any, error) {
			defer g.gate.Leave()
			if g.gate.Enter() {
				return m.Handler(server, ctx, decode, next)
			}
			turn := &turn{turns: g.turns, decode: decode}
			defer turn.end()
			return m.Handler(server, overload.NonBlocking(ctx), turn.decodeAndWait, next)
		}
	}
	g.server.RegisterService(&gated, implementation)
}

// turn is the place of one call among the maxNonBlockingCalls.
type turn struct {
	turns  chan struct{}
	decode func(any) error
	taken  bool
}

// decodeAndWait takes the turn only once the request has arrived, so a slow client delays no other.
func (t *turn) decodeAndWait(request any) error {
	if err := t.decode(request); err != nil {
		return err
	}
	t.turns <- struct{}{}
	t.taken = true
	return nil
}

func (t *turn) end() {
	if t.taken {
		<-t.turns
	}
}
