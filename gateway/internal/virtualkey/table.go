package virtualkey

import (
	"time"

	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/client/admin"
)

// table has the keys of one cluster, which bounds their number.
type table struct {
	byHash map[access.TokenHash]*Key
	hashes map[uint64]access.TokenHash // by serial number
}

func newTable() *table {
	return &table{map[access.TokenHash]*Key{}, map[uint64]access.TokenHash{}}
}

func (t *table) apply(page admin.VirtualKeyChanges) {
	for _, serial := range page.Revoked {
		if hash, found := t.hashes[serial]; found {
			delete(t.byHash, hash)
			delete(t.hashes, serial)
		}
	}
	for serial, k := range page.Created {
		key := &Key{Name: k.Name, Hash: k.Hash, Labels: k.Labels, Models: k.Models,
			Batch: k.LowPriority, Files: k.AllowFiles, Batches: k.AllowBatches}
		if k.ExpiresUnix != 0 {
			key.Expires = time.Unix(k.ExpiresUnix, 0)
		}
		t.byHash[k.Hash], t.hashes[serial] = key, k.Hash
	}
}
