package queuedepth

import (
	"slices"
	"sync"
	"time"

	"github.com/leased-io/leased/transport/leasedv1"
)

const (
	// maxTableBytes bounds the estimated memory of a Table, and maxOwnerBytes one owner's share.
	maxTableBytes, maxOwnerBytes = 64 << 20, 16 << 20
	// entryBytes estimates an entry that has its account's map to itself, and groupBytes a group.
	entryBytes, groupBytes = 512, 32
	// maxMerged is the number of groups beyond which Get lowers the resolution of each source.
	maxMerged = 4096
)

// Table has the queues that were reported to the leader. The zero Table is empty. It is safe for
// concurrent use.
type Table struct {
	mu       sync.Mutex
	accounts map[uint64]map[entryID]*entry // by the hash of budget and key; none is empty
	owners   map[Owner]int                 // bytes
	bytes    int
	swept    time.Time
}

// Owner is whose quota an entry uses: a program, and the client for which it reports.
type Owner struct{ Program, Tenant uint64 }

// entryID includes the labels because, with sharing, several sets of labels select one account.
type entryID struct{ source, labels uint64 }

type entry struct {
	owner   Owner
	expires time.Time
	groups  groups
	backlog int64
}

func (e *entry) bytes() int { return entryBytes + groupBytes*len(e.groups) }

// Put replaces a source's queue for the account with a key. It drops a queue that exceeds a quota.
func (t *Table) Put(owner Owner, source uint64, a Account, key string, d *leasedv1.QueueDepth) {
	now, account, id := time.Now(), hash(a.Budget, key), entryID{source, a.id()}
	e := &entry{owner: owner, expires: now.Add(TTL), backlog: int64(d.GetBacklog()),
		groups: decodeGroups(now, d.GetGroups()).compact(MaxGroups)}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.sweepLocked(now)
	t.deleteLocked(account, id)
	if len(e.groups) == 0 && e.backlog == 0 ||
		t.bytes+e.bytes() > maxTableBytes || t.owners[owner]+e.bytes() > maxOwnerBytes {
		return
	}
	if t.bytes == 0 {
		t.accounts, t.owners = map[uint64]map[entryID]*entry{}, map[Owner]int{}
	}
	if t.accounts[account] == nil {
		t.accounts[account] = map[entryID]*entry{}
	}
	t.accounts[account][id] = e
	t.owners[owner] += e.bytes()
	t.bytes += e.bytes()
}

// Get adds up the queues of the account with a key, except those that the sources in omit have
// reported with the labels of a.
func (t *Table) Get(a Account, key string, omit []uint64) *leasedv1.QueueDepth {
	var merged groups
	var backlog int64
	t.mu.Lock()
	now, labels, entries := time.Now(), a.id(), t.accounts[hash(a.Budget, key)]
	for id, e := range entries {
		if now.Before(e.expires) && (id.labels != labels || !slices.Contains(omit, id.source)) {
			merged = append(merged, e.groups.compact(max(1, maxMerged/len(entries)))...)
			backlog += e.backlog
		}
	}
	t.mu.Unlock()
	slices.SortFunc(merged, func(a, b group) int { return a.arrived.Compare(b.arrived) })
	return &leasedv1.QueueDepth{Groups: merged.encode(now), Backlog: uint32(min(backlog, MaxCalls))}
}

// sweepLocked deletes the expired entries, at most once per TTL.
func (t *Table) sweepLocked(now time.Time) {
	if now.Sub(t.swept) < TTL {
		return
	}
	t.swept = now
	for account, entries := range t.accounts {
		for id, e := range entries {
			if !now.Before(e.expires) {
				t.deleteLocked(account, id)
			}
		}
	}
}

func (t *Table) deleteLocked(account uint64, id entryID) {
	entries := t.accounts[account]
	e := entries[id]
	if e == nil {
		return
	}
	t.bytes -= e.bytes()
	if t.owners[e.owner] -= e.bytes(); t.owners[e.owner] == 0 {
		delete(t.owners, e.owner)
	}
	if delete(entries, id); len(entries) == 0 {
		delete(t.accounts, account)
	}
}
