package admin

import (
	"context"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/internal/rpc"
)

// confirm reports a committed change, and blocks until the limiters of the client.Client that c
// belongs to know it.
func (c *Client) confirm(ctx context.Context, change rpc.Change) {
	c.cluster.Changes.Report(ctx, change)
}

// change describes the result of a call that edits a budget, or one of its keys if that is set.
func (r PutResult) change(name, key string) rpc.Change {
	c := rpc.Change{Budget: name, Keys: keysOf(key)}
	if !r.Changed && !r.Created && key == "" {
		c.Revision = r.Revision
	}
	return c
}

func changeOfKeys(name string, keys []budget.KeySettings) rpc.Change {
	c := rpc.Change{Budget: name, Keys: make([]string, len(keys))}
	for i := range keys {
		c.Keys[i] = keys[i].Key
	}
	return c
}

func keysOf(key string) []string {
	if key == "" {
		return nil
	}
	return []string{key}
}
