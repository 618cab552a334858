package health

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"ottla/internal/base/phrase"
	"ottla/internal/base/remedy"
	"ottla/internal/meta/drain"
	"ottla/internal/meta/finding"
	"ottla/internal/meta/report"
	"ottla/internal/meta/topicrestore"
	"ottla/protocol"
	"ottla/protocol/config"
)

// Cluster is what the metadata says about brokers and partitions. A node takes it from its image, and a client from
// Kafka's responses.
type Cluster struct {
	ID      string
	Brokers []Broker // sorted by id
	// Partitions are sorted. Those that are in sync on live brokers may be left out, unless one is decommissioned.
	Partitions []Partition
	Configs    map[string]string // the cluster-wide broker configs
	Marks      Marks
	Quorum     *Quorum     // nil if it is unknown, or if the cluster has none
	Copies     *CopySample // nil unless the replicas' sizes were measured
}

// Broker is a registered broker.
type Broker struct {
	ID                       int32
	Live                     bool // not fenced
	Drained, Decommissioning bool
	// Report is nil unless the broker has given one. That of a fenced broker is set only if it is sick.
	Report  *report.Node
	Repairs []Repair
}

// Partition is the state of a partition.
type Partition struct {
	protocol.TopicPartition
	Leader        int32 // -1: none
	Replicas, ISR []int32
	Adding        []int32 // by a reassignment
	// Eligible are the replicas that the controller can elect without loss, if there is no leader: the ISR, or without
	// one the ELR. Those whose log directory is gone are left out.
	Eligible []int32
	// LostOn are the brokers that lack the log directory with the only complete copy.
	LostOn []int32
}

// Findings returns what is wrong with the cluster, or in progress.
func (c *Cluster) Findings(now time.Time) []finding.Raised {
	found := slices.Concat(
		c.secondClusters(), c.oldNodes(), c.OfflinePartitions(), c.steppedAside(now), c.downBrokers(),
		c.SilentVoters(), c.Quorum.findings(), c.outOfSyncReplicas(), c.drainedBrokers(), c.leftoverMarks(),
		c.restoringTopics(), c.slowBrokers(), c.pendingUpgrade(),
	)
	return withPlannedWork(c.withShortISRs(c.Marks.WithoutSymptoms(found)), c.plannedWork())
}

// broker returns the registered broker with the given id, or nil.
func (c *Cluster) broker(id int32) *Broker {
	if i := slices.IndexFunc(c.Brokers, func(b Broker) bool { return b.ID == id }); i >= 0 {
		return &c.Brokers[i]
	}
	return nil
}

func (c *Cluster) isLive(id int32) bool {
	b := c.broker(id)
	return b != nil && b.Live
}

// reports returns those of the live brokers whose metadata is up to date.
func (c *Cluster) reports() (all []*report.Node) {
	for _, b := range c.Brokers {
		if b.Live && b.Report != nil && !b.Report.Fitness.Stale {
			all = append(all, b.Report)
		}
	}
	return all
}

func (c *Cluster) countReplicasOn(id int32) (n int) {
	for i := range c.Partitions {
		if slices.Contains(c.Partitions[i].Replicas, id) {
			n++
		}
	}
	return n
}

// OfflinePartitions reports the partitions without a leader, each with what brings it back.
func (c *Cluster) OfflinePartitions() (found []finding.Raised) {
	for i := range c.Partitions {
		if p := &c.Partitions[i]; p.Leader < 0 {
			found = append(found, c.offline(p).On(p.String()))
		}
	}
	return found
}

func (c *Cluster) offline(p *Partition) finding.Raised {
	if len(p.LostOn) > 0 {
		node := int32(finding.NoNode)
		if len(p.LostOn) == 1 {
			node = p.LostOn[0]
		}
		otherwise := "go on without it"
		if !slices.ContainsFunc(p.LostOn, c.isLive) {
			otherwise = "start it without that directory and go on"
		}
		return finding.Unavailable.At(node, "%s is offline: its only complete copy is in a log directory that %s no "+
			"longer has, because the disk was replaced or has failed", p, phrase.AnyOfNodes(p.LostOn)).
			Advise("Start the node on that directory, or %s with `ottla topic accept-loss %s`, which first lists what "+
				"would be lost. A tiered or diskless topic keeps what the object store has",
				otherwise, phrase.ShellName(p.Topic))
	}
	f := finding.Unavailable.At(finding.NoNode, "%s is offline: it has no leader, so it cannot be written or read", p)
	switch {
	case len(p.Eligible) == 0:
		return f.Advise("No replica is known to have all its records, so none gets elected by itself%s",
			cmp.Or(c.offlineSinceRecovery(p), ". To go on with one that may lack records, start it and run "+
				"kafka-leader-election.sh --election-type unclean for the partition"))
	case slices.ContainsFunc(p.Eligible, c.isLive):
		live := slices.DeleteFunc(slices.Clone(p.Eligible), func(id int32) bool { return !c.isLive(id) })
		return f.Advise("All its records are on %s, which is running. If that lasts, check that the node is not "+
			"stopping, and has the listener that this client uses", phrase.AnyOfNodes(live))
	}
	otherwise := cmp.Or(c.offlineSinceRecovery(p), c.offlineSinceRemoval(p))
	if otherwise == "" && len(p.Eligible) < len(p.Replicas) {
		otherwise = ". Its other replicas may lack records, so they cannot lead"
	}
	f = f.Advise("%s, on %s%s", f.Advice, phrase.AnyOfNodes(p.Eligible), otherwise)
	f.Remedies = []remedy.Remedy{electUnclean(p)}
	return f
}

// offlineSinceRemoval returns the advice for a partition that waits only for removed nodes, which a decommission can
// leave while the topic is offline in the trash. For any other partition it returns "".
func (c *Cluster) offlineSinceRemoval(p *Partition) string {
	isRegistered := func(id int32) bool { return c.broker(id) != nil }
	if slices.ContainsFunc(p.Eligible, isRegistered) {
		return ""
	}
	return fmt.Sprintf(". It waits for nodes that were removed. If their disks are gone, start an empty node under "+
		"each of the ids %v, and health names the next step", p.Eligible)
}

// downBrokers reports fenced brokers, and unregistered ones that are still assigned replicas.
func (c *Cluster) downBrokers() (found []finding.Raised) {
	down := map[int32][]string{}
	for _, b := range c.Brokers {
		if !b.Live {
			down[b.ID] = nil
		}
	}
	for i := range c.Partitions {
		for _, id := range c.Partitions[i].Replicas {
			if !c.isLive(id) {
				down[id] = append(down[id], c.Partitions[i].String())
			}
		}
	}
	for _, id := range slices.Sorted(maps.Keys(down)) {
		f := finding.Down.At(id, "node %d is down", id).On(down[id]...)
		if names := down[id]; len(names) > 0 {
			f.Fact += fmt.Sprintf(", which leaves %s under-replicated: %s",
				phrase.Quantity(len(names), "partition"), phrase.Abbreviate(names))
		}
		if c.Quorum.voter(id) != nil {
			f.Fact += fmt.Sprintf(". It is one of the metadata quorum's %d voters", len(c.Quorum.Voters))
		}
		f.Fact += c.whyDown(id)
		switch b := c.broker(id); {
		case c.lostInRecovery(id):
			f.Advice = c.recoveryAdvice()
		case b != nil && b.Report != nil:
			f.Advice = c.Quorum.rebuildAdvice(f, "Repair its disk or network")
		default:
			f.Advice = c.Quorum.rebuildAdvice(f, "Restart it")
		}
		found = append(found, f)
	}
	return found
}

func (c *Cluster) drainedBrokers() (found []finding.Raised) {
	for _, b := range c.Brokers {
		switch {
		case b.Decommissioning:
			found = append(found, finding.Decommissioned.At(b.ID, "node %d is being decommissioned and holds %s",
				b.ID, phrase.Quantity(c.countReplicasOn(b.ID), "replica")))
		case b.Drained:
			found = append(found,
				finding.Drained.At(b.ID, "node %d is drained: it gets no leaderships and no new replicas", b.ID))
		}
	}
	return found
}

// leftoverMarks reports the decommissions that have done everything but remove their mark.
func (c *Cluster) leftoverMarks() (found []finding.Raised) {
	for _, marked := range drain.Decommissioned(config.Values{DynamicDefault: c.Configs}) {
		id := int32(marked)
		if c.broker(id) != nil || c.countReplicasOn(id) > 0 {
			continue
		}
		found = append(found, finding.Decommissioned.At(id, "node %d is not registered as a broker, but is still "+
			"marked as decommissioned, so a node with this id gets no replicas", id).
			Advise("Remove the mark %s", remedy.EndDrain.On(id)).MildIf(true))
	}
	return found
}

// restoringTopics adds up the brokers' parts of each restore.
func (c *Cluster) restoringTopics() (found []finding.Raised) {
	byID := map[string][]report.TopicRestore{}
	for _, n := range c.reports() {
		for _, r := range n.TopicRestores {
			byID[r.ID] = append(byID[r.ID], r)
		}
	}
	for _, id := range slices.Sorted(maps.Keys(byID)) {
		var sum topicrestore.Progress
		for _, r := range byID[id] {
			sum.Add(topicrestore.Progress{Copied: r.Copied, Total: r.Total, Problem: r.Problem})
		}
		first := byID[id][0]
		found = append(found, finding.TopicRestoring.At(finding.NoNode,
			"topic %s is being restored from the backup of %s, and the restored records cannot be read yet: %s",
			cmp.Or(first.Topic, "(hidden)"), phrase.FormatMoment(first.Moment), DescribeRestoreProgress(sum)))
	}
	return found
}

// DescribeRestoreProgress returns a clause about how far a restore is, and why it waits.
func DescribeRestoreProgress(p topicrestore.Progress) string {
	text := fmt.Sprintf("%d of %d offsets are copied", p.Copied, p.Total)
	if p.Problem != "" {
		text += ", and the restore waits: " + p.Problem
	}
	return text
}
