package storage

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"path"
	"slices"
	"sync"
	"syscall"

	"ottla/controller/record"
	"ottla/internal/storage/journal"
	"ottla/internal/storage/prefix"
	"ottla/internal/storage/sabotage"
	"ottla/internal/storage/status"
	"ottla/log/vfs"
	"ottla/protocol"
)

// progressName is a file in the first log directory, about the last process that has written the store from
// there. It holds a journal.Progress and its CRC-32, and is durable before the uploads that it counts. From
// record.LevelOfCustody on, a provenance and the CRC-32 of all that precedes it follow. A torn part counts as none.
const progressName = "ottla.progress"

// provenance says where a process ran and wrote. Its digests are zero if they are not known.
type provenance struct {
	StoreID  digest
	Location digest // of the store's URL and endpoint
	File     digest // see identity

	MetadataOffset   protocol.Offset // of the process's image
	StoredHeartbeats int64           // that the store has confirmed
	Stopped          bool            // the journal has ended
}

type digest [sha256.Size]byte

func digestOf(text string) digest { return sha256.Sum256([]byte(text)) }

type progressFile struct {
	fs  vfs.FS
	dir string

	mu      sync.Mutex
	written journal.Progress // by this process
}

// identity is the same for two processes only if they use this very file during one boot of one machine.
// The directory's lock then proves that the earlier one has ended.
func (f *progressFile) identity() digest {
	boot := vfs.BootID(f.fs)
	info, err := f.fs.Stat(path.Join(f.dir, progressName))
	if err != nil || boot == "" {
		return digest{}
	}
	stat, ok := info.Sys().(*syscall.Stat_t)
	if !ok {
		return digest{}
	}
	return digestOf(fmt.Sprintf("%s %d %d", boot, stat.Dev, stat.Ino))
}

// read returns zero values for the parts that are missing.
func (f *progressFile) read() (p journal.Progress, from provenance) {
	f.mu.Lock()
	defer f.mu.Unlock()
	file, err := f.fs.OpenReadOnly(path.Join(f.dir, progressName))
	if err != nil {
		return p, from
	}
	defer file.Close()
	second := binary.Size(p) + crc32.Size
	b := make([]byte, second+binary.Size(from)+crc32.Size)
	n, _ := file.ReadAt(b, 0) // a short read fails the checks
	return decodePart[journal.Progress](b[:n], 0), decodePart[provenance](b[:n], second)
}

func decodePart[T any](b []byte, start int) (part T) {
	end := start + binary.Size(part)
	if len(b) >= end+crc32.Size && crc32.ChecksumIEEE(b[:end]) == binary.BigEndian.Uint32(b[end:]) {
		_, _ = binary.Decode(b[start:end], binary.BigEndian, &part) // the size is right, so it cannot fail
	}
	return part
}

func appendPart(b []byte, part any) ([]byte, error) {
	b, err := binary.Append(b, binary.BigEndian, part)
	return binary.BigEndian.AppendUint32(b, crc32.ChecksumIEEE(b)), err
}

// raise records p. from is nil below record.LevelOfCustody.
func (f *progressFile) raise(p journal.Progress, from *provenance) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.written.Generation == p.Generation {
		p.Sequence, p.Heartbeats = max(p.Sequence, f.written.Sequence), max(p.Heartbeats, f.written.Heartbeats)
	}
	if err := f.write(p, from); err != nil {
		return fmt.Errorf("record the journal's progress: %w", err)
	}
	f.written = p
	return nil
}

// stop records that the journal has ended, if this process has written any.
func (f *progressFile) stop(from *provenance) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if from == nil || f.written.Generation == 0 {
		return nil
	}
	from.Stopped = true
	return f.write(f.written, from)
}

func (f *progressFile) write(p journal.Progress, from *provenance) error {
	name := path.Join(f.dir, progressName)
	file, err := f.fs.Open(name)
	if errors.Is(err, fs.ErrNotExist) { // a name that is lost in a crash counts as none too
		file, err = f.fs.Create(name)
	}
	if err != nil {
		return err
	}
	b, err := appendPart(nil, p)
	if err == nil && from != nil {
		from.File = f.identity()
		b, err = appendPart(b, from)
	}
	if err == nil {
		_, err = file.WriteAt(b, 0)
	}
	return errors.Join(err, file.SyncData(), file.Close())
}

// recordProgress implements journal.Options.BeforeUpload.
func (s *Store) recordProgress(p journal.Progress) error { return s.progress.raise(p, s.provenance()) }

func (s *Store) provenance() *provenance {
	img := s.o.Image()
	if img.MetadataLevel() < record.LevelOfCustody {
		return nil
	}
	s.mu.Lock()
	id := s.writtenID
	s.mu.Unlock()
	from := &provenance{StoreID: digestOf(id), Location: digestOf(s.seen.location), MetadataOffset: img.Offset()}
	if j := s.journal.Load(); j != nil {
		from.StoredHeartbeats = j.StoredHeartbeats()
	}
	return from
}

// checkProgress compares the node's progress file with generation g of the store.
func (s *Store) checkProgress(ctx context.Context, g prefix.Generation, markers []marker) (status.History, error) {
	h := status.History{Generation: int32(g)}
	p, from := s.progress.read()
	sameStore := from.StoreID == digestOf(s.o.Image().StorageID())
	if p.Generation == 0 || p.Generation > g {
		h.Outdated = sameStore
		return h, nil
	}
	current := p.Generation == g
	if !current { // by this file, that process has written nothing since the store was reclaimed
		p.Generation, p.Sequence, p.Heartbeats = g, 0, 0
	}
	stored, stopped, err := p.Stored(ctx, s.raw)
	if err != nil {
		return h, err
	}
	h.Exceeded = stored.Exceeds(p)
	sameFile := from.File != digest{} && from.File == s.progress.identity()
	if stopped || from.Stopped || sameFile || h.Exceeded || sabotage.On(sabotage.StoreTrustsClone) {
		h.Previous = p.Incarnation.String()
	}
	if j := s.journal.Load(); j != nil && p.Incarnation == s.o.Incarnation { // the file is a heartbeat behind
		from.StoredHeartbeats = j.StoredHeartbeats()
	}
	if current && sameStore && !sabotage.On(sabotage.StoreAcceptsOutdatedCopy) {
		h.Outdated, err = s.lacks(ctx, p, stored, from, markers)
	}
	return h, err
}

// lacks reports whether the store was copied before the process of p had ended. At the location that the process
// wrote, objects that are merely missing are a loss that the brokers repair, so only older ones count there.
func (s *Store) lacks(ctx context.Context, p, stored journal.Progress, from provenance, markers []marker) (bool, error) {
	moved := from.Location != digestOf(s.seen.location)
	switch {
	case moved && len(markers) == 0: // an interrupted copy, since writers/ sorts last
		return true, nil
	case stored.Heartbeats > 0:
		// After a crash the last uploads may have succeeded without being recorded as stored.
		return stored.Heartbeats < from.StoredHeartbeats || (moved && !from.Stopped && p.Exceeds(stored)), nil
	case from.StoredHeartbeats == 0:
		return false, nil
	}
	newest, err := journal.NewestImage(ctx, s.raw, p.Generation)
	if err != nil || newest > from.MetadataOffset { // the other brokers have gone on, and pruned its journal
		return false, err
	}
	marked := slices.Contains(markers, marker{p.Generation, p.Incarnation})
	return moved || (newest != protocol.NoOffset && len(markers) > 0 && !marked), nil
}
