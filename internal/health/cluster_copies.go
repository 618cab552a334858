package health

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"ottla/internal/base/phrase"
	"ottla/internal/meta/finding"
	"ottla/protocol"
)

// ReplicaSizes holds bytes by broker and partition.
type ReplicaSizes map[int32]map[protocol.TopicPartition]int64

// CopySample is the sizes of all replicas at two moments. Sizes are the only measure of a copy's progress in the
// Kafka protocol.
type CopySample struct {
	Before, After ReplicaSizes
	Elapsed       time.Duration
}

// copyTask is the replicas that one broker copies for one reason.
type copyTask struct {
	broker int32
	reason copyReason
}

type copyReason int

const (
	toRepair copyReason = iota
	toCatchUp
	// toBalance is only a notice, because the replicas that are replaced stay until the new ones are in sync.
	toBalance
)

// HasCopies reports whether Findings would use c.Copies.
func (c *Cluster) HasCopies() bool { return len(c.copyTasks()) > 0 }

// copyTasks finds the replicas on live brokers that are outside the ISR.
func (c *Cluster) copyTasks() map[copyTask][]*Partition {
	balanced, tasks := balancedPartitions(c.plannedWork()), map[copyTask][]*Partition{}
	for i := range c.Partitions {
		p := &c.Partitions[i]
		for _, id := range p.Replicas {
			if p.Leader < 0 || slices.Contains(p.ISR, id) || !c.isLive(id) {
				continue
			}
			task, isNew := copyTask{id, toCatchUp}, slices.Contains(p.Adding, id)
			switch {
			case c.Marks[id] != nil && !isNew: // it is kept out of the ISR
				continue
			case isNew && balanced[p.String()]:
				task.reason = toBalance
			case slices.ContainsFunc(c.broker(id).Repairs, func(r Repair) bool { return r.TopicPartition == p.TopicPartition }):
				task.reason = toRepair
			}
			tasks[task] = append(tasks[task], p)
		}
	}
	return tasks
}

func (c *Cluster) outOfSyncReplicas() (found []finding.Raised) {
	tasks := c.copyTasks()
	for _, task := range slices.SortedFunc(maps.Keys(tasks), func(a, b copyTask) int {
		return cmp.Or(cmp.Compare(a.broker, b.broker), cmp.Compare(a.reason, b.reason))
	}) {
		id, partitions := task.broker, tasks[task]
		kind, action := finding.CatchingUp, "is catching up on"
		switch {
		case task.reason == toRepair:
			kind, action = finding.Repairing, "is replacing corrupt or unreadable replicas of"
		case task.reason == toBalance:
			kind, action = finding.Copying, "evens out the load by copying"
		case slices.ContainsFunc(partitions, func(p *Partition) bool { return slices.Contains(p.Adding, id) }):
			kind, action = finding.Copying, "is copying"
		}
		f := kind.At(id, "node %d %s %s", id, action, phrase.Quantity(len(partitions), "partition"))
		for _, p := range partitions {
			f.Partitions = append(f.Partitions, p.String())
		}
		f.Detail = phrase.Abbreviate(f.Partitions)
		if c.Copies != nil {
			c.Copies.addProgress(&f, partitions)
		}
		found = append(found, f.MildIf(task.reason == toBalance))
	}
	return found
}

func (s *CopySample) addProgress(f *finding.Raised, partitions []*Partition) {
	var missing, gained int64
	for _, p := range partitions {
		size := s.After[f.Node][p.TopicPartition]
		missing += max(0, s.After[p.Leader][p.TopicPartition]-size)
		gained += size - s.Before[f.Node][p.TopicPartition]
	}
	f.Fact += fmt.Sprintf(" and is %.1f MB behind", float64(missing)/1e6)
	switch {
	case gained > 0:
		left := float64(missing) / float64(gained) * s.Elapsed.Seconds()
		f.SecondsLeft = &left
		f.Advice = fmt.Sprintf("About %s left", phrase.RoundedDuration(time.Duration(left*float64(time.Second))))
	case missing == 0:
		f.Advice = "It is waiting to rejoin the ISR"
	default:
		f.Advice = fmt.Sprintf("No data arrived in the last %s: check replication throttles, its disk and the network",
			phrase.RoundedDuration(s.Elapsed))
	}
}
