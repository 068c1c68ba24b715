package memnet

import (
	"errors"
	"net"
	"os"
	"testing"
	"testing/synctest"
	"time"
)

func connect(t *testing.T) (client, server net.Conn) {
	t.Helper()
	l, dialed := Listen(16), make(chan error)
	go func() {
		var err error
		client, err = l.Dial()
		dialed <- err
	}()
	server, err := l.Accept()
	if err := errors.Join(err, <-dialed, l.Close()); err != nil {
		t.Fatal(err)
	}
	return client, server
}

// TestStaleTimeout checks that only the current deadline ends a read. Data arrives after a minute.
func TestStaleTimeout(t *testing.T) {
	for name, tt := range map[string]struct{ timeout, want time.Duration }{
		"no deadline":      {0, time.Minute},
		"later deadline":   {time.Hour, time.Minute},
		"earlier deadline": {time.Second, time.Second},
		"past deadline":    {-time.Second, 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				client, server := connect(t)
				began := time.Now()
				if tt.timeout != 0 {
					_ = server.SetDeadline(began.Add(tt.timeout))
				}
				_ = server.(*conn).Conn.SetReadDeadline(began) // the timer of an earlier deadline
				defer time.AfterFunc(time.Minute, func() { _, _ = client.Write([]byte{1}) }).Stop()
				n, err := server.Read(make([]byte, 1))
				took, wantData := time.Since(began), tt.want == time.Minute
				timedOut := errors.Is(err, os.ErrDeadlineExceeded)
				if took != tt.want || (n == 1) != wantData || timedOut == wantData {
					t.Errorf("read %d bytes after %s, want a result after %s: %v", n, took, tt.want, err)
				}
			})
		})
	}
}
