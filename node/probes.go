package node

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/internal/browserguard"
)

// httpTimeout bounds how long a probe may take to be sent, and to be answered.
const httpTimeout = 5 * time.Second

// startProbes serves the answers that supervisors and balancers ask for over HTTP:
//
//   - /livez: the process works. It is for restarting a node, which helps against nothing else.
//   - /readyz: calls can be decided here or are forwarded to the leader, and the cluster may do
//     without another node. Some of the node's conditions fail it: see health.go.
//
// It also serves /metrics, for Prometheus, and a page for people at /. All of it is there in plain
// text and, if the node has certificates, by TLS.
func (n *Node) startProbes(ctx context.Context) error {
	if n.cfg.ListenHTTP == "" {
		return nil
	}
	lis, err := n.listenWhenNamed(ctx, "HTTP", flagHTTP, n.cfg.ListenHTTP)
	if err != nil {
		return err
	}
	mux := http.NewServeMux()
	mux.HandleFunc("GET /livez", n.probe(func() error { return nil }))
	mux.HandleFunc("GET /readyz", n.probe(n.ready))
	mux.Handle("GET /metrics", n.metrics.Handler())
	n.addPage(mux)
	n.probes = &http.Server{
		Handler:     encrypted(guarded(mux, browserguard.New(lis.Addr(), n.cfg.AllowedHosts))),
		ConnContext: withConn,
		ReadTimeout: httpTimeout, WriteTimeout: httpTimeout, IdleTimeout: httpTimeout,
	}
	n.httpAddress = lis.Addr().String()
	n.serving.Go(func() {
		if err := n.probes.Serve(gated{lis, n.gate}); !errors.Is(err, http.ErrServerClosed) {
			n.fail(fmt.Errorf("HTTP on %s: %w", n.httpAddress, err))
		}
	})
	return nil
}

// guarded keeps a web page from reading the cluster's state through DNS rebinding. Probers choose
// any Host, and learn little.
func guarded(next http.Handler, guard *browserguard.Guard) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if err := guard.CheckRead(r); err != nil && r.URL.Path != "/livez" && r.URL.Path != "/readyz" {
			http.Error(w, err.Error(), http.StatusForbidden)
			return
		}
		next.ServeHTTP(w, r)
	})
}

// probe responds with the problem and status 503, or with "ok". Critical conditions that do not
// fail the probe follow as warnings.
func (n *Node) probe(problem func() error) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "text/plain; charset=utf-8")
		text := "ok\n"
		if err := problem(); err != nil {
			w.WriteHeader(http.StatusServiceUnavailable)
			text = err.Error() + "\n"
		}
		for _, c := range n.conditions() {
			if summary := c.Summary(); summary != "" && !strings.Contains(text, summary) {
				text += "warning: " + summary + "\n"
			}
		}
		_, _ = io.WriteString(w, text) // the prober may have gone
	}
}

// ready returns why no call can be decided through this node; nil if calls can.
func (n *Node) ready() error {
	if reason := n.outOfService(); reason != "" {
		return errors.New(reason)
	}
	switch leader, _ := n.Leader(); {
	case n.committer.closing.Load():
		return errors.New("this node is shutting down")
	case n.members.isRemoved():
		return errors.New("this node is no longer a member")
	case leader == "":
		return errors.New("no leader is known")
	case !n.members.votes():
		return errors.New("this node has joined, but is not a voter yet")
	case !n.hasReplayed():
		return errors.New("this node is still applying its log")
	}
	return nil
}

// hasReplayed reports whether the node has applied the commands that its log had when it started. A
// leader decides nothing before that. So whoever restarts one node after the other has to wait for
// it. Commands that were overwritten since do not count.
func (n *Node) hasReplayed() bool {
	if n.replayed.Load() {
		return true
	}
	applied := uint64(0)
	n.fsm.View(func(s *fsm.State) { applied = s.Index() })
	last, err := n.data.Logs.LastIndex()
	done := applied >= n.lastCommand || err == nil && last < n.lastCommand
	n.replayed.Store(done)
	return done
}

// lastCommandOf returns the index of the last entry of a log that the state machine will apply; 0:
// there is none.
func lastCommandOf(log raft.LogStore) uint64 {
	index, err := log.LastIndex()
	for ; err == nil && index > 0; index-- {
		var entry raft.Log
		if err = log.GetLog(index, &entry); err == nil && entry.Type == raft.LogCommand {
			return index
		}
	}
	return 0
}

// HTTPAddr returns where the node serves HTTP; empty if it does not.
func (n *Node) HTTPAddr() string { return n.httpAddress }
