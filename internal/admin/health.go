package admin

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/base/retry"
)

// Kinds of Finding. They are part of the JSON output of `ottla cluster health`.
const (
	KindNoQuorum       = "no_quorum"        // no node reaches a leader of the metadata quorum
	KindIsolated       = "isolated"         // the node that was asked reaches none, but others do
	KindVoterDown      = "voter_down"       // the quorum's leader does not hear from a voter
	KindVotersChanging = "voters_changing"  // the quorum does not have its intended voters yet
	KindJoining        = "joining"          // a node has begun to join, and has not registered yet
	KindUnavailable    = "unavailable"      // a partition has no leader
	KindDown           = "down"             // a broker is fenced, or unregistered but still a replica
	KindUnreachable    = "unreachable"      // a broker counts as live but does not answer this client
	KindDamaged        = "damaged"          // a replica is corrupt and no other one is in sync
	KindRepairing      = "repairing"        // corrupt replicas are being fetched again
	KindCatchingUp     = "catching_up"      // replicas of a live broker are out of sync
	KindCopying        = "copying"          // a reassignment is copying replicas to a broker
	KindUncompacted    = "uncompacted"      // compaction of a replica fails
	KindDrained        = "drained"          // a broker is drained
	KindDecommissioned = "decommissioned"   // a broker is being decommissioned
	KindOldNode        = "old_node"         // a node runs the cluster from before `ottla cluster recover`
	KindOldNodeStopped = "old_node_stopped" // a notice: such a node has run, and has stopped
	KindSecondCluster  = "second_cluster"   // a cluster that was recovered from this one runs beside it
	KindNotFinalized   = "not_finalized"    // a notice: features of a new version wait for finalization

	KindGrowing            = "growing"              // topics are about to get more replicas, or are getting them
	KindWaiting            = "waiting"              // a reassignment waits; a notice if only balancing or leaderships do
	KindCoordinatorFailed  = "coordinator_failed"   // a coordinator cannot load a partition of its internal topic
	KindDeadLettersFailing = "dead_letters_failing" // a broker cannot write a share group's dead letters
	KindDiskFailing        = "disk_failing"         // a log directory is full, stalled or offline
	KindCoordinatorFull    = "coordinator_full"     // a notice: a coordinator refuses requests at a memory limit
)

// Finding is one problem in a cluster, or one operation in progress.
type Finding struct {
	Kind       string   `json:"kind"`
	Node       int32    `json:"node"` // -1: no node in particular
	Partitions []string `json:"partitions"`
	// SecondsLeft estimates the time to recovery at the current rate; nil if there is no estimate.
	SecondsLeft *float64 `json:"seconds_left"`
	// Message states the problem, its effect and the next step.
	Message string `json:"says"`
	// Notice marks a finding that does not make the cluster unhealthy.
	Notice bool `json:"notice,omitempty"`
}

// Problems counts the findings that are not notices.
func Problems(findings []Finding) (n int) {
	for _, f := range findings {
		if !f.Notice {
			n++
		}
	}
	return n
}

// Seeds says how to reach a cluster. The health check makes its own clients, one for each node
// that it asks, because a shared client would route requests to nodes that are dead.
type Seeds struct {
	Addresses []string
	Options   []kgo.Opt // for every client, apart from its seed brokers and context
}

// CheckHealth returns the cluster's problems, the most severe first, and then notices. Without
// a metadata quorum that is the only finding, because all other metadata is then out of date.
func CheckHealth(ctx context.Context, seeds Seeds) ([]Finding, error) {
	entry, err := firstToAnswer(ctx, seeds)
	if err != nil {
		return nil, err
	}
	defer entry.close()
	quorum, err := checkQuorum(ctx, seeds, entry)
	if err != nil || quorum.via == nil {
		return quorum.findings, err
	}
	via := quorum.via
	defer via.close()
	if !via.isBroker {
		if len(quorum.findings) > 0 {
			return quorum.findings, nil
		}
		return nil, fmt.Errorf("the metadata quorum has a leader, but the node at %s is only a controller and cannot "+
			"report on partitions; give --brokers the address of a broker", via.address)
	}
	l, err := readLayout(ctx, via.node)
	if err != nil {
		return nil, err
	}
	voters, err := l.silentVoters(ctx, via.node, quorum.state)
	if err != nil {
		return nil, err
	}
	if err := l.readLost(ctx, via.node); err != nil {
		return nil, err
	}
	l.readLogDirs(ctx, via.client)
	work, err := quorum.state.plannedWork()
	if err != nil {
		return nil, err
	}
	copies, err := l.outOfSyncReplicas(ctx, via.client, balancedPartitions(work))
	if err != nil {
		return nil, err
	}
	reports := l.readReports(ctx, via.client)
	upgrade, err := l.pendingUpgrade(ctx, via.client, quorum.state, reports)
	if err != nil {
		return nil, err
	}
	return withPlannedWork(slices.Concat(
		quorum.findings, l.bootstrappedTwice(), l.secondClusters(), l.runningOldNodes(),
		l.offlinePartitions(), l.downBrokers(quorum.state), voters, changingVoters(quorum.state),
		joiningNodes(quorum.state),
		l.unreachableBrokers(), l.corruptReplicas(), failingServices(reports), queueProblems(reports),
		storageHealth(describeStores(ctx, via.client, reports)),
		copies, l.failedCompactions(time.Now()), l.drainedBrokers(),
		mirrorHealth(ctx, via.client, reports), l.stoppedOldNodes(), recoveryNotices(reports), riskNotices(reports),
		upgrade,
	), withReportedGrowth(work, reports)), ctx.Err()
}

// AwaitHealthy repeats CheckHealth until it returns neither problems nor an error, or until timeout
// has passed, and returns the last result. A check that has begun runs to its end. Findings of the
// ignored kinds become notices.
func AwaitHealthy(ctx context.Context, seeds Seeds, timeout time.Duration, ignored ...string) ([]Finding, error) {
	for deadline := time.Now().Add(timeout); ; {
		findings, err := CheckHealth(ctx, seeds)
		for i, f := range findings {
			findings[i].Notice = f.Notice || slices.Contains(ignored, f.Kind)
		}
		left := time.Until(deadline)
		if err == nil && Problems(findings) == 0 || left <= 0 {
			return findings, err
		}
		if !retry.Sleep(ctx, min(pollInterval, left)) {
			return nil, ctx.Err()
		}
	}
}

func (l *layout) offlinePartitions() (findings []Finding) {
	for i := range l.partitions {
		p := &l.partitions[i]
		if p.leader >= 0 {
			continue
		}
		if len(p.lostOn) > 0 {
			findings = append(findings, p.lostFinding())
			continue
		}
		candidates := p.isr
		if len(candidates) == 0 {
			candidates = p.replicas
		}
		findings = append(findings, Finding{
			Kind: KindUnavailable, Node: -1, Partitions: []string{p.String()},
			Message: fmt.Sprintf("%s is offline: it has no leader, so it cannot be written or read. "+
				"Bring back a replica that has all its records, on %s", p, anyOfNodes(candidates)) +
				l.offlineSinceRecovery(p),
		})
	}
	return findings
}

// downBrokers reports fenced brokers, and unregistered ones that are still assigned replicas.
// q is nil for a cluster without a metadata quorum.
func (l *layout) downBrokers(q *Quorum) (findings []Finding) {
	down := map[int32][]string{}
	for _, b := range l.brokers {
		if !b.live {
			down[b.id] = nil
		}
	}
	for i := range l.partitions {
		for _, id := range l.partitions[i].replicas {
			if !l.isLive(id) {
				down[id] = append(down[id], l.partitions[i].String())
			}
		}
	}
	for _, id := range slices.Sorted(maps.Keys(down)) {
		message := fmt.Sprintf("node %d is down", id)
		if names := down[id]; len(names) > 0 {
			message += fmt.Sprintf(", which leaves %s under-replicated: %s",
				quantity(len(names), "partition"), Abbreviate(names))
		}
		if q != nil && q.voter(id) != nil {
			message += fmt.Sprintf(". It is one of the metadata quorum's %d voters", len(q.Voters))
		}
		f := Finding{Kind: KindDown, Node: id, Partitions: down[id], Message: message + ". "}
		if l.lostInRecovery(id) {
			findings = append(findings, l.withRecoveryAdvice(f))
		} else {
			findings = append(findings, q.withRebuildAdvice(f))
		}
	}
	return findings
}

func (l *layout) unreachableBrokers() (findings []Finding) {
	for _, b := range l.brokers {
		if b.logDirsErr != nil {
			findings = append(findings, Finding{Kind: KindUnreachable, Node: b.id, Message: fmt.Sprintf(
				"node %d is registered as live but does not answer at %s: %v. "+
					"Check that it is running and that clients can reach its advertised address",
				b.id, b.address, b.logDirsErr)})
		}
	}
	return findings
}

func (l *layout) drainedBrokers() (findings []Finding) {
	for _, b := range l.brokers {
		switch {
		case b.decommissioning:
			replicas, _ := l.countOn(b.id)
			findings = append(findings, Finding{Kind: KindDecommissioned, Node: b.id, Message: fmt.Sprintf(
				"node %d is being decommissioned and holds %s. "+
					"Finish with `ottla cluster decommission %[1]d`, or cancel with `ottla cluster drain --end %[1]d`",
				b.id, quantity(replicas, "replica"))})
		case b.drained:
			findings = append(findings, Finding{Kind: KindDrained, Node: b.id, Message: fmt.Sprintf(
				"node %d is drained: it gets no leaderships and no new replicas. "+
					"Return it to service with `ottla cluster drain --end %[1]d`", b.id)})
		}
	}
	return findings
}
