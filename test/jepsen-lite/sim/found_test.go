package sim

import "testing"

// TestFound replays schedules that exposed a bug in the simulation or the trace checker.
func TestFound(t *testing.T) {
	for what, line := range map[string]string{
		// The process's clock was ahead of the nodes', and was taken for the first line of a
		// replica's file that began after it.
		"a recorder's clock goes back": "close=10m0s dup=177 failover=8m30s holders=3 insist=15s " +
			"length=25m0s limits=requests:20/1m0s local=true loss=174 overload=107 " +
			"patience=1m0s replicas=3 seed=1795336476288 slow=54",
		// The wall clock alone told of a suspend, and was read before a lease was over for an
		// offer after it.
		"a suspend is hidden by a late reading": "change=12.5s close=14.5s crash=14s delete=17s " +
			"dup=339 failover=14s holders=6 insist=250ms late=408 length=21s " +
			"limits=requests:26/1s local=true loss=111 odd=160 overload=91 patience=250ms " +
			"replicas=2 reshape=12.5s seed=29 slow=106 suspend=13s",
		// A debt moved to a limit with another period, and was repaid after the edit was reverted.
		"a repaid debt returns with its limit": "blocking=true change=8s delete=34s " +
			"direct=166.666666ms drift=5000 dup=119 exact=235 failover=6s holders=48 insist=10ms " +
			"late=67 legacy=true length=30s limits=requests:54/1s loss=37 odd=7 overload=246 " +
			"patience=250ms queue=98 replicas=3 reserve=275 reshape=10s restore=16s seed=58 " +
			"sleep=46 slow=25 suspend=1s upgrade=1ns",
		// The holder forgave a debt while no limit had its name, and the checker expected it back.
		"a debt outlives its limit": "change=7m0s crash=5m0s delete=10m0s drift=100000 dup=204 " +
			"errands=15s exact=715 holders=4 insist=15s late=675 legacy=true length=22m0s " +
			"limits=requests:3/1m0s,tokens:34/1m0s loss=54 odd=212 overload=63 patience=15s replicas=2 " +
			"reserve=768 reshape=19m30s restore=8m30s seed=35 sleep=112 strange=2m30s upgrade=1ns",
		// The simulated queue denied the retry of a request that was granted before the upgrade.
		"a retry spans the upgrade": "blocking=true children=true delete=50s direct=1.25s " +
			"drift=5000 dup=217 failover=1m12.5s holders=3 insist=1.25s legacy=true length=2m5s " +
			"limits=requests:7/5s/burst=7 loss=298 overload=57 patience=1.25s queue=136 " +
			"replicas=3 restore=35s seed=20270336 suspend=20s upgrade=1m4.001581733s",
		// Checkpoints omitted tombstones, so the checker treated a removed limit's lease as expired.
		"a checkpoint follows a deletion": "change=8m30s delete=6m0s failover=6m30s holders=3 " +
			"insist=15s length=24m0s limits=requests:9/1m0s loss=221 overload=42 patience=15s " +
			"recall=12s replicas=3 reshape=20m0s seed=1 suspend=9m0s verify=true",
	} {
		o, err := ParseOptions(line)
		if err != nil {
			t.Fatal(err)
		}
		for _, record := range []bool{false, true} {
			if _, _, finding, err := Examine(o, record); err != nil || finding.Reason != "" {
				t.Errorf("%s: %s, %v\nreplay: %s", what, finding.Text, err, o.Replay())
			}
		}
	}
}
