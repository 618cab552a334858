package rest

// This file has an instance's commits and seeks.

import (
	"cmp"
	"maps"
	"math"
	"time"

	"ottla/internal/rest/kafka"
)

type partitionOffset struct {
	topicPartition
	Offset   *looseInt64 `json:"offset"`
	Metadata string      `json:"metadata"`
}

// resolveOffset finds the partition of an entry, whose offset must be at least lowest.
func (r *request) resolveOffset(given partitionOffset, lowest looseInt64) (kafka.Partition, error) {
	if given.Offset == nil || *given.Offset < lowest || *given.Offset == math.MaxInt64 {
		return kafka.Partition{}, errorf(unprocessable, "Each entry needs an offset of at least %d.", lowest)
	}
	return r.resolve(given.topicPartition)
}

// commit takes the offsets of the last records that were processed, as Confluent does, and stores those of the next.
func commit(r *request, in *instance) error {
	var body struct {
		Offsets []partitionOffset `json:"offsets"`
	}
	err := r.decodeBody(&body)
	if err != nil {
		return err
	}
	if body.Offsets == nil && in.Redeliver {
		return errorf(unprocessable, "With redeliver.uncommitted, a commit needs the offsets of the processed records.")
	}
	offsets := map[kafka.Partition]kafka.Committed{}
	var refusal error
	for _, given := range body.Offsets {
		p, err := r.resolveOffset(given, -1)
		if in.Redeliver && err != nil && isMissing(err) { // a deleted topic must not hold up the others
			refusal = unassigned(err)
			continue
		}
		if err != nil {
			return err
		}
		if len(given.Metadata) > math.MaxInt16 { // no request to the coordinator can hold it
			return errorf(unprocessable, "The metadata of an offset has at most %d bytes.", math.MaxInt16)
		}
		offsets[p] = kafka.Committed{Offset: int64(*given.Offset) + 1, Metadata: given.Metadata}
	}
	if body.Offsets == nil {
		err = in.consumer.CommitPositions(r.ctx)
	} else {
		err = in.consumer.Commit(r.ctx, offsets)
	}
	if err := cmp.Or(err, refusal); err != nil {
		return err
	}
	return r.ok([]object{})
}

func getCommitted(r *request, in *instance) error {
	partitions, err := r.readPartitions()
	if err != nil {
		return err
	}
	committed, err := in.consumer.Committed(r.ctx, partitions)
	if err != nil {
		return err
	}
	offsets := []partitionOffset{}
	for _, p := range partitions {
		if c := committed[p]; c.Offset >= 0 {
			offsets = append(offsets, partitionOffset{named(p), new(looseInt64(c.Offset)), c.Metadata})
		}
	}
	return r.ok(object{"offsets": offsets})
}

func isMissing(err error) bool {
	return codeOf(err) == topicNotFound || codeOf(err) == partitionNotFound
}

// unassigned is the error of a seek or a commit in a partition that cannot be found.
func unassigned(err error) error {
	if isMissing(err) {
		return errorf(illegalState, "The instance is not assigned that partition. %v", err)
	}
	return err
}

func seek(r *request, in *instance) error {
	var body struct {
		Offsets    []partitionOffset `json:"offsets"`
		Timestamps []struct {
			topicPartition
			Timestamp time.Time `json:"timestamp"`
			Metadata  string    `json:"metadata"`
		} `json:"timestamps"`
	}
	if err := r.decodeBody(&body); err != nil {
		return err
	}
	if body.Offsets == nil && body.Timestamps == nil {
		return errorf(unprocessable, "The body needs the field offsets or timestamps.")
	}
	positions := map[kafka.Partition]int64{}
	for _, given := range body.Offsets {
		p, err := r.resolveOffset(given, 0)
		if err != nil {
			return unassigned(err)
		}
		positions[p] = int64(*given.Offset)
	}
	timesMs := map[kafka.Partition]int64{}
	for _, given := range body.Timestamps {
		p, err := r.resolve(given.topicPartition)
		if err != nil {
			return unassigned(err)
		}
		ms := given.Timestamp.UnixMilli()
		if ms < 0 {
			return errorf(unprocessable, "Each entry needs a timestamp from 1970 on.")
		}
		timesMs[p] = ms
	}
	offsets, err := r.client.OffsetsForTimes(r.ctx, timesMs, in.Isolation)
	if err != nil {
		return err
	}
	maps.Copy(positions, offsets)
	return r.done(in.consumer.SetPositions(positions))
}

func seekToBeginning(r *request, in *instance) error { return seekTo(r, in, kafka.Start) }

func seekToEnd(r *request, in *instance) error { return seekTo(r, in, kafka.End) }

// seekTo takes no partitions for all, as the Java client does.
func seekTo(r *request, in *instance, where int64) error {
	partitions, err := r.readPartitions()
	if err != nil {
		return unassigned(err)
	}
	if len(partitions) == 0 {
		partitions = in.consumer.Assignment()
	}
	positions, err := r.client.ListOffsets(r.ctx, where, in.Isolation, partitions...)
	if err != nil {
		return err
	}
	return r.done(in.consumer.SetPositions(positions))
}
