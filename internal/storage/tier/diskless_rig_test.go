package tier

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"sync/atomic"
	"time"

	"ottla/internal/storage/bucket"
	"ottla/internal/storage/bucket/buckettest"
	"ottla/internal/storage/diskless/shared"
	"ottla/log"
	"ottla/log/batch"
	"ottla/protocol"
)

func (observer) AcceptedEpoch() batch.StorageEpoch { return 1 }
func (observer) Resolver() log.Resolver            { return nil }

// disklessTopic has its partitions on one broker, and a store that takes 100 ms for each request.
type disklessTopic struct {
	*world
	partitions []*broker
	objects    int64        // shared ones
	gets, puts atomic.Int64 // of shared and of range objects
}

func (w *world) disklessTopic(partitions int32, c log.Config) *disklessTopic {
	c.Diskless, c.SegmentBytes, c.SegmentIndexBytes = log.Diskless{Enabled: true, Pointers: true}, 1<<20, 8<<10
	d := &disklessTopic{world: w, partitions: []*broker{w.broker(0, c)}}
	for n := int32(1); n < partitions; n++ {
		d.partitions = append(d.partitions, w.brokerIn(d.partitions[0].store, n, c))
	}
	w.bucket.After(func(_ context.Context, call buckettest.Call) error {
		if call.Op == bucket.OpPut {
			d.puts.Add(1)
		} else if call.Op == bucket.OpGet && strings.HasPrefix(call.Key, shared.KeyPrefix) {
			d.gets.Add(1)
		}
		time.Sleep(100 * time.Millisecond)
		return nil
	})
	return d
}

func (d *disklessTopic) lead(epoch protocol.LeaderEpoch) *disklessTopic {
	for _, b := range d.partitions {
		b.lead(epoch, false)
	}
	return d
}

// share writes a shared object with counts[i] batches for partition i, like those of produce, and returns its key.
func (d *disklessTopic) share(counts ...int) string {
	d.objects++
	id, size := batch.SharedObject{Generation: 1, Epoch: 1, Serial: uint64(d.objects)}, 0
	for _, n := range counts {
		size += n * batchBytes
	}
	content := make([]byte, 0, size)
	for i, n := range counts {
		for o := range protocol.Offset(n) {
			builder := batch.NewBuilder()
			builder.Add(time.Now().UnixMilli(), nil, fmt.Appendf(nil, "%-100s", value(0, d.partitions[i].log.LogEndOffset()+o)))
			content = builder.Build(content)
		}
	}
	d.bucket.Set(shared.Key(id), content)
	var position int32
	for i, n := range counts {
		for b := d.partitions[i]; n > 0; n, position = n-1, position+batchBytes {
			var h batch.Header
			err := batch.ParseHeader(content[position:], &h)
			pointer := batch.AppendPointer(nil, h, id, int32(size), position)
			o := log.AppendOptions{Origin: log.Pointer, Epoch: b.epoch}
			if err := errors.Join(err, b.log.Append(pointer, o, new(log.AppendInfo))); err != nil {
				d.Fatal(err)
			}
		}
	}
	return shared.Key(id)
}

func (d *disklessTopic) wantAllTiered() {
	d.Helper()
	for _, b := range d.partitions {
		b.wantEntry(0, b.log.LogEndOffset())
	}
	last := d.partitions[len(d.partitions)-1]
	last.wantTiered(values(0, 0, last.log.LogEndOffset()))
	d.wantEmptySpool()
}

func (d *disklessTopic) scratchFiles() (names []string) {
	entries, err := d.disk.ReadDir("scratch/spool")
	if !errors.Is(err, fs.ErrNotExist) {
		d.must(err)
	}
	for _, e := range entries {
		names = append(names, "scratch/spool/"+e.Name())
	}
	return names
}

func (d *disklessTopic) wantEmptySpool() {
	d.Helper()
	pass(2 * time.Second)
	if memory, scratch := d.m.spool.Usage(); memory != 0 || scratch != 0 || len(d.scratchFiles()) > 0 {
		d.Errorf("the spool has %d bytes in memory, and %d in the files %v", memory, scratch, d.scratchFiles())
	}
}
