package deferred

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"strings"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/internal/spend"
)

// batchID returns the ID of a batch job's reservation in a budget. kind is "job" if name is the
// provider's ID of the job, and "file" if it is that of the input file.
func batchID(budget, host, kind, name string) client.ReservationID {
	return hashID(strings.Join([]string{"batch job", budget, host, kind, name}, "\x00"))
}

// responseID returns the ID of a background response's n-th reservation. It includes the model, so
// that a process finds the reservation only if it uses the same price as the one that created it.
func responseID(key responseKey, model string, n int) client.ReservationID {
	return hashID(fmt.Sprintf("background response %q %q %q %d", key.host, key.id, model, n))
}

// ledgerID returns the name in the spend ledger of the work that has an ID at a provider.
func ledgerID(kind, host, id string) spend.JobID {
	sum := sha256.Sum256(fmt.Appendf(nil, "spend of %s %q %q", kind, host, id))
	return spend.JobID(sum[:16])
}

// shareID returns the name in the spend ledger of a batch job's n-th share.
func shareID(job spend.JobID, n int) spend.JobID {
	if n == 0 {
		return job
	}
	return ledgerID(fmt.Sprint("share ", n), "", hex.EncodeToString(job[:]))
}

// reconciledKey returns the key in Tracker.jobEnded of a job's money.
func reconciledKey(id spend.JobID) client.ReservationID { return client.ReservationID(id[:]) }

func hashID(text string) client.ReservationID {
	sum := sha256.Sum256([]byte(text))
	return client.ReservationID(hex.EncodeToString(sum[:16]))
}
