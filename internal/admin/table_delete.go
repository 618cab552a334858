package admin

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

	"ottla/internal/storage/status"
	"ottla/protocol"
	"ottla/protocol/config"
)

// TableModes returns the modes of those among topics that are written to a table. It leaves out topics whose
// configs the caller may not read, because deleting does not need that permission.
func TableModes(ctx context.Context, cl *kgo.Client, topics ...string) (map[string]string, error) {
	modes := map[string]string{}
	for _, topic := range topics {
		configs, err := readStorageConfigs(ctx, cl, []string{topic}, false)
		if err != nil && !errors.Is(err, kerr.TopicAuthorizationFailed) && !errors.Is(err, kerr.InvalidTopicException) {
			return nil, err
		}
		if mode := config.TableMode(configs[topic]); mode != config.TableDisabled {
			modes[topic] = mode
		}
	}
	return modes, nil
}

// saveTimeout bounds the commit that precedes a deletion. A longer backlog is a job for `ottla storage flush`.
const saveTimeout = 10 * time.Second

// SaveToTable makes sure that a topic's table has the records that a plan would delete, or all of them if plan is
// nil. It commits the table if it has to.
func SaveToTable(ctx context.Context, cl *kgo.Client, topic string, plan []PartitionTrim) error {
	ctx, cancel := context.WithTimeout(ctx, saveTimeout)
	defer cancel()
	if err := saveToTable(ctx, cl, topic, plan); err != nil {
		return fmt.Errorf("the Iceberg table of topic %s may lack records that would be deleted: %w\n"+
			"Try again after `ottla storage flush %[1]s`", topic, err)
	}
	return nil
}

func saveToTable(ctx context.Context, cl *kgo.Client, topic string, plan []PartitionTrim) error {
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
	answers := askBrokers(ctx, cl, layout.live, status.Request{Op: status.Describe, Topic: topic})
	reported := tablePartitions(answers, layout.tableLeader)
	return slices.DeleteFunc(slices.Clone(plan), func(p PartitionTrim) bool {
		return p.NewStart <= max(p.Start, reported[protocol.TopicPartition{Topic: topic, Partition: p.Partition}].Offset)
	})
}

func planTrimOfAll(ctx context.Context, cl *kgo.Client, topic string) (plan []PartitionTrim, _ error) {
	starts, err := Position{Text: "start"}.Resolve(ctx, kadm.NewClient(cl), topic, nil)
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
			return Cannot("list the offsets of topic "+topic, cmp.Or[error](o.Err, err, kerr.UnknownTopicOrPartition), "")
		case o.Offset < p.NewStart:
			return fmt.Errorf("an open transaction holds back %s from offset %d on",
				partitionName(topic, p.Partition), o.Offset)
		}
	}
	return nil
}

// DropTable takes a table out of the catalog. The cluster then deletes its files, and those of its side table.
func DropTable(ctx context.Context, cl *kgo.Client, name string) error {
	_, err := askStorage(ctx, cl, status.Request{Op: status.DropTable, Topic: name})
	operation := "drop table " + protocol.Printable(name)
	if refusal, ok := errors.AsType[*taggedRefusal](err); ok {
		return fmt.Errorf("cannot %s: %w", operation, refusal)
	}
	return Cannot(operation, err, "")
}
