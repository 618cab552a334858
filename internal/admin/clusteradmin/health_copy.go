package clusteradmin

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/internal/base/retry"
	"ottla/protocol"
)

// copySampleInterval separates the two readings of replica sizes. Sizes are the only measure of a
// copy's progress in the Kafka protocol.
const copySampleInterval = 2 * time.Second

// replicaSizes holds bytes by broker and partition.
type replicaSizes map[int32]map[protocol.TopicPartition]int64

// copySample is the sizes of all replicas at two moments.
type copySample struct {
	before, after replicaSizes
	elapsed       time.Duration
}

// outOfSyncReplicas reports the replicas on live brokers that are outside the ISR. It follows
// readLogDirs, and if there are any it reads the sizes again to estimate the time left. The new
// replicas of the balanced partitions are a notice, because those that they replace stay until they are in sync.
func (l *layout) outOfSyncReplicas(
	ctx context.Context, cl *kgo.Client, balanced map[string]bool,
) (findings []admin.Finding, _ error) {
	behind, balancing := map[int32][]*partitionState{}, map[int32][]*partitionState{}
	for i := range l.partitions {
		p := &l.partitions[i]
		for _, id := range p.replicas {
			switch {
			case !l.isLive(id) || p.leader < 0 || slices.Contains(p.isr, id):
			case l.marks[id] != nil && !slices.Contains(p.adding, id): // it is kept out of the ISR
			case slices.Contains(p.adding, id) && balanced[p.String()]:
				balancing[id] = append(balancing[id], p)
			default:
				behind[id] = append(behind[id], p)
			}
		}
	}
	if len(behind)+len(balancing) == 0 {
		return nil, nil
	}
	began := time.Now()
	if !retry.Sleep(ctx, copySampleInterval) {
		return nil, ctx.Err()
	}
	later := layout{brokers: slices.Clone(l.brokers), marks: l.marks}
	later.readLogDirs(ctx, cl)
	sample := copySample{l.sizes(), later.sizes(), time.Since(began)}
	for _, id := range slices.Sorted(maps.Keys(behind)) {
		findings = append(findings, sample.findings(l.broker(id), behind[id])...)
	}
	for _, id := range slices.Sorted(maps.Keys(balancing)) {
		f := sample.finding(admin.KindCopying, id, "evens out the load by copying", balancing[id])
		f.Notice = true
		findings = append(findings, f)
	}
	return findings, nil
}

func (l *layout) sizes() replicaSizes {
	sizes := replicaSizes{}
	for _, b := range l.brokers {
		sizes[b.id] = map[protocol.TopicPartition]int64{}
		admin.EachReplica(b.logDirs, func(tp protocol.TopicPartition, replica *admin.ReplicaLog) {
			sizes[b.id][tp] = replica.Size
		})
	}
	return sizes
}

// findings describes one broker's out-of-sync replicas: those under repair, then the others.
func (s *copySample) findings(b *brokerState, behind []*partitionState) (findings []admin.Finding) {
	underRepair := map[protocol.TopicPartition]bool{}
	for _, r := range b.repairs() {
		underRepair[protocol.TopicPartition{Topic: r.Topic, Partition: r.Partition}] = true
	}
	var repairing, others []*partitionState
	kind, action := admin.KindCatchingUp, "is catching up on"
	for _, p := range behind {
		if underRepair[p.TopicPartition] {
			repairing = append(repairing, p)
			continue
		}
		others = append(others, p)
		if slices.Contains(p.adding, b.id) {
			kind, action = admin.KindCopying, "is copying"
		}
	}
	if len(repairing) > 0 {
		const repairs = "is replacing corrupt or unreadable replicas of"
		findings = append(findings, s.finding(admin.KindRepairing, b.id, repairs, repairing))
	}
	if len(others) > 0 {
		findings = append(findings, s.finding(kind, b.id, action, others))
	}
	return findings
}

func (s *copySample) finding(kind string, id int32, action string, partitions []*partitionState) admin.Finding {
	f := admin.Finding{Kind: kind, Node: id}
	var missing, gained int64
	for _, p := range partitions {
		f.Partitions = append(f.Partitions, p.String())
		missing += max(0, s.after[p.leader][p.TopicPartition]-s.after[id][p.TopicPartition])
		gained += s.after[id][p.TopicPartition] - s.before[id][p.TopicPartition]
	}
	f.Message = fmt.Sprintf("node %d %s %s and is %.1f MB behind: %s. ",
		id, action, admin.Quantity(len(partitions), "partition"), float64(missing)/1e6, admin.Abbreviate(f.Partitions))
	switch {
	case gained > 0:
		left := float64(missing) / float64(gained) * s.elapsed.Seconds()
		f.SecondsLeft = &left
		f.Message += fmt.Sprintf("About %s left", admin.RoundedDuration(time.Duration(left*float64(time.Second))))
	case missing == 0:
		f.Message += "It is waiting to rejoin the ISR"
	default:
		f.Message += fmt.Sprintf("No data arrived in the last %s: check replication throttles, its disk and the network",
			copySampleInterval)
	}
	return f
}
