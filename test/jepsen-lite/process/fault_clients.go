//go:build linux

package process

import (
	"bytes"
	"fmt"
	"net"
	"syscall"
	"time"
)

// maxFiles is how many files a node may have open. Clients may take half of them.
const maxFiles = 400

// crowd has clients open more connections than the nodes may have files, while one of them
// restarts: it needs new connections from the others.
func (s *stage) crowd(time.Duration) (string, *active) {
	m := s.someNode()
	if !s.calm() || !s.mayHurt(m) {
		return "", nil
	}
	var open []net.Conn
	defer func() {
		for _, conn := range open {
			_ = conn.Close() // nothing was sent
		}
	}()
	dialer := net.Dialer{Timeout: callTimeout}
	for _, other := range s.nodes {
		for range maxFiles {
			if other == m {
				break
			}
			conn, err := dialer.DialContext(s.ctx, "tcp", other.api())
			if err != nil {
				break // it is full
			}
			open = append(open, conn)
		}
	}
	m.proc.kill()
	m.forget()
	err := m.start(s.o, s.logs())
	if err == nil {
		err = s.await(s.ctx, s.o.elect(), m.id+" to follow or lead", func() (bool, string) {
			status, fresh := m.look()
			return fresh && status.Leader != "", "it knows no leader"
		})
	}
	if err != nil {
		s.fail(judgeLiveness, "with %d connections of clients: %v", len(open), err)
	}
	for _, other := range s.nodes {
		if bytes.Contains(s.said(other), []byte(syscall.EMFILE.Error())) {
			s.fail(judgeProcesses, "clients have taken all files of %s", other.id)
		}
	}
	return m.id + " restarts", &active{over: true, outcome: fmt.Sprintf("%d connections", len(open))}
}
