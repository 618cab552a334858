//go:build sabotage

package sim

import (
	"slices"
	"strings"
	"testing"
	"time"

	"ottla/controller/sabotage"
	tiering "ottla/internal/storage/sabotage"
	replication "ottla/replica/sabotage"
)

// patience is how many seeds a planted bug may live through, if -seeds does not say.
const patience = 2000

// finds is the invariant that each bug offends.
var finds = map[sabotage.Bug]string{
	sabotage.VoteBeforePersist:        "VotesAreDurableBeforeTheyAreTold",
	sabotage.CommitUnflushed:          "CommitNeverRunsAheadOfDurableMajority",
	sabotage.StaleProposal:            "DeltasLeadFromImageToImage",
	sabotage.KeepSpeculation:          "LeadersDecideOnTheirLog",
	sabotage.SnapshotWithoutLearners:  "SnapshotsKnowEveryMember",
	sabotage.TwoVotersAtOnce:          "MembersChangeOneAtATime",
	sabotage.WipedVotesAgain:          "RaftIDsAreNeverUsedAgain",
	sabotage.EmptiedNodeVotes:         "NewVotersHaveTheLog",
	sabotage.EmptiedNodeLeads:         "NoEmptyReplicaIsElected",
	sabotage.FirstNodeBootstrapsAgain: "SecondClustersTakeNoWrites",
	sabotage.MembersRefuseToStart:     "NodesWithDataStart",
	sabotage.UnlistedNodeBootstraps:   "OneClusterIsBootstrapped",
	sabotage.SkipDelta:                "DeltasLeadFromImageToImage",

	sabotage.SlownessEmptiesISR:      "SteppingAsideKeepsTheISR",
	sabotage.SlowAmongSlowStepsAside: "OnlySickNodesStepAside",
	sabotage.BusyStepsAside:          "OnlySickNodesStepAside",

	tiering.TierIgnoresDivergence: "TheBucketWins",
	tiering.TierUploadsUnstable:   "OnlyDecidedRecordsAreUploaded",
	tiering.TierAnnouncesEarly:    "OnlyTieredRecordsLeaveTheLog",
	tiering.TierFloorIgnoresOpen:  "OpenUploadsAreNoOrphans",
	tiering.CatalogIgnoresClaim:   "OldClaimsChangeNothing",
	tiering.DeleteBeforeJournal:   "JournaledObjectsExist",
	tiering.SweepAboveFloor:       "OpenUploadsAreNoOrphans",
	tiering.ForgetSpanningAborts:  "ConsumersSeeWhatWasDecided",
	tiering.SkipCleanObjects:      "SupersededRecordsStayGone",
	tiering.CleanedTooEarly:       "SupersededRecordsStayGone",

	tiering.WriteIgnoresFailedPut:     "PointersLeadToStoredRecords",
	tiering.WriteAcksUncommitted:      "AcknowledgedRecordsAreOnAllDisks",
	tiering.WriteOvertakesRetry:       "ProducersAreRemembered",
	tiering.WriteOvertakesUpload:      "RecordsKeepTheirOrder",
	tiering.SweepAsksOnlyISR:          "ReferredObjectsExist",
	tiering.SweepAcceptedEpoch:        "ReferredObjectsExist",
	replication.AcceptExpiredPointers: "ReferredObjectsExist",
}

// TestPlantedBugsAreFound plants each bug in turn: its invariant must find it.
func TestPlantedBugsAreFound(t *testing.T) {
	findAll(t, slices.DeleteFunc(slices.Clone(sabotage.Bugs), func(bug sabotage.Bug) bool {
		return slices.Contains(bugsOfSickness, bug)
	}))
}

// bugsOfSickness show only in sick runs.
var bugsOfSickness = []sabotage.Bug{
	sabotage.SlownessEmptiesISR, sabotage.SlowAmongSlowStepsAside, sabotage.BusyStepsAside,
}

// TestPlantedBugsOfSicknessAreFound does the same to sick runs.
func TestPlantedBugsOfSicknessAreFound(t *testing.T) {
	withSickShare(t, 1, func(t *testing.T) { findAll(t, bugsOfSickness) })
}

// TestPlantedBugsOfReplicationAreFound does the same to replicated runs.
func TestPlantedBugsOfReplicationAreFound(t *testing.T) {
	withSickShare(t, 0, func(t *testing.T) {
		findAll(t, append([]sabotage.Bug{sabotage.EmptiedNodeLeads}, replication.Bugs...))
	})
}

// TestPlantedBugsOfTieringAreFound does the same to tiered runs.
func TestPlantedBugsOfTieringAreFound(t *testing.T) {
	withTiering(t, func(t *testing.T) {
		findAll(t, append([]sabotage.Bug{
			tiering.TierIgnoresDivergence, tiering.TierUploadsUnstable, tiering.TierAnnouncesEarly,
			tiering.TierFloorIgnoresOpen,
		}, slices.Concat(tiering.Catalog, tiering.Objects)...))
	})
}

// TestPlantedBugsOfDisklessTopicsAreFound does the same to diskless runs.
func TestPlantedBugsOfDisklessTopicsAreFound(t *testing.T) {
	withDiskless(t, func(t *testing.T) {
		findAll(t, append(slices.Concat(tiering.Write, tiering.Sweep), replication.AcceptExpiredPointers))
	})
}

func findAll(t *testing.T, bugs []sabotage.Bug) {
	patience := uint64(patience)
	if *seeds > 0 {
		patience = uint64(*seeds)
	}
	for _, bug := range bugs {
		t.Run(string(bug), func(t *testing.T) {
			t.Setenv("OTTLA_SABOTAGE", string(bug))
			began := time.Now()
			for n := range patience {
				r := play(t, *seed+n, nil)
				if r.Err == nil {
					continue
				}
				first, _, _ := strings.Cut(r.Err.Error(), "\n")
				t.Logf("seed %d (%s): %s", *seed+n, time.Since(began).Round(time.Millisecond), first)
				if strings.HasPrefix(first, finds[bug]) {
					return
				}
			}
			t.Errorf("%s has not found it in %d seeds", finds[bug], patience)
		})
	}
}
