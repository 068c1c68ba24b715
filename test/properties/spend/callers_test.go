package spend

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/leased-io/leased/client/llm"
)

// request is what a caller sends, and how the provider responds.
type request struct {
	team   *team
	api    *api
	stream bool
	prompt string // the JSON fields with the input
	// These are tokens. The input includes what is cached and what is stored. A cap of 0 is none.
	input, cached, output, cap int64
	stored                     storedInput
	items                      int64 // the requests of a batch job; 0 if it is none
	duration                   time.Duration
	overloads                  int    // attempts that get status 503
	fault                      string // of the caller or provider; may be empty
	hiddenReasoning            bool   // a stream has no text until its end
	dense                      bool   // its text has up to a token per byte

	open openWork

	// A cached conversation has an identity, the messages for its next turn, and a thinking budget.
	conversation uint64
	history      string
	thinking     int64
}

// openWork is what the provider does for an open request, beyond its prompt and its cap. The zero
// value is that of a closed request.
type openWork struct {
	kind                    string // an ingredient
	input, output, searches int64  // of the request's own model
	// These are of fallbackModel. Its output is 0 if the request's own model responds.
	fallbackCap, fallbackOutput int64
}

// storedInput is input that a request only refers to. The zero value is none.
type storedInput struct {
	kind, id string // the kind is an ingredient
	tokens   int64
}

func between[T ~int64](rng *rand.Rand, least, most T) T {
	return least + T(rng.Int64N(int64(most-least)+1))
}

func pick[T any](rng *rand.Rand, from ...T) T { return from[rng.IntN(len(from))] }

// fork returns a generator for another goroutine.
func fork(rng *rand.Rand) *rand.Rand { return rand.New(rand.NewPCG(rng.Uint64(), 0)) }

func (q *request) encode() (path, body string) {
	path, body = q.api.path, q.prompt
	if q.cap > 0 {
		body += "," + fmt.Sprintf(q.api.cap, q.cap)
	}
	switch {
	case q.api.provider != "gemini":
		body += fmt.Sprintf(`,"model":%q,"stream":%t`, q.api.model, q.stream)
	case q.stream:
		path += q.api.model + ":streamGenerateContent?alt=sse"
	default:
		path += q.api.model + ":generateContent"
	}
	return path, "{" + body + "}"
}

// caller sends a team's requests, one at a time.
type caller struct {
	*platform
	rng  *rand.Rand
	team *team
	slot int   // of the gateway that it uses
	last *call // the last that succeeded; may be nil
}

// run sends requests until ctx ends. Like an SDK, it retries a failure.
func (c *caller) run(ctx context.Context) {
	for sleep(ctx, between(c.rng, 0, 5*time.Second)) {
		c.chooseGateway()
		requests := 1
		if c.team.bursts {
			requests = pick(c.rng, 0, 8)
		}
		for range requests {
			q, backoff := c.draw(c.team.workload), between(c.rng, 0, time.Second/2)
			first := c.call(q)
			if first.status != http.StatusOK && sleep(ctx, min(first.retryAfter, shortRetry)+backoff) {
				c.count(retry)
				q.overloads, c.slot = 0, (c.slot+1)%len(c.gateways)
				c.call(q)
			}
		}
	}
}

// chooseGateway often keeps the gateway, as a reused connection does.
func (c *caller) chooseGateway() { c.slot = pick(c.rng, c.slot, c.rng.IntN(len(c.gateways))) }

func (c *caller) draw(w workload) request { return c.drawRequest(c.rng, c.team, w, c.last) }

// call sends a request, and waits for a batch job to end.
func (c *caller) call(q request) *call {
	sent := c.send(c.slot, q)
	if sent.status != http.StatusOK || sent.id == "" || sent.process.httpLink.is(linkDown) {
		return sent
	}
	if c.last = sent; q.items > 0 {
		c.pause(q.duration)
		c.chooseGateway()
		c.readJob(c.slot, sent)
	}
	return sent
}

// send makes one call through a gateway, and adds it to the history.
func (p *platform) send(slot int, q request) *call {
	c := &call{request: q, process: p.gateways[slot].Load()}
	p.addCall(c)
	path, body := q.encode()
	if q.items > 0 {
		path, body = c.encodeJob()
	}
	p.do(c, http.MethodPost, path, body)
	return c
}

var objectID = regexp.MustCompile(`"(?:id|responseId)":"([^"]+)"`)

// do sends an HTTP request, and records the response in c.
func (p *platform) do(c *call, method, path, body string) {
	c.from = time.Now()
	defer func() { c.to = time.Now() }()
	timeout := c.duration + time.Hour
	if c.fault == leaveEarly {
		timeout = c.duration * time.Duration(c.input%12+1) / 13 // never at the time of an event
	}
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	r := must(http.NewRequestWithContext(ctx, method, "http://gateway.test"+path,
		strings.NewReader(body)))
	r.Header.Set("Authorization", "Bearer "+p.tokens[c.team])
	r.Header.Set("Content-Type", "application/json")
	r.Header.Set(callHeader, strconv.Itoa(c.index))
	if c.items > 0 { // a job cannot be read after a reload has removed its deployment
		r.Header.Set("X-Leased-Deployment", c.api.provider+".backup")
	}
	resp, err := c.process.callers.RoundTrip(r)
	if err != nil {
		return
	}
	defer resp.Body.Close()
	seconds, _ := strconv.Atoi(resp.Header.Get("Retry-After")) // 0 if there is none
	c.status, c.retryAfter = resp.StatusCode, time.Duration(seconds)*time.Second
	c.rejected = resp.Header.Get(llm.RefusedHeader) != ""
	for lines := bufio.NewScanner(resp.Body); lines.Scan(); {
		c.lastLine = cmp.Or(lines.Text(), c.lastLine)
		if c.id == "" {
			if match := objectID.FindStringSubmatch(c.lastLine); match != nil {
				c.id = match[1]
			}
		}
		if c.fault == leaveAtFinish && strings.Contains(c.lastLine, `"finish_reason":"stop"`) {
			break
		}
	}
}
