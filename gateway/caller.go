package gateway

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/core/budget"
)

// Each selects the request attribute that identifies an account in a keyed budget. The zero Each
// selects none.
type Each struct {
	by     string
	header string
}

// ParseEach parses key, model, or header:NAME.
func ParseEach(text string) (Each, error) {
	by, header, hasHeader := strings.Cut(text, ":")
	switch {
	case (by == "key" || by == "model") && !hasHeader:
		return Each{by: by}, nil
	case by == "header" && header != "" && strings.IndexFunc(header, notOfHeader) < 0:
		return Each{by: by, header: http.CanonicalHeaderKey(header)}, nil
	}
	return Each{}, fmt.Errorf("%q is not allowed: key, model or header:NAME", text)
}

func notOfHeader(c rune) bool {
	return c > unicode.MaxASCII || c != '-' && c != '_' && !unicode.IsLetter(c) && !unicode.IsDigit(c)
}

// String returns the form that ParseEach accepts.
func (e Each) String() string {
	if e.header != "" {
		return e.by + ":" + e.header
	}
	return e.by
}

// nobody is the account of calls that do not say whose they are: they are limited as well.
const nobody = "unknown"

// ours is how the headers between callers and the gateway begin. They pass neither way.
const ours = "X-Leased-"

// WaitHeader is the request header that sets the maximum wait for capacity, as a duration such as
// 10s or a number of seconds.
const WaitHeader = ours + "Max-Wait"

// caller is what a request says of who sends it.
type caller struct {
	account string
	address string        // at which it has reached the gateway
	wait    time.Duration // for its turn, at most
	body    *body         // nil: it passes through
	charged string        // the account that it was charged to
	key     string        // of the gateway's own, with which it was sent
}

type callerKey struct{}

func callerOf(ctx context.Context) *caller {
	if c, ok := ctx.Value(callerKey{}).(*caller); ok {
		return c
	}
	return &caller{account: nobody}
}

// callerOf returns who sends a request. Where accounts are by model, the account is left out.
func (g *Gateway) callerOf(r *http.Request) *caller {
	c := &caller{
		account: nobody, address: addressFor(r), wait: waitOf(r.Header, g.config.MaxWait),
	}
	switch g.config.Each.by {
	case "key":
		u := *r.URL
		if key := dialect.TakeKey(r.Header.Clone(), &u); key != "" {
			c.account = accountOfKey(key)
		}
	case "header":
		if name := r.Header.Get(g.config.Each.header); isAccount(name) {
			c.account = name
		}
	}
	return c
}

// accountOfKey returns the account of an API key, which does not tell the key.
func accountOfKey(key string) string {
	sum := sha256.Sum256([]byte(key))
	return "key-" + hex.EncodeToString(sum[:12])
}

func isAccount(name string) bool {
	return name != "" && len(name) <= budget.MaxKeyLen && utf8.ValidString(name) &&
		strings.IndexFunc(name, unicode.IsControl) < 0
}

// timeouts are the headers in which SDKs say for how long they wait for an answer, in seconds.
// Python's have the second one.
var timeouts = [...]string{"X-Stainless-Timeout", "X-Stainless-Read-Timeout", "X-Server-Timeout"}

// waitOf returns how long a call may wait: no longer than its caller says, and half as long as its
// SDK waits for an answer. Whoever gets its turn later leaves before it is answered, pays for that,
// and tries again.
func waitOf(h http.Header, most time.Duration) time.Duration {
	if asked, ok := askedWait(h.Get(WaitHeader)); ok {
		most = min(most, asked)
	}
	for _, name := range timeouts {
		if seconds, ok := secondsOf(h.Get(name)); ok {
			most = min(most, seconds/2)
		}
	}
	return most
}

// askedWait reads a WaitHeader.
func askedWait(text string) (time.Duration, bool) {
	if asked, err := time.ParseDuration(text); err == nil {
		return max(asked, 0), true
	}
	return secondsOf(text)
}

func secondsOf(text string) (time.Duration, bool) {
	n, err := strconv.ParseFloat(text, 64)
	if err != nil || !(n >= 0) || n > 1e6 {
		return 0, false
	}
	return time.Duration(n * float64(time.Second)), true
}
