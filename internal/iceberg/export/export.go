// Package export is a leader's part of a table's commit: it writes committed records to Parquet files in the store.
//
// It remembers nothing between requests. A request says where to begin, and files whose response is lost or refused
// are orphans, which the table's sweep deletes.
package export

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"ottla/internal/base/mem"
	"ottla/internal/iceberg/columns"
	"ottla/internal/storage/bucket"
	"ottla/internal/storage/prefix"
	"ottla/log"
	"ottla/log/batch"
	"ottla/protocol"
)

// smallUpload is the memory that a job may keep after it has given up its slot. With many quiet tables, the
// uploads then overlap.
const smallUpload = 1 << 20

// Log is a partition during one leadership. *replica.TableLeader documents the methods.
type Log interface {
	Offsets() (log.Offsets, error)
	EpochEnd(protocol.LeaderEpoch) (protocol.LeaderEpoch, protocol.Offset, error)
	Scan(ctx context.Context, from, to protocol.Offset, visit func(batch.Header, []byte, bool) bool) error
	HoldsRetention() bool
	Mirrored() bool
}

// Options configure an Exporter.
type Options struct {
	Leader  func(id protocol.TopicID, partition int32) (Log, error)
	Bucket  bucket.Bucket
	Owner   prefix.Owner
	Schemas *columns.Schemas
	// Jobs requests are worked on at once, and each holds up to FileBytes, however many tables there are.
	Jobs      int
	FileBytes int64
	// Room, if set, returns how many more bytes the store takes. A job stays well below that: one that fails
	// commits nothing, and only a commit lets retention make more room.
	Room func() int64
}

// Exporter answers the requests of all tables' committers.
type Exporter struct {
	o      Options
	memory mem.Semaphore
}

// New returns an Exporter, which has no goroutine of its own.
func New(o Options) *Exporter {
	return &Exporter{o: o, memory: mem.Semaphore{Max: int64(o.Jobs) * o.jobBytes()}}
}

// jobBytes is the memory of a job: its files, and as much again for the copies of its largest record.
func (o Options) jobBytes() int64 { return 2 * o.FileBytes }

// Export does a bounded amount of work. A partition that fails does not hold up the others.
func (e *Exporter) Export(ctx context.Context, r Request) (Response, error) {
	resp := Response{Partitions: make([]Progress, len(r.Partitions))}
	cursors := make([]cursor, len(r.Partitions))
	for i, p := range r.Partitions {
		resp.Partitions[i] = Progress{Partition: p.Partition, Next: p.From, Epochs: slices.Clone(p.Epochs)}
		c := &cursors[i]
		c.Progress = &resp.Partitions[i]
		c.fail(c.open(e.o.Leader(r.TopicID, p.Partition)))
	}
	if !slices.ContainsFunc(resp.Partitions, Progress.Unfinished) {
		return resp, nil
	}
	if _, err := e.o.Owner.Generation(ctx); err != nil {
		return Response{}, err
	}
	if !e.memory.Acquire(ctx, e.o.jobBytes()) {
		return Response{}, errors.New("the broker is busy with other tables")
	}
	release := sync.OnceFunc(func() { e.memory.Release(e.o.jobBytes()) })
	defer release()

	j := e.newJob(r)
	defer j.files.close()
	if e.o.Room != nil {
		j.files.room = max(e.o.Room()/int64(e.o.Jobs+1), smallUpload)
	}
	j.run(ctx, cursors)
	if j.files.held < smallUpload {
		release()
	}
	if err := j.files.finish(ctx); err != nil {
		j.files.discard(ctx)
		return Response{}, err
	}
	resp.Main, resp.Side, resp.Keys = j.files.main.stored, j.files.side.stored, j.converter.SeenKeys()
	resp.Misfits = j.converter.Misfits()
	if j.needsColumns {
		resp.Proposal = new(j.converter.Proposal())
	}
	return resp, nil
}

func (e *Exporter) newJob(r Request) *job {
	return &job{
		files: newFiles(e.o.Bucket, r, e.o.FileBytes), turn: e.turn, expiredBeforeMs: r.ExpiredBeforeMs,
		converter: columns.NewConverter(e.o.Schemas, r.Topic, r.Rules, r.Schema),
	}
}

// turn shares jobTime among the requests, so that many backlogs do not starve a table that keeps up.
func (e *Exporter) turn() time.Duration {
	return max(jobTime/time.Duration(1+e.memory.Waiting()/e.o.Jobs), shortestTurn)
}
