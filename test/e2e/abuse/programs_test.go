//go:build linux && nightly

package abuse

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"sync"
	"time"

	"google.golang.org/grpc"

	"github.com/leased-io/leased/internal/certs"
	"github.com/leased-io/leased/transport/leasedv1"
)

var programs = []program{
	{"unread", "ten streams of full batches, and no answer is read", 128 << 20, alone, unread},
	{"sessions", "sessions are opened in a loop", 640 << 20, alone, sessions},
	{"hoard", "leases are asked for, and never returned", 64 << 20, shared, hoard},
	{"idle", "10,000 idle connections", 288 << 20, alone, idle},
	{"others", "requests in the name of others' sessions", 128 << 20, alone, others},
	{"halfopen", "connections that say nothing", 128 << 20, alone, halfOpen},
	{"malformed", "messages that are too large, and noise", 64 << 20, alone, malformed},
	{"tiny", "the smallest calls, as fast as they go", 128 << 20, alone, tiny},
	{"messages", "the smallest calls on a stream, as fast as they go", 128 << 20, alone, messages},
	{"streams", "10,000 streams that are not used", 128 << 20, alone, streams},
	{"watchers", "a thousand watches of a thousand budgets, unread", 64 << 20, alone, watchers},
	{"unfinished", "4,000 messages that are begun and not finished", 384 << 20, alone, unfinished},
	{"reconnect", "connects and hangs up in a loop", 64 << 20, alone, reconnect},
	{"keys", "random keys in short sessions, and budgets that there are not", 256 << 20, alone, keys},
	{"decisions", "32 full batches of direct decisions at a time, never confirmed", 256 << 20, alone,
		decisions},
	{"lists", "a thousand budgets are listed in a loop", 128 << 20, alone, lists},
	{"hellos", "TLS connections are begun in a loop, and not finished", 128 << 20, encrypted, hellos},
	// A node lets a small heap grow by 32 MiB between garbage collections.
	{calmProgram, "a program that only computes", 32 << 20, alone, calm},
}

const (
	batch = 512
	// calmProgram runs beside the cluster that is left in peace.
	calmProgram = "calm"
)

func dial(address string) *grpc.ClientConn {
	var store *certs.Store
	if dir := os.Getenv(certsEnv); dir != "" {
		var err error
		if store, err = certs.Open(dir, false, slog.New(slog.DiscardHandler)); err != nil {
			panic(err) // the test has made them
		}
	}
	conn, err := grpc.NewClient(address, grpc.WithTransportCredentials(certs.ForClient(store)))
	if err != nil {
		panic(err) // the address is a node's
	}
	return conn
}

// open opens a batch of sessions.
func open(
	ctx context.Context, to leasedv1.LeasesClient, budget string,
) ([]*leasedv1.OpenSessionResult, error) {
	req := &leasedv1.OpenSessionsRequest{}
	for range batch {
		req.Requests = append(req.Requests, &leasedv1.OpenSessionRequest{Budget: budget})
	}
	resp, err := to.OpenSessions(ctx, req)
	return resp.GetResults(), err
}

func unread(ctx context.Context, leader string) error {
	var sending sync.WaitGroup
	for range 10 {
		sending.Go(func() {
			leases := leasedv1.NewLeasesClient(dial(leader))
			opened, err := open(ctx, leases, goodBudget)
			for seq := uint64(1); err == nil; {
				var stream leasedv1.Leases_ExchangeClient
				stream, err = leases.Exchange(ctx)
				for sent := err; sent == nil; seq++ {
					acquire := &leasedv1.AcquireBatchRequest{}
					for _, s := range opened {
						acquire.Requests = append(acquire.Requests, &leasedv1.AcquireRequest{
							Session: s.GetResponse().GetSession(), Revision: s.GetResponse().GetRevision(),
							Seq: seq, Asks: []*leasedv1.Ask{{Need: 1, Want: 1}}})
					}
					sent = stream.Send(&leasedv1.ExchangeRequest{Id: seq,
						Call: &leasedv1.ExchangeRequest_Acquire{Acquire: acquire}})
				}
			}
		})
	}
	sending.Wait()
	return nil
}

func sessions(ctx context.Context, leader string) error {
	leases := leasedv1.NewLeasesClient(dial(leader))
	opened, refusals := 0, 0
	for {
		got, err := open(ctx, leases, goodBudget)
		for _, s := range got {
			if s.GetResponse() != nil {
				opened++
			} else if refusals++; refusals == 1 {
				fmt.Println("after", opened, "sessions:", s.GetFailure().GetMessage())
			}
		}
		if err != nil && refusals == 0 {
			refusals++
			fmt.Println("after", opened, "sessions:", err)
		}
	}
}

func hoard(ctx context.Context, leader string) error {
	leases := leasedv1.NewLeasesClient(dial(leader))
	s, err := leases.OpenSession(ctx, &leasedv1.OpenSessionRequest{Budget: sharedBudget})
	if err != nil {
		return err
	}
	for seq := uint64(1); ; seq++ {
		_, _ = leases.Acquire(ctx, &leasedv1.AcquireRequest{Session: s.GetSession(), Seq: seq,
			Revision: s.GetRevision(), Asks: []*leasedv1.Ask{{Need: 1, Want: 1000}}})
	}
}

// preface is how a client of HTTP/2 begins, with settings that change nothing.
const preface = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\x00\x00\x00\x04\x00\x00\x00\x00\x00"

func idle(_ context.Context, leader string) error {
	var open []net.Conn
	for range 10_000 {
		conn, err := net.Dial("tcp", leader)
		if err != nil {
			fmt.Println("after", len(open), "connections:", err)
			break
		}
		if _, err := io.WriteString(conn, preface); err == nil {
			open = append(open, conn)
		}
	}
	select {} // until it is killed
}

func halfOpen(_ context.Context, leader string) error {
	for {
		var open []net.Conn
		for range 1000 {
			if conn, err := net.Dial("tcp", leader); err == nil {
				open = append(open, conn)
			}
		}
		<-time.After(time.Second)
		for _, conn := range open {
			_ = conn.Close()
		}
	}
}

func malformed(ctx context.Context, leader string) error {
	leases := leasedv1.NewLeasesClient(dial(leader))
	large := &leasedv1.OpenSessionRequest{Budget: string(make([]byte, 8<<20))}
	for {
		_, _ = leases.OpenSession(ctx, large)
		conn, err := net.Dial("tcp", leader)
		if err != nil {
			continue
		}
		_, _ = io.WriteString(conn, preface+string(large.GetBudget()[:1<<16]))
		_ = conn.Close()
	}
}

// reconnect makes a call on each of its connections.
func reconnect(ctx context.Context, leader string) error {
	for {
		conn := dial(leader)
		_, _ = leasedv1.NewClusterClient(conn).Status(ctx, &leasedv1.StatusRequest{})
		_ = conn.Close()
	}
}

// hellos says the first words of TLS, always the same ones, which cost a node a handshake's work.
func hellos(ctx context.Context, leader string) error {
	side, other := net.Pipe()
	go func() {
		_ = tls.Client(side, &tls.Config{InsecureSkipVerify: true}).HandshakeContext(ctx)
	}()
	hello := make([]byte, 1<<14)
	n, err := other.Read(hello)
	if err != nil {
		return err
	}
	for {
		conn, err := net.Dial("tcp", leader)
		if err != nil {
			continue
		}
		_, _ = conn.Write(hello[:n])
		_ = conn.(*net.TCPConn).CloseWrite()
		go func() {
			_, _ = io.Copy(io.Discard, conn)
			_ = conn.Close()
		}()
	}
}

func calm(context.Context, string) error {
	for { //nolint:staticcheck // it only computes
	}
}
