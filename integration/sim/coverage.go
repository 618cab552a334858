package sim

import (
	"fmt"
	"reflect"
	"strings"
	"unicode"
)

// Coverage counts what has happened: an invariant that holds where nothing happens says nothing. Every field is a count.
type Coverage struct {
	Seeds, Repeated                                      int // played; played again, with the same trace
	Events, Ticks                                        int
	Sent, Delivered, Dropped, Doubled, Late              int // messages
	Elections, Terms                                     int // leaders that were elected; terms that began
	Entries, Ignored                                     int // committed; of those, decided for another place
	ConfChanges, Joints                                  int // committed
	Governed, ByHand, Replaced, Retired                  int // runs; requests of operators; voters that another took the place of; nodes that never came back
	Crashes, CrashesInWrites, Stops, Restarts            int
	Wipes, Joins                                         int
	Pauses, Jumps, Cuts, SlowDisks, DiskErrors, DiskFull int
	ControlledStops                                      int
	Fenced, Unfenced, FencedAfterSilence                 int // brokers; the last: by a leader that had answered them before
	NodesEnded                                           int // by an error of their disk
	SnapshotsWritten, SnapshotsInstalled                 int
	Asked, Answered, Refused, NotController, Unanswered  int // requests
	Published, ImagesCompared                            int
	FirstImages                                          int // incarnations that published

	LeaderChanges, ISRShrinks, ISRGrows, Proposals int // of partitions that are replicated
	Sessions, ReplicaCuts, Truncations, RecordsCut int // of followers
	RecordsAppended, RecordsAcked, RecordsRead     int
	Duplicates, MemoryLosses                       int
	Transactions, LateBatches                      int // that were decided; of one that was over, and refused
	Reassignments, Drains, Moves                   int // asked for; nodes that were to lead or have nothing; partitions that began to move
	Damaged, Mended                                int // replicas

	Rejoins, JoinsRefused, DisksReturned, VotesRegained           int // of nodes whose disk was replaced
	OnlyCopiesLost, OnlyCopiesReturned, LossesAccepted            int // partitions
	NewAddresses, AddressesFound                                  int
	Outages, RebuildsStarted, RebuildsCompleted, ReturnsInRebuild int

	UnlistedNodes, FirstNodeWarmReturns, FirstNodeColdReturns int // empty nodes that could bootstrap a second cluster
	SecondClustersStopped, ForgedClaims                       int

	// Tiered runs.
	ObjectsAdded, ObjectsReplaced, Trims, InitialUploads              int // commits of the catalog
	ObjectsDeleted, OrphansDeleted                                    int
	RecordsCompacted, TombstonesRemoved, GapsUploaded                 int
	BucketReads, Rewinds                                              int // of consumers
	FollowersAtTieredEnd, HeldLeaders                                 int
	LeadersBehindBucket, LeadersDivergedFromBucket, LostMarkers       int // that the bucket has put right
	StoreErrors, StoreStalls, StoreOutages                            int
	LatePuts, LateDeletes                                             int // after their error, or the end of their process
	CatalogFailovers, CatalogRecordsCompacted                         int
	CatalogMessagesLost, CatalogMessagesDoubled, RequestsFenced       int
	DeleteRecords, SwitchedOn, SwitchedOff, TopicsDeleted, Isolations int

	// Diskless runs.
	PointersAcked, AckedByFollowers, AckedInTransactions int // batches
	PointersRepeated, PointersExpired                    int // that a leader had already; of too old a storage epoch
	MemoryWaits, BypassWaits, LateCalls                  int
	FollowerReads, FollowerBucketReads                   int
	SharedObjects, SharedPutTwice                        int
	LateSharedPuts, LateSharedDeletes                    int
	StorageEpochs, SweptDuringFaults                     int
	SweptBesideDeadReplica, UncleanWithPointers          int // whose log had pointers beyond the catalog's end
	DisklessOn, DisklessOff                              int // of topics in use
	HangingTransactions, DanglingPointers                int // that the operator has removed after a loss

	// Sick runs.
	SickRuns, Episodes, SlowRaftWrites, StaleBrokers                int
	SteppedAside, SteppedAsideInStorm, TwoSteppedAside, Returned    int // brokers
	MarkedLeftISR, MarkedRejoinedISR                                int // replicas
	SlowDiskTrials, StarvedTrials, SlowNetworkTrials                int // in which writes had to resume, and did
	StalledDiskTrials, UnreachableTrials, CutLinkTrials             int
	AllSlowTrials, BusyTrials, ShortStallTrials                     int
	SidestepsAfterStorm, ElectionsWithSlowVoter, SlowNodesTakenBack int // trials

	Uneventful int // runs without a change of a leader or of an in-sync set, in spite of all
}

// Add adds what another run has counted.
func (c *Coverage) Add(o Coverage) {
	to, from := reflect.ValueOf(c).Elem(), reflect.ValueOf(o)
	for n := range to.NumField() {
		to.Field(n).SetInt(to.Field(n).Int() + from.Field(n).Int())
	}
}

// missingFromTiered names what some hundred tiered runs must have exercised, and these have not.
func (c Coverage) missingFromTiered() []string {
	return c.missing(
		"ObjectsReplaced", "Trims", "InitialUploads", "OrphansDeleted", "TombstonesRemoved", "GapsUploaded",
		"BucketReads", "FollowersAtTieredEnd", "LeadersBehindBucket", "LatePuts", "CatalogRecordsCompacted",
		"LeadersDivergedFromBucket", "RequestsFenced", "DeleteRecords", "SwitchedOff", "TopicsDeleted",
	)
}

// missingFromDiskless is the same for diskless runs.
func (c Coverage) missingFromDiskless() []string {
	return c.missing(
		"AckedByFollowers", "AckedInTransactions", "PointersRepeated", "PointersExpired", "MemoryWaits", "BypassWaits",
		"LateCalls", "FollowerBucketReads", "SharedPutTwice", "LateSharedPuts", "LateSharedDeletes",
		"SweptBesideDeadReplica", "UncleanWithPointers", "DisklessOn", "DisklessOff", "LeadersBehindBucket",
		"LeadersDivergedFromBucket", "RecordsCompacted", "InitialUploads", "Trims", "TopicsDeleted",
	)
}

// missingFromSick is the same for sick runs.
func (c Coverage) missingFromSick() []string {
	return c.missing(
		"SlowRaftWrites", "StaleBrokers", "SteppedAsideInStorm", "Returned", "MarkedLeftISR", "SlowDiskTrials",
		"StarvedTrials", "SlowNetworkTrials", "StalledDiskTrials", "UnreachableTrials", "CutLinkTrials",
		"AllSlowTrials", "BusyTrials", "ShortStallTrials", "SidestepsAfterStorm", "ElectionsWithSlowVoter",
		"SlowNodesTakenBack",
	)
}

// trialsOf returns the counter of an ailment's trials.
func (c *Coverage) trialsOf(a ailment) *int {
	return [ailments]*int{
		slowDisk: &c.SlowDiskTrials, starvedCPU: &c.StarvedTrials, slowNetwork: &c.SlowNetworkTrials,
		stalledDisk: &c.StalledDiskTrials, unreachable: &c.UnreachableTrials, cutLink: &c.CutLinkTrials,
		allSlow: &c.AllSlowTrials, onlyBusy: &c.BusyTrials, shortStall: &c.ShortStallTrials,
	}[a]
}

func (c Coverage) missing(names ...string) (missing []string) {
	for _, name := range names {
		if reflect.ValueOf(c).FieldByName(name).Int() == 0 {
			missing = append(missing, words(name))
		}
	}
	return missing
}

// String lists all counts, a zero too.
func (c Coverage) String() string {
	var b strings.Builder
	v := reflect.ValueOf(c)
	for n := range v.NumField() {
		fmt.Fprintf(&b, "%-22s %12d\n", words(v.Type().Field(n).Name), v.Field(n).Int())
	}
	return b.String()
}

// words takes a field's name apart.
func words(name string) string {
	var b strings.Builder
	for n, r := range name {
		if n > 0 && unicode.IsUpper(r) {
			b.WriteByte(' ')
		}
		b.WriteRune(unicode.ToLower(r))
	}
	return b.String()
}
