package sim

import (
	"slices"
	"testing"
)

// kept are seeds that have found something: 29 and 1984 refusals of a deposed leader, 166 entries and 1214 a state file that only the page cache had after a kill, 604 and 1102 the judge's own
// mistakes, 10698 a commit that was lost with those who knew of it, 70441 the end of a joint configuration that only those knew who had left, 13293 and 14599 answers of a node whose disk failed
// right after them, 286 a broker that a late call of its earlier process kept out, 5289 and 7245 a node that was woken up without its deadline, 9198 and 13540 a majority of votes for disks that had
// been lost a moment before. What a seed plays changes with the simulator: all but the last five were found by earlier ones, and are just seeds now.
var kept = []uint64{29, 166, 286, 604, 1102, 1214, 1984, 5289, 7245, 9198, 10698, 13293, 13540, 14599, 70441}

// keptReplicated is the same of replicated runs: 1 to 5 a process that led in an epoch of its predecessor, 806 in one that had been given to its predecessor since, 20118 the judge's own mistake,
// 20122 an idle follower that was dropped because another one had called, 3000748 the judge's again: a broker that was put in sync after the second of two power cuts, 603
// the judge's: a record that was lost and written again at its offset, 693 a first segment that went before its log was in use, 16024 one in the middle, 1002817 a leader whose log
// began too late, which its follower went by, 8019119 a first checkpoint that a power cut had ended between its files.
var keptReplicated = []uint64{1, 2, 3, 5, 603, 693, 806, 886, 16024, 20118, 20122, 1002817, 3000748, 8019119}

// keptTiered is the same of tiered runs.
var keptTiered = []uint64{
	1823, // a follower has diverged below its leader's log start offset
	1959, // a follower lags behind its leader's cleaner
	2051, // the entry of an empty log has to reach its end
	2149, // a follower with older metadata misses that tiering was switched off and on
	2499, // a node ends on a full disk, right after retention of the metadata log
	2528, // retention on a full disk, before the first checkpoint
	2661, // an empty leader has a log start offset from a replaced history
	3002, // an empty follower has one, and wants to join the ISR
	3568, // a follower with older metadata could compact beyond the initial upload
	3709, // a rebuild is due right after a fencing is committed
	4133, // the audit is due before the leader knows that its compaction is committed
	4240, // retention has emptied the log of a cleanly elected leader
	4462, // a new leader's log was truncated below its earlier high watermark
}

// keptDiskless is the same of diskless runs.
var keptDiskless = []uint64{
	254, // after an unclean election, both leaders append a retried record at the same offset
}

// keptSick is the same of sick runs.
var keptSick = []uint64{
	12,   // a stalled leader is alone in its ISR, and a healthy replica is in the ELR
	141,  // a stalled follower is in an ISR of two, and a recovering replica is outside
	144,  // a peer reports a broken link to the earlier process of a broker
	186,  // all nodes were slow, and two restart just as that ends
	855,  // every disk takes a second, so followers time out before a new leader has written
	1158, // a voter at a new address keeps asking a patient leader for votes, and cannot hear it
}

func TestKeptSickSeeds(t *testing.T) {
	withSickShare(t, 1, func(t *testing.T) { playKept(t, keptSick) })
}

func TestKeptDisklessSeeds(t *testing.T) {
	withDiskless(t, func(t *testing.T) { playKept(t, keptDiskless) })
}

func TestKeptTieredSeeds(t *testing.T) {
	withTiering(t, func(t *testing.T) { playKept(t, keptTiered) })
}

func TestKeptSeeds(t *testing.T) { playKept(t, kept) }

func TestKeptReplicatedSeeds(t *testing.T) {
	withReplication(t, func(t *testing.T) { playKept(t, keptReplicated) })
}

func playKept(t *testing.T, kept []uint64) {
	for _, n := range kept {
		if r := play(t, n, nil); r.Err != nil {
			t.Errorf("seed %d: %v\n%s", n, r.Err, r.Tail)
		}
	}
}

// isKept reports whether a seed stands for a history with replication, which new draws must not change.
func isKept(seed uint64) bool {
	return slices.Contains(keptReplicated, seed) || slices.Contains(keptTiered, seed)
}
