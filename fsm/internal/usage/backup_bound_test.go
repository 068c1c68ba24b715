package usage

import (
	"testing"

	"github.com/leased-io/leased/budget/backup"
)

// A reader must accept every key table that an export can produce.
func TestFullStoreFitsABackupKeyTable(t *testing.T) {
	if keys := MaxBytes / min(keyBytes, entryBytes); 2*keys > backup.MaxDistinctHistoryKeys {
		t.Errorf("a store holds up to %d keys, want at most half of %d", keys,
			backup.MaxDistinctHistoryKeys)
	}
}
