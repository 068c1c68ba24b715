package cli

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"time"

	"github.com/leased-io/leased/internal/textfile"
)

// The default data directories of the embedded nodes, relative to the working directory.
const (
	AgentDataDir       = "leased-agent"
	GatewayDataDir     = "leased-gateway"
	ThrottleKitDataDir = "leased-throttlekit"
)

const (
	// addressFile has the API address of an embedded node, whose port is random by default.
	addressFile = "api-address"
	// maxAddressBytes is more than any IP address with a port takes.
	maxAddressBytes = 64
	// standaloneDialTimeout bounds the check of a loopback address.
	standaloneDialTimeout = 100 * time.Millisecond
)

// PublishAddress writes the API address of an embedded node to its data directory, and returns the
// function that deletes the file. Errors are ignored, because the file only serves a hint.
func PublishAddress(dataDir, address string) (remove func()) {
	if _, err := netip.ParseAddrPort(address); err != nil || dataDir == "" { // as for a Unix socket
		return func() {}
	}
	path := filepath.Join(dataDir, addressFile)
	_ = os.WriteFile(path, []byte(address), 0o600)
	return func() { _ = os.Remove(path) }
}

// standaloneHint names the running agent or gateway that has its default data directory in the
// working directory, or returns "". Commands never use its node on their own, because they may be
// meant for a cluster that is down.
func standaloneHint(ctx context.Context) string {
	for _, process := range []struct{ name, dir string }{
		{"gateway", GatewayDataDir}, {"agent", AgentDataDir}, {"agent", ThrottleKitDataDir},
	} {
		text, _ := textfile.Read(filepath.Join(process.dir, addressFile), nil, maxAddressBytes)
		address, err := netip.ParseAddrPort(string(text))
		if err != nil || !address.Addr().IsLoopback() {
			continue
		}
		// A process that was killed has left its file behind.
		dialer := net.Dialer{Timeout: standaloneDialTimeout}
		if conn, err := dialer.DialContext(ctx, "tcp", address.String()); err == nil {
			_ = conn.Close()
			return fmt.Sprintf("for the standalone %s in %s, pass --endpoints %s", process.name,
				process.dir, address)
		}
	}
	return ""
}
