package certs

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/credentials"

	"github.com/leased-io/leased/internal/memnet"
)

const year = 365 * 24 * time.Hour

// logged has what was logged, a line each.
type logged struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (l *logged) Write(line []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(line)
}

func (l *logged) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

func (l *logged) to() *slog.Logger { return slog.New(slog.NewTextHandler(l, nil)) }

func authority(t *testing.T) *Authority {
	t.Helper()
	a, err := NewAuthority(10 * year)
	if err != nil {
		t.Fatal(err)
	}
	return a
}

func issue(t *testing.T, a *Authority, to Subject) string {
	t.Helper()
	if to.Valid == 0 {
		to.Valid = year
	}
	dir := filepath.Join(t.TempDir(), to.Name)
	if err := a.Issue(dir, to); err != nil {
		t.Fatal(err)
	}
	return dir
}

func member(name string) Subject { return Subject{Name: name, Cluster: ClusterName("prod")} }

func open(t *testing.T, dir string, isMember bool, log *slog.Logger) *Store {
	t.Helper()
	if dir == "" {
		return nil
	}
	s, err := Open(dir, isMember, log)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// network connects callers with a function that serves them.
type network struct{ serve func(net.Conn) }

func (n network) connect() (net.Conn, error) {
	lis := memnet.Listen(1 << 16)
	go func() { // it ends with the connection
		if there, err := lis.Accept(); err == nil {
			n.serve(there)
		}
	}()
	return lis.Dial()
}

const timeout = 2 * time.Second

var testPort = Members("raft", func(why string) string { return "no " + why + "\n" })

// echo answers what it reads, once.
func echo(g *Gate) func(net.Conn) {
	return func(raw net.Conn) {
		defer raw.Close()
		conn := g.Server(raw, testPort)
		word := make([]byte, 5)
		if conn.SetDeadline(time.Now().Add(timeout)) != nil {
			return
		}
		if _, err := io.ReadFull(conn, word); err == nil {
			_, _ = conn.Write(word)
		}
	}
}

// TestMembers: two nodes speak if both are members of one cluster, and each side says what is wrong
// if they are not.
func TestMembers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ours, theirs := authority(t), authority(t)
		both := issue(t, ours, member("both"))
		trust(t, both, ours, theirs)
		good := issue(t, ours, member("n1"))
		other := issue(t, ours, Subject{Name: "x1", Cluster: ClusterName("test")})
		foreign := issue(t, theirs, member("f1"))
		for _, tc := range []struct {
			name             string
			caller, called   string // directories; empty: plain text
			optional         bool   // at both
			callers, calleds string // what they say; empty: it works
		}{
			{"members", good, good, false, "", ""},
			{"plain text", "", "", false, "", ""},
			{"both take plain text as well", good, good, true, "", ""},
			{"from plain text to one that takes both", "", good, true, "", "accepted a plain text " +
				"connection"},
			{"from one that takes both to plain text", good, "", true, "", "the peer uses TLS"},
			{"plain text to TLS", "", good, false, "no the peer uses plain text, but this node",
				"the peer uses plain text, but this node requires TLS"},
			{"TLS to plain text", good, "", false, "the peer uses plain text, but this side",
				"the peer uses TLS, but this node uses plain text"},
			{"another cluster", other, good, false, "belongs to a member of another cluster",
				"rejected this side's certificate"},
			{"another CA", foreign, good, false, "was issued by", "rejected this side's certificate"},
			{"another CA that the caller knows", both, foreign, false,
				"it was issued by a CA that the peer does not trust", "was issued by"},
		} {
			var callerLog, calledLog logged
			caller := NewGate(open(t, tc.caller, true, callerLog.to()), tc.optional, callerLog.to())
			called := NewGate(open(t, tc.called, true, calledLog.to()), tc.optional, calledLog.to())
			var got string
			conn, err := caller.Dial(network{echo(called)}.connect, timeout)
			if err == nil {
				_, _ = io.WriteString(conn, "hello") // what it comes to is read
				answer, _ := io.ReadAll(conn)
				got = string(answer)
				_ = conn.Close()
			} else {
				got = err.Error()
			}
			synctest.Wait()
			if tc.callers == "" && got != "hello" || !strings.Contains(got, tc.callers) {
				t.Errorf("%s: the caller got %q, want %q", tc.name, got, tc.callers)
			}
			said := calledLog.String()
			if tc.calleds == "" && said != "" || !strings.Contains(said, tc.calleds) {
				t.Errorf("%s: the other logged %q, want %q", tc.name, said, tc.calleds)
			}
		}
	})
}

// trust has a directory trust these CAs.
func trust(t *testing.T, dir string, all ...*Authority) {
	t.Helper()
	var bundle []byte
	for _, a := range all {
		bundle = append(bundle, a.pem...)
	}
	if err := write(filepath.Join(dir, CAFile), bundle, 0o644); err != nil {
		t.Fatal(err)
	}
}

// TestClients: a client's certificate opens the API and no member's port, and each side says what
// is wrong.
func TestClients(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ours, theirs := authority(t), authority(t)
		n1 := issue(t, ours, member("n1"))
		good := issue(t, ours, Subject{Name: "client"})
		web := issue(t, ours, Subject{Name: "web", Hosts: []string{"web.example"}})
		foreign := issue(t, theirs, Subject{Name: "client"})
		onlyCA := issue(t, ours, Subject{Name: "client"})
		if err := os.Remove(filepath.Join(onlyCA, CertFile)); err != nil {
			t.Fatal(err)
		}
		if err := os.Remove(filepath.Join(onlyCA, KeyFile)); err != nil {
			t.Fatal(err)
		}
		for _, tc := range []struct {
			name, client, node string
			clients, nodes     string
		}{
			{"a client", good, n1, "", ""},
			{"a member", n1, n1, "", ""},
			{"plain text", "", "", "", ""},
			{"without a certificate", onlyCA, n1, "CA certificates: put tls.crt and tls.key beside",
				"didn't provide a certificate"},
			{"plain text to TLS", "", n1, "the node requires TLS", "the peer uses plain text, but this " +
				"node"},
			{"TLS to plain text", good, "", "uses plain text", "the peer uses TLS"},
			{"another CA", foreign, n1, "was issued by", "rejected this side's certificate"},
			{"a certificate for servers", web, n1, "", ""},
		} {
			var log logged
			gate := NewGate(open(t, tc.node, true, log.to()), false, log.to())
			got := callAPI(t, gate, ForClient(open(t, tc.client, false, log.to())))
			if tc.clients == "" && got != "\x00" || !strings.Contains(got, tc.clients) {
				t.Errorf("%s: the client got %q, want %q", tc.name, got, tc.clients)
			}
			said := log.String()
			if tc.nodes == "" && said != "" || !strings.Contains(said, tc.nodes) {
				t.Errorf("%s: the node logged %q, want %q", tc.name, said, tc.nodes)
			}
		}
		var log logged
		gate := NewGate(open(t, n1, true, log.to()), false, log.to())
		raw, err := network{echo(gate)}.connect()
		if err != nil {
			t.Fatal(err)
		}
		conn, _, err := ForClient(open(t, good, false, log.to())).ClientHandshake(t.Context(), "n1", raw)
		if err == nil {
			_, err = conn.Read(make([]byte, 1))
		}
		_ = raw.Close()
		synctest.Wait()
		if said := log.String(); err == nil || !strings.Contains(err.Error(), "or not a member "+
			"certificate") ||
			!strings.Contains(said, "is not a member certificate") {
			t.Errorf("a client's certificate at a member's port: got %v, logged %q", err, said)
		}
	})
}

// callAPI connects as gRPC does, and returns the first byte of the answer or the error.
func callAPI(t *testing.T, gate *Gate, client credentials.TransportCredentials) string {
	t.Helper()
	return callServer(t, func(raw net.Conn) {
		conn, _, err := gate.Credentials().ServerHandshake(raw)
		if err == nil {
			_, _ = conn.Write([]byte{0, 0, 0, 4, 0, 0, 0, 0, 0}) // no settings, as HTTP/2 begins
			_, _ = io.Copy(io.Discard, conn)
		}
	}, client)
}

func callServer(
	t *testing.T, serve func(net.Conn), client credentials.TransportCredentials,
) string {
	t.Helper()
	raw, err := network{func(raw net.Conn) {
		defer raw.Close()
		serve(raw)
	}}.connect()
	if err != nil {
		t.Fatal(err)
	}
	defer synctest.Wait()
	defer raw.Close()
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	conn, _, err := client.ClientHandshake(ctx, "10.0.0.1:7101", raw)
	if err != nil {
		return err.Error()
	}
	go func() { _, _ = io.WriteString(conn, "PRI * HTTP/2.0") }() // it may be refused meanwhile
	first := make([]byte, 1)
	if _, err := conn.Read(first); err != nil {
		return err.Error()
	}
	return string(first)
}

// TestNoFlood: whoever connects again and again, or only looks whether a port is open, does not
// fill the log.
func TestNoFlood(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log logged
		gate := NewGate(open(t, issue(t, authority(t), member("n1")), true, log.to()), false, log.to())
		for range 1000 {
			for _, says := range []string{"", "GET / HTTP/1.1\r\n\r\n", "\x16\x03\x01\x00\x01"} {
				conn, _ := network{echo(gate)}.connect()
				_, _ = io.WriteString(conn, says)
				_ = conn.Close()
			}
		}
		synctest.Wait()
		if n := strings.Count(log.String(), "\n"); n != 1 {
			t.Errorf("%d lines: %.2000s", n, log.String())
		}
	})
}
