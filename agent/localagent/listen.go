package localagent

import (
	"context"
	"errors"
	"net"
	"os"
	"sync"
)

// Listen is daemon.Config.Listen for a local agent. A Unix socket gets mode 0600, and closing it
// removes only its own file: if the directory was deleted, the path may belong to the next agent.
func Listen(ctx context.Context, network, address string) (net.Listener, error) {
	l, err := new(net.ListenConfig).Listen(ctx, network, address)
	socket, ok := l.(*net.UnixListener)
	if !ok {
		return l, err
	}
	created, err := os.Lstat(address)
	if err != nil {
		return nil, errors.Join(err, l.Close())
	}
	_ = os.Chmod(address, 0o600) // the directory is private in any case
	socket.SetUnlinkOnClose(false)
	return &socketListener{l, sync.OnceFunc(func() {
		if current, err := os.Lstat(address); err == nil && os.SameFile(created, current) {
			_ = os.Remove(address) // or else the next agent removes it
		}
	})}, nil
}

type socketListener struct {
	net.Listener
	unlink func()
}

// Close implements net.Listener.
func (l *socketListener) Close() error {
	l.unlink()
	return l.Listener.Close()
}
