package storageadmin

// This file commits a table before a deletion in a cluster that may have brokers of earlier releases, which delete
// records without waiting for it.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/controller/record"
	"ottla/internal/admin"
	"ottla/internal/storage/status"
	"ottla/protocol"
)

// saveTimeout bounds the commit that precedes a deletion. A longer backlog is a job for `ottla storage flush`.
const saveTimeout = 10 * time.Second

// SaveToTable makes sure that a topic's table has the records that a plan would delete, or all of them if plan is
// nil. It commits the table if it has to. It does nothing once every broker is known to do that itself.
func SaveToTable(ctx context.Context, cl *kgo.Client, topic string, plan []PartitionTrim) error {
	ctx, cancel := context.WithTimeout(ctx, saveTimeout)
	defer cancel()
	if err := saveToTable(ctx, cl, topic, plan); err != nil {
		return fmt.Errorf("the Iceberg table of topic %s may lack records that would be deleted: %w\n"+
			"Try again after `ottla storage flush %s`", topic, err, admin.ShellName(topic))
	}
	return nil
}

func saveToTable(ctx context.Context, cl *kgo.Client, topic string, plan []PartitionTrim) error {
	features, err := admin.DescribeFeatures(ctx, cl)
	brokersWait := func(f admin.Feature) bool { return f.Name == record.Feature && f.Level >= record.LevelOfCustody }
	if err != nil || slices.ContainsFunc(features, brokersWait) {
		return err
	}
	layout, err := readStorageLayout(ctx, cl, topic)
	if err == nil && plan == nil {
		plan, err = planTrimOfAll(ctx, cl, topic)
	}
	if err != nil {
		return err
	}
	lacking := unsaved(ctx, cl, layout, topic, plan)
	if len(lacking) == 0 {
		return nil
	}
	if err := requireStable(ctx, cl, topic, lacking); err != nil {
		return err
	}
	flushed, err := flushTables(ctx, cl, layout, topic)
	switch problem := flushed[topic].Error; {
	case problem == "":
		return err
	case len(unsaved(ctx, cl, layout, topic, lacking)) == 0:
		return nil // only an external catalog has failed, or a partition that the plan spares
	case problem == unfinished:
		return fmt.Errorf("its commit has not finished within %s", saveTimeout)
	default:
		return errors.New(protocol.Printable(problem))
	}
}

// unsaved returns the parts of a plan that would delete records which the table is not known to have.
func unsaved(ctx context.Context, cl *kgo.Client, layout *storageLayout, topic string,
	plan []PartitionTrim) []PartitionTrim {
	answers := AskBrokers(ctx, cl, layout.live, status.Request{Op: status.Describe, Topic: topic})
	reported := tablePartitions(answers, layout.tableLeader)
	return slices.DeleteFunc(slices.Clone(plan), func(p PartitionTrim) bool {
		return p.NewStart <= max(p.Start, reported[protocol.TopicPartition{Topic: topic, Partition: p.Partition}].Offset)
	})
}

func planTrimOfAll(ctx context.Context, cl *kgo.Client, topic string) (plan []PartitionTrim, _ error) {
	starts, err := admin.Position{Text: "start"}.Resolve(ctx, kadm.NewClient(cl), topic, nil)
	for partition, at := range starts {
		plan = append(plan, PartitionTrim{partition, at.Next, at.End, at.End})
	}
	return plan, err
}

// requireStable fails if a plan reaches beyond a last stable offset, where a flush stops.
func requireStable(ctx context.Context, cl *kgo.Client, topic string, plan []PartitionTrim) error {
	stable, err := kadm.NewClient(cl).ListCommittedOffsets(ctx, topic)
	for _, p := range plan {
		switch o, found := stable.Lookup(topic, p.Partition); {
		case !found || o.Err != nil:
			return admin.Cannot("list the offsets of topic "+topic, cmp.Or[error](o.Err, err, kerr.UnknownTopicOrPartition), "")
		case o.Offset < p.NewStart:
			return fmt.Errorf("an open transaction holds back %s from offset %d on",
				admin.PartitionName(topic, p.Partition), o.Offset)
		}
	}
	return nil
}
