package sim

// Fault is a kind of thing that goes wrong.
type Fault int

// The faults, of messages first.
const (
	Lost Fault = iota // of messages, both ways
	Duplicated
	Delayed   // about a window
	Reordered // came after one that was sent later, the same way
	Odd       // a request of a size that nobody needs
	Strange   // a command of the stranger's
	Crash
	Closed
	Suspend
	Late // an offer with a reading from before
	Drift
	Jump // of a wall clock
	Failover
	LostSuffix // an entry that was appended, and lost with its leader
	LateSuffix // one that was committed after its leader was lost
	Pause      // a proposal that sleeps between its stamp and the log
	Sleeper    // one that woke under a later term than its stamp's
	Restore    // from a snapshot
	Change     // of amounts
	Reshape    // of the set of limits
	Deleted
	Created  // again
	Override // of a limit, for a time
	Inherit  // another cluster's place
	Queued   // a request that the leader's queue denies, or withholds credits from
	WANCut   // of a process
	Recalled // a holder's unspent credits
	Credited // an account, or reset
	faults
)

// faultNames are printed by a campaign.
var faultNames = [faults]string{
	"message lost", "message duplicated", "message delayed", "message reordered",
	"adversarial size", "stranger's command", "holder crash", "holder closed", "holder suspend",
	"late reading", "drift change", "wall clock jump", "leader failover", "log suffix lost",
	"log suffix committed late", "proposal pause", "proposal under a later term",
	"snapshot restore", "limits changed", "limits reshaped", "budget deleted", "budget created",
	"limit overridden", "cluster restored from a backup", "request held back by the queue",
	"WAN cut", "credits recalled", "account credited",
}

// String returns the fault's name.
func (f Fault) String() string { return faultNames[f] }

// Counts is how often each fault struck.
type Counts [faults]int64

// count counts a fault.
func (w *world) count(f Fault) { w.struck[f]++ }
