package doctor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"

	"github.com/leased-io/leased/cmd/leased/internal/display"
	"github.com/leased-io/leased/internal/certs"
	"github.com/leased-io/leased/internal/overview"
	"github.com/leased-io/leased/node"
)

const (
	// lookupTimeout bounds one DNS lookup, and joinTimeout a connection to another node.
	lookupTimeout = 3 * time.Second
	joinTimeout   = time.Second
	// diskWrites is how many synced writes are tried, within diskTimeout.
	diskWrites  = 20
	diskTimeout = 3 * time.Second
)

// CheckHost checks that a node with this configuration could run on this machine.
func CheckHost(ctx context.Context, cfg node.Config) []Check {
	return slices.Concat(checkPorts(ctx, cfg), checkNames(ctx, cfg), checkJoin(ctx, cfg),
		checkDataDir(cfg), checkSpace(freeSpace(nearestExisting(cfg.DataDir))), checkClock(clockSynced()),
		checkCertificate(cfg))
}

// checkClock checks that the wall clock is synchronized. Only calendar windows and certificates
// depend on it.
func checkClock(synced, known bool) []Check {
	switch {
	case !known:
		return nil
	case !synced:
		return []Check{finding("clocks", "", "this machine's wall clock is not synchronized",
			"run chrony, systemd-timesyncd or another NTP client")}
	}
	return []Check{passed("clocks", "this machine's wall clock is synchronized")}
}

// checkSpace checks the free space for the data directory.
func checkSpace(free uint64, known bool) []Check {
	switch {
	case !known:
		return nil
	case free < overview.MinFreeBytes:
		return []Check{finding("space", "",
			fmt.Sprintf("%d MB are free for the data directory", free/1e6),
			"free up disk space: a node exits when its disk is full")}
	}
	return []Check{passed("space", fmt.Sprintf("%d GB are free for the data directory", free/1e9))}
}

// nearestExisting returns dir, or its closest ancestor that exists.
func nearestExisting(dir string) string {
	for {
		_, err := os.Stat(dir)
		missing := errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR)
		parent := filepath.Dir(dir)
		if !missing || parent == dir {
			return dir
		}
		dir = parent
	}
}

// checkPorts briefly binds each of the node's addresses.
func checkPorts(ctx context.Context, cfg node.Config) (checks []Check) {
	free := 0
	for _, p := range []struct{ network, address, flag string }{
		{"tcp", cfg.ListenAPI, "--listen"}, {"tcp", cfg.ListenRaft, "--raft-listen"},
		{"tcp", cfg.ListenGossip, "--gossip-listen"}, {"udp", cfg.ListenGossip, "--gossip-listen"},
		{"tcp", cfg.ListenHTTP, "--http-listen"},
	} {
		if p.address == "" || p.network == "udp" && cfg.TLSDir != "" && !cfg.TLSOptional {
			continue
		}
		err := tryListen(ctx, p.network, p.address)
		_, unresolved := errors.AsType[*net.DNSError](err)
		text, fix := "", "choose another address with "+p.flag
		switch {
		case err == nil || unresolved: // see checkNames
			free++
			continue
		case errors.Is(err, syscall.EADDRINUSE):
			text, fix = "is in use by another program", "stop that program, or "+fix
		case errors.Is(err, syscall.EADDRNOTAVAIL):
			text = "is not an address of this machine"
		case errors.Is(err, fs.ErrPermission):
			text = "is not permitted for this user"
		default:
			text = "cannot be used (" + display.OneLine(err) + ")"
		}
		checks = append(checks, finding("ports", "",
			fmt.Sprintf("%s %s %s", p.address, strings.ToUpper(p.network), text), fix))
	}
	return orPassed(checks, "ports", display.Count(free, "port")+" available")
}

func tryListen(ctx context.Context, network, address string) error {
	if network == "udp" {
		conn, err := (&net.ListenConfig{}).ListenPacket(ctx, network, address)
		if err == nil {
			err = conn.Close()
		}
		return err
	}
	lis, err := (&net.ListenConfig{}).Listen(ctx, network, address)
	if err == nil {
		err = lis.Close()
	}
	return err
}

// advertisedHosts returns the hosts at which other nodes reach this one.
func advertisedHosts(cfg node.Config) (hosts []string) {
	for _, at := range [][2]string{{cfg.AdvertiseAPI, cfg.ListenAPI},
		{cfg.AdvertiseRaft, cfg.ListenRaft}, {cfg.AdvertiseGossip, cfg.ListenGossip}} {
		host, _, _ := net.SplitHostPort(at[0])
		own, _, _ := net.SplitHostPort(at[1])
		if host = cmp.Or(host, cfg.AdvertiseHost, own); host != "" && !slices.Contains(hosts, host) {
			hosts = append(hosts, host)
		}
	}
	return hosts
}

// checkNames resolves the names of this node and of those that it joins.
func checkNames(ctx context.Context, cfg node.Config) (checks []Check) {
	hosts := advertisedHosts(cfg)
	own := len(hosts)
	for _, address := range cfg.Join {
		if host, _, _ := net.SplitHostPort(address); !slices.Contains(hosts, host) {
			hosts = append(hosts, host)
		}
	}
	names := 0
	for i, host := range hosts {
		if net.ParseIP(host) != nil {
			continue
		}
		names++
		within, cancel := context.WithTimeout(ctx, lookupTimeout)
		_, err := net.DefaultResolver.LookupHost(within, host)
		cancel()
		fix := "add a DNS record for it, or correct --join"
		if i < own {
			fix = "add a DNS record for it, or correct this node's addresses: the node waits until " +
				"the name resolves"
		}
		if err != nil {
			checks = append(checks, finding("names", "", fmt.Sprintf("%q does not resolve", host), fix))
		}
	}
	if len(checks) == 0 && names > 0 {
		return []Check{passed("names", display.Count(names, "name")+" resolved")}
	}
	return checks
}

// checkReach finds a node that advertises a loopback address but is to join a remote one.
func checkReach(cfg node.Config) []Check {
	remote := ""
	for _, address := range cfg.Join {
		host, _, _ := net.SplitHostPort(address)
		if ip := net.ParseIP(host); ip != nil && !ip.IsLoopback() {
			remote = address
		}
	}
	for _, host := range advertisedHosts(cfg) {
		if ip := net.ParseIP(host); remote != "" && ip != nil && ip.IsLoopback() {
			return []Check{finding("join", "", remote+" cannot reach this node, which is at "+host,
				"listen on a non-loopback address, or set --advertise-host")}
		}
	}
	return nil
}

// checkJoin tries to connect to one of the nodes to join. During bootstrap, none may be running
// yet.
func checkJoin(ctx context.Context, cfg node.Config) []Check {
	if unreachable := checkReach(cfg); len(unreachable) > 0 {
		return unreachable
	}
	for _, address := range cfg.Join {
		if address == cfg.ListenGossip || address == cfg.AdvertiseGossip {
			continue
		}
		conn, err := (&net.Dialer{Timeout: joinTimeout}).DialContext(ctx, "tcp", address)
		if err == nil {
			_ = conn.Close() // nothing was sent
			return []Check{passed("join", address+" is reachable")}
		}
	}
	switch {
	case len(cfg.Join) == 0:
		return nil
	case cfg.BootstrapExpect == 0:
		return []Check{finding("join", "", "no node responds at "+strings.Join(cfg.Join, ", "),
			"start a member there, open its gossip port, or correct --join")}
	}
	return []Check{passed("join", "no other node is running yet")}
}

// checkDataDir checks which node owns the data directory, and measures its disk.
func checkDataDir(cfg node.Config) (checks []Check) {
	dir := cfg.DataDir
	id, err := os.ReadFile(filepath.Join(dir, "node-id"))
	bolt := filepath.Join(dir, "raft.db")
	if stored := strings.TrimSpace(string(id)); err == nil && cfg.ID != "" && stored != cfg.ID {
		checks = append(checks, finding("data", "", fmt.Sprintf("%s belongs to node %q, not to %q",
			dir, stored, cfg.ID), "correct --id or --data-dir"))
	} else if damage := node.VerifyDataDir(cfg); damage != nil {
		text, fix, _ := strings.Cut(display.OneLine(damage), ". ")
		checks = append(checks, finding("data", "", text, fix))
	} else if _, err := os.Stat(bolt); err == nil {
		db, err := bbolt.Open(bolt, 0o600, &bbolt.Options{ReadOnly: true, Timeout: time.Millisecond})
		switch {
		case errors.Is(err, bolterrors.ErrTimeout):
			checks = append(checks, finding("data", "", dir+" is in use by a running node",
				"stop that node, or choose another directory with --data-dir"))
		case errors.Is(err, fs.ErrPermission):
			checks = append(checks, finding("data", "", bolt+" belongs to another user",
				"start the node as that user, or make this user the owner of "+dir+" (chown -R)"))
		case err != nil:
			checks = append(checks, finding("data", "", bolt+" cannot be read ("+display.OneLine(err)+")",
				"restore the file, or remove the member and let it rejoin with an empty data directory"))
		default:
			_ = db.Close() // nothing was written
		}
	}
	median, worst, err := measureDisk(dir)
	if err != nil {
		return append(checks, finding("disk", "", "cannot write to "+dir+" ("+display.OneLine(err)+")",
			"grant this user write permission, free up disk space, or choose another "+
				"directory with --data-dir"))
	}
	if text := diskProblem(median, worst); text != "" {
		return append(checks, finding("disk", "", text, diskFix))
	}
	return append(checks, passed("disk", fmt.Sprintf("a synced write in %s takes %.1f ms", dir,
		float64(median.Microseconds())/1000)))
}

// measureDisk returns the latency of synced writes in dir, or in its closest existing ancestor.
func measureDisk(dir string) (median, worst time.Duration, err error) {
	dir = nearestExisting(dir)
	if info, err := os.Stat(dir); err == nil && !info.IsDir() {
		return 0, 0, fmt.Errorf("%s is not a directory", dir)
	}
	f, err := os.CreateTemp(dir, ".leased-doctor-*")
	if err != nil {
		return 0, 0, err
	}
	defer func() { err = errors.Join(err, f.Close(), os.Remove(f.Name())) }()
	var took []time.Duration
	for began := time.Now(); len(took) < diskWrites && time.Since(began) < diskTimeout; {
		at := time.Now()
		if _, err := f.Write(make([]byte, 4096)); err != nil {
			return 0, 0, err
		}
		if err := f.Sync(); err != nil {
			return 0, 0, err
		}
		took = append(took, time.Since(at))
	}
	slices.Sort(took)
	return took[len(took)/2], took[len(took)-1], nil
}

// checkCertificate reads the certificates as the node would, and compares them with its addresses.
func checkCertificate(cfg node.Config) (checks []Check) {
	hosts := advertisedHosts(cfg)
	if cfg.TLSDir == "" {
		for _, host := range hosts {
			if ip := net.ParseIP(host); host != "localhost" && (ip == nil || !ip.IsLoopback()) {
				return []Check{finding("tls", "", "TLS is disabled: any host on the network of "+host+
					" can read and change all data", "create certificates with 'leased cert'")}
			}
		}
		return []Check{passed("tls", "plaintext traffic does not leave this machine")}
	}
	store, err := certs.Open(cfg.TLSDir, true, slog.New(slog.DiscardHandler))
	if err != nil {
		return []Check{finding("tls", "", display.OneLine(err),
			"correct the files, or create new ones with 'leased cert'")}
	}
	if warning := store.Warning(); warning != "" {
		text, fix, _ := strings.Cut(warning, ": ")
		checks = append(checks, finding("tls", "", text, fix))
	}
	for _, host := range hosts {
		if !store.HasHost(host) {
			checks = append(checks, finding("tls", "", "the certificate in "+cfg.TLSDir+" is not valid "+
				"for "+host,
				"create a certificate for this host with 'leased cert': third-party clients verify "+
					"the host name"))
		}
	}
	return orPassed(checks, "tls", "the certificate is valid for "+strings.Join(hosts, ", "))
}
