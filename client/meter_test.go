package client

import (
	"testing"
	"time"

	"github.com/leased-io/leased/client/internal/fake"
)

func TestMeterOfDebitsPassesTheBudgetByOneDebit(t *testing.T) {
	bubble(t, 3, func(t *testing.T, f *fake.Cluster, c *Client) {
		f.Put("llm", perMinute("tokens", 1000))
		l := open(t, c, "llm")
		m := l.Meter("tokens", 20)
		defer m.Close()
		debit := int64(0)
		for m.Debit(within(t, time.Second), debit) == nil {
			debit = 30 // more than a chunk
		}
		if n := m.Total(); n < 980 || n > 1010 {
			t.Errorf("the stream used %d of 1000, want no more than a debit less a chunk above", n)
		}
	})
}
