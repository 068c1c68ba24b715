package llm

import (
	"bytes"
	"io"
	"net/http"
	"sync"

	"github.com/leased-io/leased/client/llm/dialect"
)

// Some servers refuse to be asked for the usage of a stream: older ones, and Azure by the version
// of its API. A caller who has not asked cannot know why its call is refused.

// maxUnasked bounds the addresses that are remembered because they refuse the question.
const maxUnasked = 1024

// unasked has the addresses that are not asked any more.
type unasked struct {
	mu  sync.Mutex
	are map[string]struct{}
}

func (u *unasked) has(address string) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	_, is := u.are[address]
	return is
}

func (u *unasked) add(address string) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.are == nil || len(u.are) >= maxUnasked {
		u.are = make(map[string]struct{})
	}
	u.are[address] = struct{}{}
}

// asksInVain reports whether an answer refuses the call for our question alone. Then the call is as
// its caller has made it, and can be sent again: nothing was done for it.
func (c *metered) asksInVain(r *http.Request, resp *http.Response) bool {
	if c.request.AskUsage.IsZero() || c.body.again == nil ||
		resp.StatusCode != http.StatusBadRequest && resp.StatusCode != http.StatusUnprocessableEntity ||
		!bytes.Contains(startOf(resp), []byte("stream_options")) {
		return false
	}
	again, err := c.body.again()
	if err != nil {
		return false
	}
	c.body.first, c.request.AskUsage = again, dialect.Edit{}
	return true
}

// maxRefusal is how much is read of the body of a refusal.
const maxRefusal = 64 << 10

// startOf returns the beginning of an answer's body, which stays whole.
func startOf(resp *http.Response) []byte {
	start, err := io.ReadAll(io.LimitReader(resp.Body, maxRefusal))
	rest := io.Reader(resp.Body)
	if err != nil {
		rest = failing{err}
	}
	resp.Body = joined{io.MultiReader(bytes.NewReader(start), rest), resp.Body}
	return start
}
