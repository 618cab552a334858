package journal

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"time"

	"ottla/controller/image"
	"ottla/internal/storage/frame"
	"ottla/log"
	"ottla/log/batch"
	"ottla/protocol"
)

const (
	readBytes = 1 << 20
	maxPasses = 8 // see writer.copy
)

// errNotReady is a state that normally passes within moments.
var errNotReady = errors.New("not ready yet")

// writer builds and uploads the objects of a session.
type writer struct {
	j           *Journal
	objectBytes int
	images      ImageWriter

	session  sessionID
	sequence int64         // of the object that is being built
	manifest manifest      // of that object
	chunks   frame.Encoder // of that object
	changed  bool          // the manifest is not the last one that was encoded
	// unsent is an object whose upload has failed. That upload may still land, so the retry has the same bytes.
	unsent *upload
	tails  tailBuffer

	lastChain int64
	cursors   map[protocol.TopicIDPartition]cursor
	markedMs  int64 // when the marks were last read
	buffer    []byte

	// For check.go: the objects that a restore may need, and what those of tails have.
	uploaded  map[string]fingerprint
	tailEnds  map[string][]tailEnd
	imageLost bool

	hasSettings bool // the last manifest that was encoded has them
	handingOver bool // see handover.go
}

type upload struct {
	sequence int64
	object   []byte
	chains   map[protocol.TopicIDPartition]chain
}

// cursor is what only the writer knows about a chain.
type cursor struct {
	copied time.Time // when its full copy was made
	grown  bool      // it has increments
	seen   time.Time // the records beyond its end were committed after this time

	objects []int64 // the sequences of those that have its chunks
	lost    bool    // one of them is missing or corrupt
}

func (w *writer) round(ctx context.Context, withImage bool) error {
	w.j.mu.Lock()
	beat := w.j.storedBeat
	w.j.mu.Unlock()
	img, err := w.prepare(ctx, withImage)
	if err != nil {
		return err
	}
	chainErr := w.eachLed(img, func(topic string) bool { return Copies(img, topic) },
		func(t *image.Topic, n int32) error { return w.follow(ctx, t, n) })
	if errors.As(chainErr, new(uploadError)) {
		return chainErr
	}
	tailErr := w.eachLed(img, img.HasPointers,
		func(t *image.Topic, n int32) error { return w.followTail(ctx, img, t, n) })
	if errors.As(tailErr, new(uploadError)) {
		return tailErr
	}
	w.readMarks(img)
	w.reportBacklogs(img)
	if w.changed || w.recordsSettings(img) && !w.hasSettings {
		if err := w.upload(ctx, w.sequence+1); err != nil {
			return err
		}
	}
	if chainErr != nil {
		return chainErr
	}
	w.j.mu.Lock()
	defer w.j.mu.Unlock()
	w.j.beat.CopiedAfter = beat
	return tailErr
}

// prepare repeats a failed upload, and returns the metadata. It stores that if asked to, or if that is this
// broker's job.
func (w *writer) prepare(ctx context.Context, withImage bool) (*image.Image, error) {
	o := &w.j.o
	img := o.Broker.Image()
	if img == nil || img.ClusterID() == "" {
		return nil, fmt.Errorf("the metadata is %w", errNotReady)
	}
	generation, err := w.generation(ctx)
	if err != nil {
		return nil, err
	}
	if generation != w.session.generation {
		w.begin(sessionID{generation, o.BrokerID, o.Incarnation})
	}
	if err = w.send(ctx); err == nil && (withImage || w.j.designated(img)) {
		err = w.storeImage(ctx, img)
	}
	return img, err
}

// eachLed journals the led partitions of the wanted topics. One that fails does not hold the others back, unless
// it is with an uploadError.
func (w *writer) eachLed(img *image.Image, wanted func(topic string) bool, follow func(*image.Topic, int32) error) (
	failed error,
) {
	for t := range img.Topics() {
		if !wanted(t.Name) {
			continue
		}
		for n := range int32(len(t.Partitions)) {
			if t.Partitions[n].Leader != w.j.o.BrokerID {
				continue
			}
			if err := follow(t, n); errors.As(err, new(uploadError)) {
				return err
			} else if err != nil {
				failed = cmp.Or(failed, fmt.Errorf("journal %s-%d: %w", t.Name, n, err))
			}
		}
	}
	return failed
}

// uploadError ends a round, because the store has failed.
type uploadError struct{ error }

func (e uploadError) Unwrap() error { return e.error }

func (w *writer) begin(session sessionID) {
	*w = writer{
		j: w.j, objectBytes: w.objectBytes, images: w.images, session: session, sequence: 1,
		cursors:  map[protocol.TopicIDPartition]cursor{},
		uploaded: map[string]fingerprint{}, tailEnds: map[string][]tailEnd{},
		manifest: manifest{storedImage: protocol.NoOffset, chains: map[protocol.TopicIDPartition]chain{},
			marks: map[protocol.TopicIDPartition]mark{}},
	}
	w.j.mu.Lock()
	defer w.j.mu.Unlock()
	w.j.durable, w.j.beat = nil, heartbeat{Count: w.j.beat.Count, StoredImage: int64(protocol.NoOffset)}
}

// follow adds the newly committed batches of an internal partition to its chain, or starts a new chain.
func (w *writer) follow(ctx context.Context, t *image.Topic, n int32) error {
	p, began := protocol.TopicIDPartition{ID: t.ID, Partition: n}, time.Now()
	l, o, err := w.j.lead(p, &t.Partitions[n])
	if err != nil {
		return fmt.Errorf("the leadership is %w: %w", errNotReady, err)
	}
	if o.HighWatermark < o.EpochStart { // a copy could end before that of the previous leader
		return fmt.Errorf("the new leader's high watermark is %w", errNotReady)
	}
	retention, err := w.j.o.Broker.DeleteRetention(p)
	if err != nil {
		return err
	}
	c, exists := w.manifest.chains[p]
	at := w.cursors[p]
	fresh := !exists || at.lost || c.epoch != o.FirstEpoch || c.end < o.LogStart || c.end > o.HighWatermark ||
		at.grown && began.Sub(at.copied) >= copyInterval
	if !fresh && c.end == o.HighWatermark {
		at.seen = began
		w.cursors[p] = at
		return nil
	}
	// Compaction may have removed a tombstone or a marker that the chain lacks. The wall clock counts,
	// as it does for the cleaner.
	if fresh = fresh || began.Round(0).Sub(at.seen) >= retention/2; fresh {
		w.lastChain++
		c = chain{id: w.lastChain, epoch: o.FirstEpoch, first: w.sequence, start: o.LogStart, end: o.LogStart}
		at = cursor{copied: began}
	}
	if err := w.copy(ctx, l, o, &c, &at); err != nil {
		return err
	}
	c.last, at.seen, at.grown = w.sequence, began, !fresh
	w.manifest.chains[p], w.cursors[p] = c, at
	w.changed = true
	return nil
}

// copy reads the log from the chain's end to the high watermark. Meanwhile compaction may remove a record
// in favour of one beyond that offset, so copy goes on to the new high watermark, until a further pass
// has needed no upload.
func (w *writer) copy(ctx context.Context, l Log, o log.Offsets, c *chain, at *cursor) error {
	floor := w.sequence
	for pass := 1; c.end < o.HighWatermark; pass++ {
		before := w.sequence
		for c.end < o.HighWatermark {
			if len(w.chunks.B) >= w.objectBytes {
				if err := w.upload(ctx, floor); err != nil {
					return uploadError{err}
				}
			}
			k, err := w.read(l, c.end, o.HighWatermark)
			if err != nil {
				return fmt.Errorf("read offset %d: %w", c.end, err)
			}
			k.chain, c.end = c.id, k.next
			k.encode(&w.chunks)
			if n := len(at.objects); n == 0 || at.objects[n-1] != w.sequence {
				at.objects = append(at.objects, w.sequence)
			}
		}
		var err error
		if o, err = l.Offsets(); err != nil { // the reads count only if the leadership has lasted
			return fmt.Errorf("the leadership is %w: %w", errNotReady, err)
		}
		if pass > 1 && w.sequence == before || pass == maxPasses {
			break
		}
	}
	return nil
}

func (w *writer) readBuffer() []byte {
	if w.buffer == nil {
		w.buffer = make([]byte, 0, min(readBytes, w.objectBytes))
	}
	return w.buffer
}

// read returns some of the batches from offset from up to limit.
func (w *writer) read(l Log, from, limit protocol.Offset) (chunk, error) {
	b, err := l.Read(from, w.readBuffer())
	if err != nil {
		return chunk{}, err
	}
	k, size := chunk{from: from, next: from}, 0
	for size < len(b) {
		var h batch.Header
		if err := batch.ParseHeader(b[size:], &h); err != nil {
			return chunk{}, err
		}
		if h.NextOffset() > limit {
			k.next = limit
			break
		}
		k.next, size = h.NextOffset(), size+h.Size()
	}
	if k.next <= from {
		return chunk{}, fmt.Errorf("the log has no batch there, although its high watermark is %d", limit)
	}
	k.batches = b[:size]
	return k, nil
}

// deletedMarkTime is how long after its last reading the mark of a deleted topic stays in every manifest. That is as
// long as the pruner normally leaves the rest of the topic's journal. A restore that brings the topic back, from the
// backup or past a damaged image, takes the last end offsets from the marks, and without them calls its loss unknown.
const deletedMarkTime = 2 * pruneInterval

// readMarks notes where the led partitions without pointers stand, and forgets deleted topics.
func (w *writer) readMarks(img *image.Image) {
	now := time.Now().UnixMilli()
	for p, k := range w.manifest.marks {
		switch state := img.Partition(p.ID, p.Partition); {
		case k.untilMs == 0 && (state == nil || state.Leader != w.j.o.BrokerID):
			w.freeze(p)
		case state == nil && now-k.untilMs > deletedMarkTime.Milliseconds():
			delete(w.manifest.marks, p)
		}
	}
	for t := range img.Topics() {
		for n := range t.Partitions {
			if t.Partitions[n].Leader != w.j.o.BrokerID || img.IsInternal(t.Name) || img.HasPointers(t.Name) {
				continue
			}
			p := protocol.TopicIDPartition{ID: t.ID, Partition: int32(n)}
			old, found := w.manifest.marks[p]
			switch k, err := w.readMark(p, t.Partitions[n].LeaderEpoch); {
			case err != nil, found && k.estimated() && !old.estimated(): // the last mark stays, with its time
				w.freeze(p)
			case !found || old != k:
				w.manifest.marks[p], w.changed = k, true
			}
		}
	}
	w.markedMs = now
}

// readMark loads no log. It fails for a partition that is offline or has moved.
func (w *writer) readMark(p protocol.TopicIDPartition, epoch protocol.LeaderEpoch) (mark, error) {
	l, err := w.j.o.Broker.Leadership(p, epoch)
	if err != nil {
		return mark{}, err
	}
	if committed, unused := l.Unused(); unused {
		return mark{epoch: protocol.NoLeaderEpoch, end: committed}, nil
	}
	o, err := l.Offsets()
	return exactMark(o), err
}

func exactMark(o log.Offsets) mark {
	return mark{epoch: o.FirstEpoch, start: o.LogStart, end: max(o.HighWatermark, o.EpochStart)}
}

func (w *writer) freeze(p protocol.TopicIDPartition) {
	if k, found := w.manifest.marks[p]; found && k.untilMs == 0 {
		k.untilMs = w.markedMs
		w.manifest.marks[p], w.changed = k, true
	}
}

// upload finishes the object that is being built, and sends it.
func (w *writer) upload(ctx context.Context, floor int64) error {
	if err := w.uploadTails(ctx); err != nil { // the marks refer to them
		return err
	}
	img := w.j.o.Broker.Image() // read after the batches, so it is as new as what they were decided by
	if err := w.storeImage(ctx, img); err != nil {
		return err
	}
	w.manifest.writtenMs, w.manifest.metadataOffset, w.manifest.floor = w.markedMs, img.Offset(), floor
	e := frame.New(w.session.key(w.sequence))
	w.manifest.encode(e)
	w.hasSettings = w.recordsSettings(img)
	if w.hasSettings {
		settingsChunk(w.j.o.Settings).encode(e)
	}
	e.B = append(e.B, w.chunks.B...)
	w.unsent = &upload{sequence: w.sequence, object: e.Finish(), chains: maps.Clone(w.manifest.chains)}
	w.sequence++
	w.chunks, w.changed = frame.Encoder{}, false
	return w.send(ctx)
}

func (w *writer) send(ctx context.Context) error {
	u := w.unsent
	if u == nil {
		return nil
	}
	if _, err := w.generation(ctx); err != nil {
		return err
	}
	if err := w.j.announce(w.session.generation, u.sequence, 0); err != nil {
		return err
	}
	if err := w.j.put(ctx, w.session.key(u.sequence), u.object); err != nil {
		return err
	}
	w.unsent, w.uploaded[w.session.key(u.sequence)] = nil, fingerprintOf(u.object)
	w.j.mu.Lock()
	defer w.j.mu.Unlock()
	w.j.durable, w.j.beat.Sequence = u.chains, u.sequence
	return nil
}

// storeImage makes sure that the store has img or a newer image.
func (w *writer) storeImage(ctx context.Context, img *image.Image) error {
	j, stored := w.j, w.manifest.storedImage
	if w.imageLost {
		stored = protocol.NoOffset
	}
	if stored >= img.Offset() {
		return nil
	}
	if !j.designated(img) && !w.imageLost { // the designated broker may have been first
		all, err := listImages(ctx, j.o.Bucket)
		if err != nil {
			return err
		}
		if len(all) > 0 && all[0].id.generation == w.session.generation {
			stored = all[0].id.offset
		}
	}
	if stored < img.Offset() {
		key := imageID{w.session.generation, img.Offset(), j.o.BrokerID}.key()
		object, omitted, err := w.images.Encode(key, img)
		if err == nil {
			err = j.put(ctx, key, object)
		}
		if err != nil {
			return err
		}
		stored = img.Offset()
		j.noteOmitted(omitted)
	}
	w.manifest.storedImage, w.imageLost = stored, false
	j.mu.Lock()
	defer j.mu.Unlock()
	j.beat.StoredImage = int64(stored)
	return nil
}

func (j *Journal) noteOmitted(count int) {
	j.mu.Lock()
	before := j.omitted
	j.omitted = count
	j.mu.Unlock()
	if count > 0 && before == 0 {
		j.o.Logger.Warn("the cluster has no secret to encrypt SCRAM credentials, access keys, delegation tokens " +
			"and passwords with, so a restore would lack them; set the same OTTLA_SECRET on all nodes")
	}
}
