package journal

// This file compares the store with what this broker has journaled, and has the next round write again what is
// missing or corrupt.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"maps"
	"math"
	"slices"
	"time"

	"ottla/internal/base/retry"
	"ottla/internal/storage/bucket"
	"ottla/internal/storage/frame"
	"ottla/internal/storage/sabotage"
	"ottla/protocol"
)

const (
	// A background check follows every checkRounds intervals, and at least every maxCheckPause.
	checkRounds, maxCheckPause = 6, time.Minute
	// A background check reads checkBytes on average. A small object counts as minCheckBytes.
	checkBytes, minCheckBytes = 1 << 20, 32 << 10
)

// fingerprint identifies the content of an object that this session has uploaded.
type fingerprint struct {
	size int64
	crc  uint32
}

func fingerprintOf(object []byte) fingerprint {
	return fingerprint{int64(len(object)), crc32.Checksum(object, castagnoli)}
}

// tailEnd says up to which offset a tail object has batches of one leadership.
type tailEnd struct {
	partition protocol.TopicIDPartition
	since     protocol.LeaderEpoch
	next      protocol.Offset
}

// inventory is what a restore needs of one session.
type inventory struct {
	session sessionID
	objects map[string]fingerprint
	image   protocol.Offset // the store must have an image of at least this offset; NoOffset if none
}

// findings are the results of one check.
type findings struct {
	lost    map[string]bool // the keys of missing and corrupt objects
	noImage bool
	first   error // describes one of them; nil if the journal is intact
}

func (f *findings) add(key string, cause error) {
	f.lost[key], f.first = true, cmp.Or(f.first, cause)
}

// readPass reads all objects of an inventory, over as many checks as that takes.
type readPass struct {
	unread []string // keys; imagesPrefix stands for the newest image
	credit int64    // the bytes that the current check may still read
}

// checkResults is what the checks have found.
type checkResults struct {
	at     time.Time // of the last one that was complete
	damage error     // nil unless a repair is outstanding
	// repaired is the damage of the last repair.
	repaired   error
	repairedAt time.Time
}

func (j *Journal) checkPause() time.Duration { return min(checkRounds*j.o.Interval(), maxCheckPause) }

// checkInBackground lists the session's objects after each pause, and reads a few of them in turn.
func (j *Journal) checkInBackground(ctx context.Context) {
	var reads readPass
	for retry.Sleep(ctx, j.checkPause()) {
		reads.credit = min(reads.credit, 0) + checkBytes
		damaged, err := j.look(ctx, &reads)
		if err != nil && ctx.Err() == nil { // a round or a heartbeat reports a store that fails
			j.o.Logger.Debug("cannot check the journal", "error", err)
		}
		if damaged {
			j.hurry()
		}
	}
}

// Check looks whether the store lists all that this broker has journaled, and writes again what it lacks.
func (j *Journal) Check(ctx context.Context) error {
	damaged, err := j.look(ctx, new(readPass))
	if err != nil || !damaged {
		return err
	}
	return j.round(ctx, true)
}

// Verify is Check, but reads every object, and then brings the journal and the heartbeat up to date.
func (j *Journal) Verify(ctx context.Context) error {
	damaged, err := j.look(ctx, &readPass{credit: math.MaxInt64})
	if err != nil {
		return err
	}
	err = j.round(ctx, true)
	if err != nil && (damaged || !errors.Is(err, errNotReady)) {
		return err
	}
	return j.sendHeartbeat(ctx, j.heartbeatPeriod())
}

// look reports whether the journal awaits a repair. It holds up no round while it waits for the store.
func (j *Journal) look(ctx context.Context, reads *readPass) (damaged bool, _ error) {
	generation, err := j.o.Owner.Generation(ctx)
	if err != nil {
		return false, err
	}
	if err := j.acquire(ctx); err != nil {
		return false, err
	}
	needed := j.writer.inventory()
	j.release()
	if needed.session.generation != generation { // the next round begins a session
		return false, nil
	}
	found, err := needed.compare(ctx, j.o.Bucket, reads)
	if err != nil {
		return false, fmt.Errorf("check the journal: %w", err)
	}
	if sabotage.On(sabotage.JournalLossIgnored) {
		found = findings{}
	}
	if found.first != nil {
		if err := j.acquire(ctx); err != nil {
			return false, err
		}
		defer j.release() // after the damage is noted, because a complete round ends it
		j.writer.forget(found)
		j.o.Logger.Warn("the store has lost a part of the journal; writing it again. Check the bucket's lifecycle "+
			"rules, and who else may delete there", "cause", found.first, "objects", len(found.lost))
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	j.checks.at, j.checks.damage = time.Now(), cmp.Or(found.first, j.checks.damage)
	return j.checks.damage != nil, nil
}

// inventory also drops what the writer remembers of objects that no restore needs any more.
func (w *writer) inventory() inventory {
	needed := inventory{w.session, map[string]fingerprint{}, w.manifest.storedImage}
	need := func(key string) {
		if content, uploaded := w.uploaded[key]; uploaded {
			needed.objects[key] = content
		}
	}
	w.j.mu.Lock()
	last := w.j.beat.Sequence
	w.j.mu.Unlock()
	need(w.session.key(last))
	for p, at := range w.cursors {
		if !w.j.continues(p, w.manifest.chains[p]) {
			at.objects, at.lost = nil, true // the next leadership makes a new copy
			w.cursors[p] = at
		}
		for _, sequence := range at.objects {
			need(w.session.key(sequence))
		}
	}
	for key, ends := range w.tailEnds {
		if w.tailEnds[key] = slices.DeleteFunc(ends, w.superseded); len(w.tailEnds[key]) == 0 {
			delete(w.tailEnds, key)
		} else {
			need(key)
		}
	}
	w.uploaded = maps.Clone(needed.objects)
	return needed
}

// superseded reports whether the batches are tiered or deleted, or another leadership has to journal them.
func (w *writer) superseded(e tailEnd) bool {
	k := w.manifest.marks[e.partition]
	state := w.j.o.Broker.Image().Partition(e.partition.ID, e.partition.Partition)
	return state == nil || state.Leader != w.j.o.BrokerID || k.tail == nil || k.epoch != e.since ||
		e.next <= max(k.start, k.tail.tiered)
}

// forget makes the next round write again what the lost objects had.
func (w *writer) forget(found findings) {
	for p, at := range w.cursors {
		if slices.ContainsFunc(at.objects, func(sequence int64) bool { return found.lost[w.session.key(sequence)] }) {
			at.lost = true
			w.cursors[p] = at
		}
	}
	again := map[protocol.TopicIDPartition]bool{}
	for key := range found.lost {
		for _, e := range w.tailEnds[key] {
			if !w.superseded(e) {
				w.manifest.marks[e.partition].tail.lost, again[e.partition] = true, true
			}
		}
	}
	for key, ends := range w.tailEnds {
		w.tailEnds[key] = slices.DeleteFunc(ends, func(e tailEnd) bool { return again[e.partition] })
	}
	w.imageLost = w.imageLost || found.noImage
	w.changed = true
}

func (n inventory) compare(ctx context.Context, b bucket.Bucket, reads *readPass) (findings, error) {
	found := findings{lost: map[string]bool{}}
	sizes, err := n.list(ctx, b)
	if err != nil {
		return found, err
	}
	for _, key := range slices.Sorted(maps.Keys(n.objects)) {
		switch size, listed := sizes[key]; {
		case !listed:
			found.add(key, fmt.Errorf("%s is missing", key))
		case size != n.objects[key].size:
			found.add(key, fmt.Errorf("%s is %w: it has the wrong size", key, ErrCorrupt))
		}
	}
	images, err := n.newestImages(ctx, b)
	if err != nil {
		return found, err
	}
	if n.image >= 0 && len(images) == 0 {
		found.noImage = true
		found.add(imagesPrefix, fmt.Errorf("the newest metadata is missing from %s", imagesPrefix))
	}
	if len(reads.unread) == 0 {
		reads.unread = append(slices.Sorted(maps.Keys(n.objects)), imagesPrefix)
	}
	for ; len(reads.unread) > 0 && reads.credit > 0; reads.unread = reads.unread[1:] {
		key := reads.unread[0]
		content, needed := n.objects[key]
		switch {
		case key == imagesPrefix && len(images) > 0:
			content.size, err = images[0].Size, readAnyImage(ctx, b, images)
			found.noImage = frame.Unreadable(err)
		case needed && !found.lost[key]:
			err = content.verify(ctx, b, key)
		default:
			continue
		}
		reads.credit -= max(content.size, minCheckBytes)
		if frame.Unreadable(err) {
			found.add(key, err)
		} else if err != nil {
			return found, err
		}
	}
	return found, nil
}

// list returns the sizes of the session's objects.
func (n inventory) list(ctx context.Context, b bucket.Bucket) (map[string]int64, error) {
	prefixes := []string{n.session.directory()}
	for key := range n.objects {
		if _, _, isManifest := parseSessionKey(key); !isManifest {
			prefixes = append(prefixes, n.session.tailsPrefix())
			break
		}
	}
	sizes := map[string]int64{}
	for _, prefix := range prefixes {
		err := bucket.Each(ctx, b, prefix, func(info bucket.Info) { sizes[info.Key] = info.Size })
		if err != nil {
			return nil, err
		}
	}
	return sizes, nil
}

// newestImages returns the uploads of the newest image, unless that is older than the one that the session needs.
func (n inventory) newestImages(ctx context.Context, b bucket.Bucket) (newest []bucket.Info, _ error) {
	all, err := listImages(ctx, b)
	for _, i := range all {
		if i.id.generation == n.session.generation && i.id.offset == all[0].id.offset && i.id.offset >= n.image {
			newest = append(newest, i.info)
		}
	}
	return newest, err
}

func readAnyImage(ctx context.Context, b bucket.Bucket, uploads []bucket.Info) (err error) {
	for _, info := range uploads {
		if _, err = frame.Read(ctx, b, info); !frame.Unreadable(err) {
			break
		}
	}
	return err
}

func (f fingerprint) verify(ctx context.Context, b bucket.Bucket, key string) error {
	object, err := bucket.ReadAll(ctx, b, bucket.Info{Key: key, Size: f.size})
	if err != nil {
		return fmt.Errorf("read %s: %w", key, err)
	}
	if fingerprintOf(object) != f {
		return fmt.Errorf("%s is %w: its checksum does not match", key, ErrCorrupt)
	}
	return nil
}
