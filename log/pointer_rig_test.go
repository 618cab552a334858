package log

import (
	"strings"
	"testing"

	"ottla/log/batch"
	"ottla/log/segment"
	"ottla/log/vfs"
	"ottla/protocol"
)

// ResolveWith is Resolver.Resolve up to the first pointer whose original is nil.
func ResolveWith(stored []byte, original func(*batch.Header, batch.Pointer) []byte) (r Range, err error) {
	var all []byte
	for h := new(batch.Header); batch.ParseHeader(stored, h) == nil; stored = stored[h.Size():] {
		if p, err := batch.ParsePointer(stored); err != nil {
			all = append(all, stored[:h.Size()]...)
		} else if all = append(all, original(h, p)...); len(all) == r.Size {
			break
		} else if err := batch.Resolve(all[r.Size:], stored); err != nil {
			return Range{}, storageError(err)
		}
		r = Range{Source: segment.NewMemoryHandle(all, nil), Size: len(all), Next: h.NextOffset()}
	}
	return r, nil
}

// disklessLog is a log and its owner. Each batch has a shared object of its own.
type disklessLog struct {
	*Log
	NopObserver
	t     *testing.T
	disk  *vfs.Mem
	store *Store

	objects         [][]byte // by serial; nil: not cached
	epoch, accepted batch.StorageEpoch
}

func newDisklessLog(t *testing.T) *disklessLog {
	d := &disklessLog{t: t, disk: vfs.NewMem(), epoch: 1}
	c := tiered(DefaultConfig(), -1)
	c.Diskless.Pointers, c.RetentionMs = true, -1
	d.store = openStore(t, d.disk)
	d.Log = openLog(t, d.store, c, d)
	return d
}

func (d *disklessLog) Hold(l *Log) Hold                                      { return d.NopObserver.Hold(l) }
func (*disklessLog) MayExpire(_ *Log, below protocol.Offset) protocol.Offset { return below }
func (d *disklessLog) LastStable() protocol.Offset                           { return d.NopObserver.LastStable() }
func (*disklessLog) Preload([]byte)                                          {}
func (d *disklessLog) Resolver() Resolver                                    { return d }
func (d *disklessLog) AcceptedEpoch() batch.StorageEpoch                     { return d.accepted }

func (d *disklessLog) Resolve(stored []byte, cachedOnly bool) (Range, error) {
	r, err := ResolveWith(stored, func(_ *batch.Header, p batch.Pointer) []byte { return d.objects[p.Object.Serial] })
	if err == nil && r.Source == nil && !cachedOnly {
		err = &PendingError{}
	}
	return r, err
}

func (d *disklessLog) configure(change func(*Config)) {
	c := d.Config()
	change(&c)
	d.SetConfig(c)
}

// reopen stops the store, and starts another with the given observer.
func (d *disklessLog) reopen(o Observer) {
	noError(d.t, d.store.Close())
	d.store = openStore(d.t, d.disk)
	d.Log = openLog(d.t, d.store, d.Config(), o)
}

// upload stores b, and returns its pointer.
func (d *disklessLog) upload(b []byte) []byte {
	var h batch.Header
	noError(d.t, batch.ParseHeader(b, &h))
	object := batch.SharedObject{Epoch: d.epoch, Serial: uint64(len(d.objects))}
	d.objects = append(d.objects, b)
	return batch.AppendPointer(nil, h, object, int32(len(b)), 0)
}

func (d *disklessLog) produce(b []byte) (info AppendInfo) {
	d.t.Helper()
	b, err := d.Prepare(b, new(batch.Header), nil, &info)
	noError(d.t, err)
	noError(d.t, d.Append(d.upload(b), AppendOptions{Origin: Pointer, Unverified: true}, &info))
	return info
}

// fill appends one record for each letter: p as a pointer, and o in an ordinary batch. It returns the size of one.
func (d *disklessLog) fill(layout string) (size int) {
	for _, kind := range layout {
		if b := records(1000, strings.Repeat("v", 1000)); kind == 'p' {
			size = d.produce(b).Bytes
		} else {
			size = mustAppend(d.t, d.Log, b, 0).Bytes
		}
	}
	noError(d.t, d.Flush())
	return size
}

// fetch returns the outcome of a read, and its bytes if they are in memory.
func (d *disklessLog) fetch(o ReadOptions) (out ReadResult, memory []byte, err error) {
	if err = d.Fetch(o, d.LogEndOffset(), &out); out.Range.Source != nil {
		memory, _ = out.Range.Source.Memory()
		out.Range.Source.Release()
	}
	return out, memory, err
}

func (d *disklessLog) fetchError(from protocol.Offset) error {
	_, _, err := d.fetch(ReadOptions{From: from, MaxBytes: mib})
	return err
}

func (d *disklessLog) wantOldest(want batch.StorageEpoch) {
	d.t.Helper()
	if got, err := d.OldestPointer(); got != want || err != nil {
		d.t.Errorf("the oldest pointer has storage epoch %d (%v), want %d", got, err, want)
	}
}
