package objects

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/client/admin"
)

const (
	// indexWait bounds how long the index delays a request that can go on without it.
	indexWait = time.Second
	// indexTimeout bounds any other call to the cluster. It outlasts an election.
	indexTimeout = 5 * time.Second
	// flushInterval separates the batches of queued changes, which limits their log entries.
	flushInterval = 100 * time.Millisecond
	// maxBackoff bounds the delay before a failed batch is retried, which doubles with each failure.
	maxBackoff = 5 * time.Second
	// maxQueued bounds the changes that wait for the cluster. Further ones are dropped.
	maxQueued = 16 << 10
	// maxCached bounds the cached entries, and cacheTTL their age while the cluster responds.
	// Entries expire because other gateways delete objects.
	maxCached, cacheTTL = 1 << 15, time.Minute
	// absenceTTL is short, because another gateway may be about to record the object.
	absenceTTL = time.Second
)

// Index is a gateway's access to the cluster's index of object owners. It is safe for concurrent
// use.
type Index struct {
	admin   *admin.Client
	log     *slog.Logger
	queue   chan access.ObjectOwner
	dropped atomic.Int64
	cache   *lru.Cache[uint64, cachedEntry]
}

// NewIndex returns an index. The caller must call Run.
func NewIndex(cluster *admin.Client, log *slog.Logger) *Index {
	cache, _ := lru.New[uint64, cachedEntry](maxCached) // the size is valid
	return &Index{admin: cluster, log: log, cache: cache,
		queue: make(chan access.ObjectOwner, maxQueued)}
}

// Run sends the queued changes until ctx ends, and then tries once more.
func (x *Index) Run(ctx context.Context) {
	var batch []access.ObjectOwner
	delay := flushInterval
	for ctx.Err() == nil {
		if len(batch) == 0 {
			select {
			case <-ctx.Done():
			case change := <-x.queue:
				batch = append(batch, change)
			}
		}
		batch = x.dequeue(batch)
		if err := x.send(ctx, indexTimeout, batch); err == nil {
			batch, delay = nil, flushInterval
		} else if ctx.Err() == nil {
			delay = min(2*delay, maxBackoff)
			x.log.Warn("cannot record the owners of stored objects yet",
				"count", len(batch), "retry_in", delay, "error", err)
		}
		x.logDropped()
		select {
		case <-ctx.Done():
		case <-time.After(delay):
		}
	}
	if batch = x.dequeue(batch); x.send(context.WithoutCancel(ctx), indexWait, batch) == nil {
		batch = nil
	}
	x.dropped.Add(int64(len(batch) + len(x.queue)))
	x.logDropped()
}

func (x *Index) dequeue(batch []access.ObjectOwner) []access.ObjectOwner {
	for len(x.queue) > 0 && len(batch) < maxQueued {
		batch = append(batch, <-x.queue)
	}
	return batch
}

func (x *Index) enqueue(changes ...access.ObjectOwner) {
	for _, change := range changes {
		x.remember(change)
		select {
		case x.queue <- change:
		default:
			x.dropped.Add(1)
		}
	}
}

func (x *Index) logDropped() {
	if n := x.dropped.Swap(0); n > 0 {
		x.log.Error("cannot record the owners of stored objects: lists will omit them", "count", n)
	}
}

func (x *Index) send(ctx context.Context, limit time.Duration, set []access.ObjectOwner) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	return x.admin.SetObjectOwners(ctx, set)
}

// find returns the entries of providers' IDs by their hashes, and the start of the index.
func (x *Index) find(
	ctx context.Context, limit time.Duration, ids ...string,
) (_ map[uint64]access.ObjectOwner, sinceUnix int64, _ error) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	hashes := make([]uint64, len(ids))
	for i, id := range ids {
		hashes[i] = indexHash(id)
	}
	found, err := x.admin.FindObjectOwners(ctx, hashes)
	owners := make(map[uint64]access.ObjectOwner, len(found.Owners))
	for _, o := range found.Owners {
		owners[o.Object] = o
	}
	return owners, found.SinceUnix, err
}

// lookUp returns the entries of providers' IDs, from the cache if it can. An object that is not
// indexed has an entry without an owner. If the cluster does not respond within limit, expired
// entries are used, and the error is nil if every ID has one. A limit of 0 reads only the cache.
func (x *Index) lookUp(
	ctx context.Context, limit time.Duration, ids ...string,
) (map[string]access.ObjectOwner, error) {
	entries, cached := map[string]access.ObjectOwner{}, true
	var missing []string
	for _, id := range ids {
		c, found := x.cache.Get(indexHash(id))
		entries[id], cached = c.ObjectOwner, cached && found
		if time.Now().After(c.expires) {
			missing = append(missing, id)
		}
	}
	if len(missing) == 0 || limit == 0 {
		return entries, nil
	}
	if cached {
		limit = indexWait
	}
	owners, _, err := x.find(ctx, limit, missing...)
	switch {
	case err != nil && cached:
		for _, id := range missing {
			if ctx.Err() == nil { // renew the entry, so that an outage does not delay every request
				x.cache.Add(indexHash(id), cachedEntry{entries[id], time.Now().Add(cacheTTL)})
			}
		}
		return entries, nil
	case err != nil:
		x.log.Warn("cannot read the owners of stored objects", "error", err)
		return entries, err
	}
	for _, id := range missing {
		e := owners[indexHash(id)]
		e.Object = indexHash(id)
		entries[id] = e
		x.remember(e)
	}
	return entries, nil
}

// cachedEntry caches an absence if it has no owner.
type cachedEntry struct {
	access.ObjectOwner
	expires time.Time
}

func (x *Index) remember(e access.ObjectOwner) {
	ttl := cacheTTL
	if e.Owner == 0 {
		ttl = absenceTTL
	}
	x.cache.Add(e.Object, cachedEntry{e, time.Now().Add(ttl)})
}
