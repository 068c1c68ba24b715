package deferred

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"strings"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/internal/spend"
)

// maxDerivedHolds bounds a series of holds whose IDs derive from that of a job or a response.
const maxDerivedHolds = 16

// recordID returns the name in the spend ledger of the work that has an ID at a provider.
func recordID(kind kind, host, id string) spend.JobID {
	sum := sha256.Sum256(fmt.Appendf(nil, "spend of %s %q %q", kind, host, id))
	return spend.JobID(sum[:16])
}

// shareID returns the name in the spend ledger of a record's n-th share.
func shareID(record spend.JobID, n int) spend.JobID {
	if n == 0 {
		return record
	}
	return recordID(kind(fmt.Sprint("share ", n)), "", hex.EncodeToString(record[:]))
}

// jobHoldID returns the ID of a job's hold in a budget, if no record names that hold. The name is
// the provider's ID of the "job", or of its input "file" while release 0.5.0 submits it.
func jobHoldID(budget, host, object, name string) client.ReservationID {
	return hashID(strings.Join([]string{"batch job", budget, host, object, name}, "\x00"))
}

// recountHoldIDs returns the IDs that Tracker.count tries in order. It needs several, because the
// ID of a hold that has ended cannot be reused for two minutes.
func recountHoldIDs(budget, host, job string) []client.ReservationID {
	ids := []client.ReservationID{jobHoldID(budget, host, "job", job)}
	for n := 1; n < maxDerivedHolds; n++ {
		ids = append(ids, jobHoldID(budget, host, fmt.Sprint("recount ", n), job))
	}
	return ids
}

// responseHoldIDs returns the IDs under which release 0.5.0 stores the holds of a response.
func responseHoldIDs(host, id, model string) (ids []client.ReservationID) {
	for n := range maxDerivedHolds {
		ids = append(ids, hashID(fmt.Sprintf("background response %q %q %q %d", host, id, model, n)))
	}
	return ids
}

func hashID(text string) client.ReservationID {
	sum := sha256.Sum256([]byte(text))
	return client.ReservationID(hex.EncodeToString(sum[:16]))
}
