// Package sabotage names the bugs of the metadata quorum that the simulator must find (integration/sim). They are planted as those of the log are: see log/sabotage.
package sabotage

import "ottla/log/sabotage"

// Bug is a planted bug, by the name that OTTLA_SABOTAGE gives it.
type Bug = sabotage.Bug

// On tells whether the bug is planted in this process.
func On(b Bug) bool { return sabotage.On(b) }

const (
	// VoteBeforePersist: term and vote are written without waiting for the disk.
	VoteBeforePersist Bug = "vote-before-persist"
	// CommitUnflushed: entries are taken for stored before they are flushed.
	CommitUnflushed Bug = "commit-unflushed"
	// StaleProposal: an entry that was decided for another place, or in another term, is applied.
	StaleProposal Bug = "stale-proposal"
	// KeepSpeculation: what was decided on top of a dropped proposal stays.
	KeepSpeculation Bug = "keep-speculation"
	// SnapshotWithoutLearners: a snapshot forgets who learns.
	SnapshotWithoutLearners Bug = "snapshot-without-learners"
	// TwoVotersAtOnce: two voters are added one after the other, without a joint configuration.
	TwoVotersAtOnce Bug = "two-voters-at-once"
	// WipedVotesAgain: a node that lost its disk comes back under its old raft id.
	WipedVotesAgain Bug = "wiped-votes-again"
	// SkipDelta: a change of configs is not told to subscribers.
	SkipDelta Bug = "skip-delta"
	// EmptiedNodeVotes: a node with a new disk gets the vote of its old one before it has the log.
	EmptiedNodeVotes Bug = "emptied-node-votes"
	// EmptiedNodeLeads: a replica on a new disk inherits the lost one's place in the ISR or the ELR.
	EmptiedNodeLeads Bug = "emptied-node-leads"
	// FirstNodeBootstrapsAgain: the first node, back with an empty disk, takes writes beside its cluster.
	FirstNodeBootstrapsAgain Bug = "first-node-bootstraps-again"
	// MembersRefuseToStart: a node with data does not start if another cluster answers at a seed.
	MembersRefuseToStart Bug = "members-refuse-to-start"
	// UnlistedNodeBootstraps: a node that is not in its own --join list counts itself as a founder.
	UnlistedNodeBootstraps Bug = "unlisted-node-bootstraps"
	// SlownessEmptiesISR: a broker that steps aside leaves an ISR, however few replicas remain.
	SlownessEmptiesISR Bug = "slowness-empties-isr"
	// SlowAmongSlowStepsAside: a slow broker steps aside although its peers are as slow.
	SlowAmongSlowStepsAside Bug = "slow-among-slow-steps-aside"
	// BusyStepsAside: a broker steps aside although its load explains its latency.
	BusyStepsAside Bug = "busy-steps-aside"
)

// Bugs lists all of them.
var Bugs = []Bug{
	VoteBeforePersist, CommitUnflushed, StaleProposal, KeepSpeculation, SnapshotWithoutLearners, TwoVotersAtOnce,
	WipedVotesAgain, SkipDelta, EmptiedNodeVotes, EmptiedNodeLeads,
	FirstNodeBootstrapsAgain, MembersRefuseToStart, UnlistedNodeBootstraps,
	SlownessEmptiesISR, SlowAmongSlowStepsAside, BusyStepsAside,
}
