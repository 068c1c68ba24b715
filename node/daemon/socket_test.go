package daemon

import (
	"context"
	"errors"
	"net"
	"os"
	"syscall"
	"testing"
)

func TestUnixSocket(t *testing.T) {
	t.Chdir(t.TempDir()) // the path of a socket is limited to about 100 bytes
	f := newFixture()
	f.Listen, f.DrainDelay, f.Frontends = nil, 0, f.Frontends[:1]
	f.Frontends[0].Address, f.Frontends[0].MaxConnections = "unix:s", 8
	wantInUse := func(by string) {
		t.Helper()
		if _, err := Start(t.Context(), f.Config); !errors.Is(err, syscall.EADDRINUSE) {
			t.Fatalf("%s: got %v, want %v", by, err, syscall.EADDRINUSE)
		}
		if _, err := os.Lstat("s"); err != nil {
			t.Fatalf("%s was removed: %v", by, err)
		}
	}

	stale, err := net.ListenUnix("unix", &net.UnixAddr{Name: "s"})
	if err != nil {
		t.Fatal(err)
	}
	stale.SetUnlinkOnClose(false)
	if err := stale.Close(); err != nil {
		t.Fatal(err)
	}
	d := f.start(t)
	wantInUse("the socket of a running daemon")
	stopped, cancel := context.WithCancel(t.Context())
	cancel()
	if err := d.Wait(stopped); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Lstat("s"); !errors.Is(err, os.ErrNotExist) {
		t.Fatalf("the socket is left behind: %v", err)
	}

	if err := os.WriteFile("s", nil, 0o600); err != nil {
		t.Fatal(err)
	}
	wantInUse("a regular file")
}

func TestLimitedConnectionsSupportHalfClose(t *testing.T) {
	f := newFixture()
	f.Listen, f.Frontends = nil, f.Frontends[:1]
	f.Frontends[0].Address, f.Frontends[0].MaxConnections = "127.0.0.1:0", 1
	d := &Daemon{cfg: f.Config}
	if err := d.listen(t.Context()); err != nil {
		t.Fatal(err)
	}
	l := d.listeners[0]
	defer l.Close()
	client, err := new(net.Dialer).DialContext(t.Context(), "tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	conn, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if err := (&lingerConn{Conn: conn}).CloseWrite(); err != nil {
		t.Errorf("got %v, want a half-close", err)
	}
}
