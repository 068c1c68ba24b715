package metering

import (
	"strings"
	"sync"
	"time"

	"github.com/leased-io/leased/client/llm/dialect"
)

const (
	// OpenAI bills a container for each 20 minutes, and Anthropic for at least 5 minutes.
	openAISession, anthropicSession = 20 * time.Minute, 5 * time.Minute
	// maxContainers bounds containerSessions. A forgotten container is charged one more session.
	maxContainers = 16_384
)

// containerSessions remembers until when containers are paid for. The zero value is empty.
type containerSessions struct {
	mu       sync.Mutex
	sessions map[string]containerSession // by container ID
}

type containerSession struct {
	end time.Time
	gb  int64 // only the request that creates a container states its size
}

// billed returns the billed usage of a result, with only the container sessions that it begins. It
// records those sessions, so it must be called once for a result.
func (m *meter) billed(result dialect.Result) dialect.Usage {
	u := m.call.Provider.Billed(m.estimate, result)
	if u.CodeSessions > 0 && result.Containers != "" {
		length := openAISession
		if m.call.Route.Format != dialect.OpenAI {
			length = anthropicSession
		}
		u.CodeSessions = m.engine.containers.use(result.Containers, u.CodeSessions, length)
	}
	return u
}

// use records that containers are in use, and returns the total GB of the sessions that begin.
func (c *containerSessions) use(ids string, gb int64, length time.Duration) (begun int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.sessions == nil || len(c.sessions) >= maxContainers {
		c.sessions = map[string]containerSession{}
	}
	now := time.Now()
	for id := range strings.SplitSeq(ids, ",") {
		s := c.sessions[id]
		if now.Before(s.end) {
			continue
		}
		if now.Sub(s.end) >= length { // otherwise the container has stayed alive
			s.end = now
		}
		s.end, s.gb = s.end.Add(length), max(s.gb, gb)
		c.sessions[id] = s
		begun += s.gb
	}
	return begun
}
