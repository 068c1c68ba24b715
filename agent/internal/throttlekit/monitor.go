package throttlekit

import (
	"cmp"
	"context"
	"encoding/json"
	"os"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "github.com/leased-io/leased/agent/throttlekitv1"
	"github.com/leased-io/leased/client/admission/authz"
	"github.com/leased-io/leased/client/admission/grpcapi"
)

const (
	monitorKey = "x-monitor-secret"
	// maxWatchRate bounds the denials that one stream sends in a second.
	maxWatchRate = 500
	// guardsTimeout bounds the reads of one snapshot.
	guardsTimeout = 2 * time.Second
)

// mayRead returns nil if the caller may see a policy's keys.
func (s *Server) mayRead(ctx context.Context, p *policy) error {
	name := ""
	if p.rate != nil {
		name = p.rate.Name
	} else {
		name = p.guard.budget.Name
	}
	return s.service.AuthorizeRead(ctx, grpcapi.Caller(ctx), name)
}

// GetSnapshot implements Monitor. The counters are this agent's, and the guards are the fleet's.
func (s *Server) GetSnapshot(
	ctx context.Context, _ *pb.GetSnapshotRequest,
) (*pb.GetSnapshotResponse, error) {
	if err := authenticate(ctx, monitorKey, s.settings.MonitorSecret); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, guardsTimeout)
	defer cancel()
	host, _ := os.Hostname() // the ID is optional
	snapshot := &pb.Snapshot{Meta: &pb.MonitorMeta{GeneratedAt: time.Now().UnixMilli(),
		WindowMs: statsWindow.Milliseconds(), Mode: "process", LensVersion: "leased", NodeId: host}}
	visible := map[string]bool{}
	var refusal error
	for _, p := range s.config.Load().sorted() {
		if err := s.mayRead(ctx, p); err != nil {
			refusal = cmp.Or(refusal, err)
			continue
		}
		visible[p.name] = true
		s.addPolicy(ctx, snapshot, p)
	}
	if len(visible) == 0 {
		return nil, grpcapi.Error(refusal)
	}
	for _, denial := range s.stats.recent() {
		if visible[denial.Policy] {
			snapshot.RecentDenials = append(snapshot.RecentDenials, denial)
		}
	}
	raw, err := json.Marshal(lensSnapshot(snapshot))
	snapshot.RawJson = string(raw)
	return &pb.GetSnapshotResponse{Snapshot: snapshot}, err
}

func (s *Server) addPolicy(ctx context.Context, snapshot *pb.Snapshot, p *policy) {
	summary := &pb.PolicySummary{Name: p.name, Kind: "limiter", Strategy: p.strategy}
	if p.rate != nil {
		summary.Limit = int64(p.rate.Limits[0].Bound())
	}
	s.stats.summarize(summary)
	snapshot.Policies = append(snapshot.Policies, summary)
	if p.guard == nil {
		return
	}
	summary.Kind = "admitter"
	d := s.service.Peek(ctx, p.guard.request(authz.Self()))
	snapshot.Guards = append(snapshot.Guards, &pb.GuardSummary{Name: p.name, Limit: int64(d.Limit),
		LGlobal: int64(d.Limit), Inflight: int64(d.Limit - d.Remaining), Fenced: !d.Known()})
}

type object = map[string]any

// lensSnapshot returns a snapshot in the form of Snapshot.raw_json.
func lensSnapshot(s *pb.Snapshot) object {
	counts := func(keys []*pb.KeyCount) []object {
		list := []object{}
		for _, k := range keys {
			list = append(list, object{"key": k.Key, "count": k.Count})
		}
		return list
	}
	policies, guards, denials := []object{}, []object{}, []object{}
	for _, p := range s.Policies {
		policy := object{"name": p.Name, "kind": p.Kind, "strategy": p.Strategy, "limit": p.Limit,
			"analytics": object{"allowed": p.Allowed, "denied": p.Denied,
				"topDenied": counts(p.TopDenied), "topRequested": counts(p.TopRequested)}}
		if l := p.Latency; l != nil {
			policy["latency"] = object{"avgMs": l.AvgMs, "p50Ms": l.P50Ms, "p99Ms": l.P99Ms,
				"maxMs": l.MaxMs, "n": l.N}
		}
		policies = append(policies, policy)
	}
	for _, g := range s.Guards {
		guards = append(guards, object{"name": g.Name, "limit": g.Limit, "inflight": g.Inflight,
			"lGlobal": g.LGlobal, "fenced": g.Fenced})
	}
	for _, d := range s.RecentDenials {
		denials = append(denials, object{"at": d.At, "policy": d.Policy, "key": d.Key, "lane": d.Axis,
			"allowed": false, "decision": object{"allowed": false, "limit": d.Limit,
				"remaining": d.Remaining, "retryAfterMs": d.RetryAfterMs}})
	}
	return object{"policies": policies, "guards": guards, "recentDenials": denials,
		"stats": []object{}, "recentFences": []object{},
		"meta": object{"generatedAt": s.Meta.GeneratedAt, "windowMs": s.Meta.WindowMs,
			"mode": s.Meta.Mode, "lensVersion": s.Meta.LensVersion, "nodeId": s.Meta.NodeId}}
}

// Watch implements Monitor. It drops the denials that the client does not read in time.
func (s *Server) Watch(
	r *pb.WatchRequest, stream grpc.ServerStreamingServer[pb.WatchResponse],
) error {
	ctx := stream.Context()
	if err := authenticate(ctx, monitorKey, s.settings.MonitorSecret); err != nil {
		return err
	}
	denials, stop := s.stats.watch()
	if denials == nil {
		return status.Errorf(codes.ResourceExhausted, "the maximum of %d watches is open", maxWatchers)
	}
	defer stop()
	if err := stream.SendHeader(nil); err != nil { // tells the client that the watch has begun
		return err
	}
	for since, sent := time.Now(), 0; ; {
		var denial *pb.DenialEvent
		select {
		case denial = <-denials:
		case <-ctx.Done():
			return status.FromContextError(ctx.Err()).Err()
		}
		if time.Since(since) >= time.Second {
			since, sent = time.Now(), 0
		}
		p := s.config.Load().policies[denial.Policy]
		if sent == maxWatchRate || p == nil || cmp.Or(r.GetPolicy(), p.name) != p.name ||
			s.mayRead(ctx, p) != nil {
			continue
		}
		sent++
		if err := stream.Send(&pb.WatchResponse{Denial: denial}); err != nil {
			return err
		}
	}
}
