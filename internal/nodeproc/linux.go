//go:build linux

package nodeproc

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"
)

// clockTick is the unit of times in /proc: USER_HZ is 100 on every Linux.
const clockTick = 10 * time.Millisecond

// reserveTCP binds a socket with SO_REUSEADDR and does not listen on it. Linux then skips the port
// when it picks one for port 0 or for an outgoing connection, but lets a server that names the port
// listen on it: Go's listeners set SO_REUSEADDR too.
func reserveTCP(context.Context) (Port, error) {
	fd, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
	if err != nil {
		return Port{}, err
	}
	release := sync.OnceValue(func() error { return syscall.Close(fd) })
	err = errors.Join(syscall.SetsockoptInt(fd, syscall.SOL_SOCKET, syscall.SO_REUSEADDR, 1),
		syscall.Bind(fd, &syscall.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}}))
	if err != nil {
		return Port{}, errors.Join(err, release())
	}
	bound, err := syscall.Getsockname(fd)
	if err != nil {
		return Port{}, errors.Join(err, release())
	}
	return Port{fmt.Sprint("127.0.0.1:", bound.(*syscall.SockaddrInet4).Port), release}, nil
}

// cpuTime returns the CPU time of a running process.
func cpuTime(pid int) (used time.Duration, known bool) {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return 0, false
	}
	// The second field is the program's name in parentheses, which may contain spaces. Of those after
	// it the 12th and 13th are the times in user mode and in the kernel.
	fields := strings.Fields(string(stat[strings.LastIndexByte(string(stat), ')')+1:]))
	if len(fields) < 13 {
		return 0, false
	}
	for _, field := range fields[11:13] {
		ticks, err := strconv.ParseInt(field, 10, 64)
		if err != nil {
			return 0, false
		}
		used += time.Duration(ticks) * clockTick
	}
	return used, true
}
