package rpc

import (
	"context"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/leased-io/leased/transport/leasedv1"
)

// A rebuilt cluster issues the session IDs of the lost one again, to other processes. Leases,
// limits and revisions mean something only within a session, so it is enough to keep the session
// IDs apart. The client XORs each with its generation, when it receives it and when it sends it.
// An ID from the current cluster goes back unchanged. One from an earlier cluster becomes a number
// that no cluster issues, however long its request was queued or retried, and its limiter opens
// another session as after any expiry.

// Generation counts the moves of a client between clusters, modulo 256.
type Generation uint8

// generationShift puts the generation above the serial numbers, which are at most fsm.MaxSerial.
const generationShift = 56

// Tag returns a number that differs from the serial numbers of other generations. It is its own
// inverse, and keeps 0, which stands for none.
func (g Generation) Tag(serial uint64) uint64 {
	if serial == 0 {
		return 0
	}
	return serial ^ uint64(g)<<generationShift
}

// Untag returns a session ID of any generation as its cluster has issued it.
func Untag[ID ~uint64](session ID) ID { return session & (1<<generationShift - 1) }

// tagCall is an interceptor that tags the session IDs of a request and of its response.
func (g Generation) tagCall(ctx context.Context, method string, req, reply any,
	cc *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption,
) error {
	if message, ok := req.(proto.Message); ok && g != 0 {
		req = proto.Clone(message) // the caller may send it again
		g.tagSessions(req)
		defer g.tagSessions(reply)
	}
	return invoke(ctx, method, req, reply, cc, opts...)
}

// tagSessions tags the session IDs of a message, in place.
func (g Generation) tagSessions(message any) {
	switch m := message.(type) {
	case *leasedv1.OpenSessionsResponse:
		for _, result := range m.GetResults() {
			if r := result.GetResponse(); r != nil {
				r.Session = g.Tag(r.GetSession())
			}
		}
	case *leasedv1.AcquireBatchRequest:
		for _, r := range m.GetRequests() {
			r.Session = g.Tag(r.GetSession())
			if open := r.GetOpen(); open != nil {
				open.Parent = g.Tag(open.GetParent())
			}
		}
	case *leasedv1.ReturnBatchRequest:
		for _, r := range m.GetRequests() {
			r.Session = g.Tag(r.GetSession())
		}
	case *leasedv1.DecideBatchRequest:
		for _, r := range m.GetRequests() {
			for _, s := range r.GetSessions() {
				s.Session = g.Tag(s.GetSession())
			}
		}
	case *leasedv1.ReportAutonomyRequest:
		for _, r := range m.GetReports() {
			r.Session = g.Tag(r.GetSession())
		}
	case *leasedv1.Notice:
		g.tagAll(m.GetAgain())
		g.tagAll(m.GetWanted())
		for _, r := range m.GetRecalled() {
			r.Session = g.Tag(r.GetSession())
		}
	}
}

func (g Generation) tagAll(sessions []uint64) {
	for i, session := range sessions {
		sessions[i] = g.Tag(session)
	}
}
