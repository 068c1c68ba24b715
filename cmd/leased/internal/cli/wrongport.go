package cli

import (
	"context"
	"errors"
	"net"
	"os"
	"regexp"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/leased-io/leased/client"
)

// idleProbeTime is how long an idle connection must stay open to show that the server did not
// reject it on accept.
const idleProbeTime = 300 * time.Millisecond

// gRPC keeps only the text of connection errors.
var (
	// closedEarly matches the errors of a connection that was closed before the server sent a frame.
	closedEarly = regexp.MustCompile(
		`(error reading server preface|failed to write client preface|write tcp \S+): ` +
			`.*(EOF|reset by peer|broken pipe|forcibly closed.*|was aborted.*)`)
	// notHTTP2 matches the errors of a server that responds in another protocol.
	notHTTP2 = regexp.MustCompile(`error reading server preface: http2: .*|` +
		`first frame received is not a settings frame`)
)

// isWrongPort reports whether err, the result of a status request, shows that another kind of
// server listens at endpoint. A server that never responds may be a paused or starting node.
func isWrongPort(ctx context.Context, endpoint string, err error) bool {
	switch {
	case status.Code(err) == codes.Unimplemented, notHTTP2.MatchString(err.Error()):
		return true
	case closedEarly.MatchString(err.Error()):
		return waitsForClient(ctx, endpoint)
	}
	return false
}

// waitsForClient reports whether the server keeps an idle connection open and sends nothing. The
// Raft and gossip ports do, and close it only after a request. A node at its connection limit and
// a proxy without a backend close it at once.
func waitsForClient(ctx context.Context, endpoint string) bool {
	if options, _ := ctx.Value(clientOptionsKey{}).([]client.Option); len(options) > 0 {
		return false // the options may replace the network
	}
	began := time.Now()
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", endpoint)
	if err != nil {
		return false
	}
	defer func() { _ = conn.Close() }() // nothing was written
	// A rejection takes one more round trip, about as long as the dial.
	if conn.SetReadDeadline(time.Now().Add(idleProbeTime+time.Since(began))) != nil {
		return false
	}
	_, err = conn.Read(make([]byte, 1))
	return errors.Is(err, os.ErrDeadlineExceeded)
}

func wrongPortError(endpoint string) error {
	return Errorf(ExitUnavailable, "%s accepts connections but is not a node's API address: pass "+
		"the node's --listen address (port 7101 by default) to --endpoints, not its Raft or gossip "+
		"address", endpoint)
}

// describeRequestError returns the text of err with gRPC's handshake errors in plain words.
func describeRequestError(err error) string {
	text := closedEarly.ReplaceAllString(err.Error(),
		"the server closed the connection, as a node does at its --max-connections")
	text = notHTTP2.ReplaceAllString(text, "the server does not use gRPC")
	return strings.Replace(text, " while waiting for connections to become ready", "", 1)
}
