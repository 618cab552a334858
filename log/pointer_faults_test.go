package log

import (
	"bytes"
	"errors"
	"slices"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/log/batch"
	"ottla/log/vfs"
	"ottla/protocol"
)

func TestAConsumerGetsTheRightBatchOrAnErrorAtACorruptPointer(t *testing.T) {
	for name, flip := range map[string]struct{ at, bits byte }{
		"offset by 1": {7, 1}, "offset by 2": {7, 2}, "length": {11, 1}, "epoch": {15, 1}, "attribute": {21, 0x40},
		"last offset": {26, 1}, "count": {60, 1}, "serial": {76, 1},
	} {
		for bad := range protocol.Offset(3) {
			d := newDisklessLog(t)
			d.configure(func(c *Config) { c.SegmentBytes = 2000 })
			d.fill("pppoo")
			read := ReadOptions{From: bad, AtLeastOne: true, OmitEmpty: true}
			_, want, err := d.fetch(read)
			noError(t, err)
			file := (*d.segments.Load())[0].Name()
			d.reopen(d)
			b := slices.Clone(bytesOf(t, d.disk, file))
			b[int(bad)*batch.PointerSize+int(flip.at)] ^= flip.bits
			replaceBytes(t, d.disk, file, b)

			if out, got, err := d.fetch(read); !errors.Is(err, ErrCorrupt) && !bytes.Equal(got, want) {
				t.Errorf("%s of pointer %d: %d wrong bytes up to offset %d, %v", name, bad, out.Size(), out.Range.Next, err)
			}
		}
	}
}

// reopenFaulty is reopen on a disk that can fail. The log is loaded.
func (d *disklessLog) reopenFaulty() *vfs.Faulty {
	noError(d.t, d.store.Close())
	disk := vfs.NewFaulty(d.disk)
	d.store = openStore(d.t, disk)
	d.Log = openLog(d.t, d.store, d.Config(), d)
	noError(d.t, d.ensureLoaded())
	return disk
}

func TestAReadErrorLetsNoPointerIntoAnOrdinarySegment(t *testing.T) {
	d := newDisklessLog(t)
	d.fill("oooooooo")
	d.reopenFaulty().Set(vfs.Rule{Ops: vfs.OpRead, Glob: "*.log", Nth: 1, Err: syscall.EIO})
	_, err := d.PointerEnd()
	noError(t, err)
	d.fill("p")
	d.reopen(d)
	d.wantOldest(1)
	if out, _, err := d.fetch(ReadOptions{From: 8, MaxBytes: mib}); !out.Resolved {
		t.Errorf("the pointer is not resolved (%v); segments %v", err, d.Bases())
	}
}

func TestUnreadablePointersAreReportedAndDoNotStopRetention(t *testing.T) {
	d := newDisklessLog(t)
	d.configure(func(c *Config) { c.SegmentBytes = 1100 })
	d.fill("o")
	disk := d.reopenFaulty()
	d.fill("ppo")
	disk.Set(vfs.Rule{Ops: vfs.OpRead, Glob: "*1.log", Err: syscall.EIO})
	if err := d.fetchError(1); !errors.Is(err, kerr.KafkaStorageError) || d.Corruption() == nil {
		t.Errorf("the read: %v; the damage that starts a repair: %v", err, d.Corruption())
	}
	d.configure(func(c *Config) { c.RetentionBytes = 1 })
	d.store.retain()
	wantOffsets(t, d.Log, 3, 3, 4)
}

func TestPointersKeepAPositiveSizeAfterAReadError(t *testing.T) {
	d := newDisklessLog(t)
	d.fill("pppppppp")
	disk := d.reopenFaulty()
	_, err := d.active().HoldsPointers()
	noError(t, err)
	disk.Set(vfs.Rule{Ops: vfs.OpRead, Glob: "*.log", Nth: 1, Err: syscall.EIO})
	_, err = d.PointerEnd()
	noError(t, err)
	if n, err := d.BytesBetween(7, 8); n <= 0 {
		t.Errorf("the last batch has %d bytes: %v", n, err)
	}
}
