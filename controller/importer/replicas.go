package importer

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"ottla/controller/kraft"
	"ottla/log/checkpoint"
	"ottla/protocol"
)

// replica is what this node has of one partition.
type replica struct {
	tp    protocol.TopicPartition
	topic *kraft.Topic
	dir   *logDir // nil: the node has no files of the partition, which is imported empty
	log   logScan
}

func (r *replica) path() string { return filepath.Join(r.dir.path, r.tp.String()) }

// checkpointed is the replica's entry in one of Kafka's offset tables, 0 if it has none.
func (r *replica) checkpointed(table string) protocol.Offset { return r.dir.tables[table][r.tp] }

// findReplicas finds the directory of every partition, and names the directories that belong to none.
func (j *job) findReplicas(context.Context) error {
	taken := map[string]bool{}
	for _, t := range j.state.Sorted() {
		for n := range t.Partitions {
			r := &replica{tp: protocol.TopicPartition{Topic: t.Name, Partition: int32(n)}, topic: t}
			if err := j.locate(r); err != nil {
				return err
			}
			j.replicas = append(j.replicas, r)
			taken[r.tp.String()] = true
		}
	}
	j.report.Topics, j.report.Partitions = len(j.state.Topics), len(j.replicas)
	for _, d := range j.dirs {
		for _, name := range d.subdirs {
			if !taken[name] {
				j.warn("%s is not imported: %s", filepath.Join(d.path, name), describeLeftover(name))
			}
		}
	}
	return nil
}

func describeLeftover(name string) string {
	switch {
	case strings.HasSuffix(name, "-delete"):
		return "Kafka was about to delete it"
	case strings.HasSuffix(name, "-future"):
		return "it is a copy that Kafka made while it moved a replica between log directories"
	case strings.HasSuffix(name, "-stray"):
		return "Kafka set it aside as a stray replica"
	}
	return "Kafka's metadata has no such partition"
}

func (j *job) locate(r *replica) error {
	for _, d := range j.dirs {
		if _, found := slices.BinarySearch(d.subdirs, r.tp.String()); !found {
			continue
		}
		if r.dir != nil {
			return fmt.Errorf("partition %s is in %s and in %s: move the outdated one away", r.tp, r.dir.path, d.path)
		}
		r.dir = d
		id, err := checkpoint.ReadPartition(j.fs, r.path())
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		if err == nil && id != r.topic.ID {
			return fmt.Errorf("%s has topic id %s, not %s: it is left over from a deleted topic; move it away",
				r.path(), id, r.topic.ID)
		}
	}
	return nil
}

// checkReplicas scans every replica and records what it lacks.
func (j *job) checkReplicas(ctx context.Context) (err error) {
	shared, converted := 0, 0
	for _, r := range j.replicas {
		if r.tp.Partition == 0 && j.tiered(r.topic) {
			j.lose("topic %s uses tiered storage, and its remote segments are not imported", r.topic.Name)
		}
		assignment := r.topic.Assignments[r.tp.Partition]
		if r.dir == nil {
			j.lose("partition %s is in none of the log directories, so all its records are missing: %s",
				r.tp, j.explainAbsence(r, assignment))
			continue
		}
		if r.log, err = scanLog(ctx, r.path(), r.checkpointed(checkpoint.LogStarts)); err != nil {
			return fmt.Errorf("reading partition %s: %w", r.tp, err)
		}
		if !assignment.InSync(j.meta.NodeID) {
			j.lose("partition %s is out of sync on node %d: any records from offset %d on are missing; %s",
				r.tp, j.meta.NodeID, r.log.end, describeInSync(assignment))
		} else if len(assignment.ISR) > 1 {
			shared++
		}
		j.checkLog(r)
		if len(r.log.legacy) > 0 {
			converted++
		}
	}
	if converted > 0 {
		j.warn("%d partitions have messages of format v0 or v1. They are converted at their offsets, so their "+
			"segments are not linked, and uncompressed messages need about 45 bytes more each", converted)
	}
	if shared > 0 {
		j.warn("%d partitions had other in-sync replicas when node %d stopped. If those brokers accepted records "+
			"afterwards, the records are missing here, and this node's files cannot show it", shared, j.meta.NodeID)
	}
	return nil
}

func describeInSync(a kraft.Assignment) string {
	switch {
	case len(a.ISR) > 0:
		return fmt.Sprintf("the in-sync replicas are on nodes %v", a.ISR)
	case a.LastLeader >= 0:
		return fmt.Sprintf("its last leader was node %d", a.LastLeader)
	}
	return fmt.Sprintf("none of its replicas on nodes %v is in sync", a.Replicas)
}

func (j *job) explainAbsence(r *replica, a kraft.Assignment) string {
	if !slices.Contains(a.Replicas, j.meta.NodeID) {
		return fmt.Sprintf("node %d has no replica of it; its replicas are on nodes %v", j.meta.NodeID, a.Replicas)
	}
	for _, d := range j.dirs {
		for _, name := range d.subdirs {
			// Kafka calls the copy TOPIC-PARTITION.ID-future.
			rest, future := strings.CutSuffix(name, "-future")
			if dot := strings.LastIndexByte(rest, '.'); future && dot >= 0 && rest[:dot] == r.tp.String() {
				return fmt.Sprintf("Kafka was moving it to %s; name every directory of log.dirs, "+
					"or let Kafka finish the move", d.path)
			}
		}
	}
	return fmt.Sprintf("node %d has a replica of it; name every directory of log.dirs", j.meta.NodeID)
}

func (j *job) tiered(t *kraft.Topic) bool {
	value := j.state.Configs[topicResource(t.Name)]["remote.storage.enable"]
	return strings.EqualFold(strings.TrimSpace(value), "true")
}

// checkLog records the offsets that Kafka served and that the new node could not.
func (j *job) checkLog(r *replica) {
	l, start := &r.log, r.checkpointed(checkpoint.LogStarts)
	if j.tiered(r.topic) && l.base > start {
		j.lose("partition %s: offsets %d to %d are only in remote storage", r.tp, start, l.base-1)
	}
	for _, c := range l.corrupt {
		switch {
		case c.cut: // the node never sees the corruption, so its recovery truncates nothing
			j.lose("partition %s is corrupt, and the rest of that segment is missing: %v", r.tp, c.err)
		case r.dir.crashed && c.limit > r.checkpointed(checkpoint.RecoveryPoints):
			// not flushed before the crash; recovery truncates it
		default:
			j.lose("partition %s is corrupt, and may go offline: %v", r.tp, c.err)
		}
	}
	if high := r.checkpointed(checkpoint.HighWatermarks); high > l.end {
		j.lose("partition %s ends before its high watermark: offsets %d to %d are missing", r.tp, l.end, high-1)
	}
}
