// Package journal copies to the store what a restore needs besides range objects: the metadata, the
// internal topics, the untiered batches of diskless topics, and where each partition ends. A Journal writes it
// on each broker, and a View reads it. DESIGN.md has the invariants and the formats.
package journal

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"ottla/controller/image"
	"ottla/internal/base/retry"
	"ottla/internal/storage/bucket"
	"ottla/internal/storage/prefix"
	"ottla/log"
	"ottla/log/checkpoint"
	"ottla/protocol"
)

// topics are the internal topics that are journaled. __transaction_state is left out on purpose; see
// DESIGN.md.
var topics = []string{"__consumer_offsets", "__ottla_objects", "__ottla_schemas", "__share_group_state"}

// Copies reports whether the journal holds the records of a topic. It holds none of a user's topic that
// had its name before that was reserved.
func Copies(img *image.Image, topic string) bool {
	return slices.Contains(topics, topic) && img.IsInternal(topic)
}

const (
	copyInterval   = time.Hour        // between the full copies of a partition that changes
	pruneInterval  = 10 * time.Minute // between the searches for superseded objects
	maxHeartbeat   = 10 * time.Second // between signs of life
	farewellLimit  = 2 * time.Second  // for the last uploads of a broker that stops
	defaultObjects = 8 << 20          // bytes of batches in one object
)

// Rounds that meet errNotReady are no failures during readyGrace, and are repeated after readyPause. That
// state follows every start and leader change.
const readyGrace, readyPause = 15 * time.Second, time.Second

// Log is a partition that this broker leads; replica.LeaderLog implements it.
type Log interface {
	Offsets() (log.Offsets, error)
	// Unused returns a lower bound of the high watermark, if Offsets may have to load the log.
	Unused() (committed protocol.Offset, unused bool)
	// Read returns whole, checked batches from the one that holds from on, in buf if they fit.
	Read(from protocol.Offset, buf []byte) ([]byte, error)
	pointerLog
}

// pointerLog is the part of a Log that is used only if the topic is or was diskless.
type pointerLog interface {
	// History returns a lower bound of the tiered end, and the leader epochs.
	History() (tiered protocol.Offset, epochs []checkpoint.Epoch, err error)
	// PointerEnd returns an offset from which on the log has no pointer.
	PointerEnd() (protocol.Offset, error)
	// ReadUnresolved is Read for the batches below limit, as they are stored.
	ReadUnresolved(from, limit protocol.Offset, buf []byte) ([]byte, error)
}

// Broker gives the journal what it copies.
type Broker interface {
	// Image returns the newest metadata that any part of this broker has acted on; nil if there is none.
	Image() *image.Image
	// Leadership returns a partition that this broker leads in the given epoch.
	Leadership(p protocol.TopicIDPartition, epoch protocol.LeaderEpoch) (Log, error)
	// DeleteRetention returns how long compaction keeps the tombstones of a partition.
	DeleteRetention(p protocol.TopicIDPartition) (time.Duration, error)
}

// Options are the arguments of New. Secret, Security and Settings are optional.
type Options struct {
	Bucket      bucket.Bucket
	Owner       prefix.Owner
	Broker      Broker
	BrokerID    protocol.BrokerID
	Incarnation protocol.ID          // with which this process registers
	Interval    func() time.Duration // ottla.storage.journal.interval.ms
	// MinHeartbeat is the least time between two heartbeats, which overwrite one object. It may be 0.
	MinHeartbeat time.Duration
	// Secret is the cluster secret. Without one, the secret parts of the metadata are not uploaded.
	Secret   string
	Security Security
	// Settings are the broker's static settings that a restore must know. The journal does not interpret them.
	Settings map[string]string
	Logger   *slog.Logger
	// BeforeUpload, unless it is nil, must succeed before an object or a heartbeat is uploaded. The
	// count of the other kind is 0.
	BeforeUpload func(Progress) error
}

// Status says how current a broker's journal is.
type Status struct {
	// Age is the time since the store last had everything that this broker journals, or since Run began.
	Age time.Duration
	Err error // of the latest attempt, unless that only waits briefly for a new leadership
	// Latency is how long the last heartbeat took, or how long the running one has taken if that is longer.
	Latency time.Duration
	// OmittedSecrets counts the SCRAM credentials, access keys, delegation tokens and passwords that a restore would
	// lack, because the cluster has no secret. Only a broker that has uploaded the metadata knows it.
	OmittedSecrets int
	// Behind names the diskless partitions whose tails wait for the uploader, and BehindFor is the longest wait.
	Behind    []string
	BehindFor time.Duration

	// Checked is when the broker last compared the store with its journal; zero before the first time.
	Checked time.Time
	// Damage names an object that a restore needs, and that is missing or corrupt. Repaired is the last one that the
	// broker has written again.
	Damage, Repaired error
	RepairedAt       time.Time
}

// Journal writes one broker's part of the journal.
type Journal struct {
	o       Options
	metrics metrics

	turn   chan struct{} // a semaphore for writer, which is held across requests to the store
	early  chan struct{} // has a value if the next round is not to wait for its time
	writer writer
	pruner pruner // one goroutine of Run owns it

	mu         sync.Mutex
	durable    map[protocol.TopicIDPartition]chain // of the last durable manifest; replaced, never changed
	beat       heartbeat
	storedBeat int64     // the Count of the last heartbeat that was uploaded
	current    time.Time // see Status.Age; zero before Run
	err        error
	unready    time.Time // when the first round that met errNotReady began; zero after a complete round
	pruneErr   error
	omitted    int
	behind     backlogs
	checks     checkResults

	beatBegan time.Time // zero unless a heartbeat is running
	beatTook  time.Duration
}

// New returns a journal that does nothing until Run or Flush is called.
func New(o Options) *Journal {
	j := &Journal{
		o: o, turn: make(chan struct{}, 1), early: make(chan struct{}, 1),
		beat: heartbeat{StoredImage: int64(protocol.NoOffset)},
	}
	j.writer = writer{j: j, objectBytes: defaultObjects, images: ImageWriter{secret: o.Secret, security: o.Security}}
	j.RegisterMetrics(nil)
	return j
}

// Run journals until ctx ends, and then once more. It reports failures through Status and the log, and
// always returns nil. It may be called again.
func (j *Journal) Run(ctx context.Context) error {
	j.mu.Lock()
	j.current = time.Now()
	j.mu.Unlock()
	var background sync.WaitGroup
	background.Go(func() { j.keepBeating(ctx) }) // apart from the rounds, which may take long
	background.Go(func() { j.checkInBackground(ctx) })
	background.Go(func() { j.keepPruning(ctx) })
	for ctx.Err() == nil {
		began := time.Now()
		j.awaitRound(ctx, began, j.round(ctx, false))
	}
	background.Wait()
	last, cancel := context.WithTimeout(context.WithoutCancel(ctx), farewellLimit)
	defer cancel()
	if err := j.round(last, true); err != nil {
		j.o.Logger.Info("stopping without a last upload of the journal", "error", err)
	}
	_ = j.sendHeartbeat(last, 0) // without it, a restore only waits longer
	j.mu.Lock()
	defer j.mu.Unlock()
	j.current, j.unready, j.err, j.pruneErr, j.behind = time.Time{}, time.Time{}, nil, nil, backlogs{}
	j.checks = checkResults{}
	return nil
}

// Flush returns once the store has this broker's metadata, and all that was committed in the internal and
// diskless partitions that it leads, except behind a backlog of inline records. From then on no restore uses a
// batch that the logs of those diskless partitions have lost or deleted. It repairs what Check would.
func (j *Journal) Flush(ctx context.Context) error {
	if _, err := j.look(ctx, new(readPass)); err != nil {
		return err
	}
	return j.round(ctx, true)
}

// Journaled returns the offset below which every restore has the records of an internal partition that
// this broker leads, and metadata at least as new as that by which they were decided. It returns
// NoOffset until the current leadership has uploaded a full copy, and while this broker's journal awaits a
// repair. It does not wait for the store.
func (j *Journal) Journaled(topic string, partition int32) protocol.Offset {
	img := j.o.Broker.Image()
	if img == nil || img.Topic(topic) == nil {
		return protocol.NoOffset
	}
	p := protocol.TopicIDPartition{ID: img.Topic(topic).ID, Partition: partition}
	j.mu.Lock()
	c, found := j.durable[p]
	damaged := j.checks.damage != nil
	j.mu.Unlock()
	if !found || damaged || !j.continues(p, c) {
		return protocol.NoOffset
	}
	return c.end
}

// continues reports whether the leadership that has written a chain lasts.
func (j *Journal) continues(p protocol.TopicIDPartition, c chain) bool {
	state := j.o.Broker.Image().Partition(p.ID, p.Partition)
	if state == nil || state.Leader != j.o.BrokerID {
		return false
	}
	_, o, err := j.lead(p, state)
	return err == nil && o.FirstEpoch == c.epoch
}

func (j *Journal) lead(p protocol.TopicIDPartition, state *image.Partition) (Log, log.Offsets, error) {
	l, err := j.o.Broker.Leadership(p, state.LeaderEpoch)
	if err != nil {
		return nil, log.Offsets{}, err
	}
	o, err := l.Offsets()
	return l, o, err
}

// Settings returns Options.Settings.
func (j *Journal) Settings() map[string]string { return j.o.Settings }

// Status returns the zero value before Run.
func (j *Journal) Status() Status {
	j.mu.Lock()
	defer j.mu.Unlock()
	s := Status{
		Err: j.err, OmittedSecrets: j.omitted,
		Checked: j.checks.at, Damage: j.checks.damage, Repaired: j.checks.repaired, RepairedAt: j.checks.repairedAt,
	}
	if s.Behind = j.behind.partitions; len(s.Behind) > 0 {
		s.BehindFor = time.Since(j.behind.since)
	}
	if errors.Is(j.pruneErr, errDamaged) {
		s.Damage = cmp.Or(s.Damage, j.pruneErr)
	} else if s.Err == nil {
		s.Err = j.pruneErr
	}
	if !j.current.IsZero() {
		s.Age = time.Since(j.current)
	}
	s.Latency = j.beatTook
	if !j.beatBegan.IsZero() {
		s.Latency = max(s.Latency, time.Since(j.beatBegan))
	}
	return s
}

func (j *Journal) acquire(ctx context.Context) error {
	select {
	case j.turn <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (j *Journal) release() { <-j.turn }

// round uploads what has changed. withImage includes the metadata, even if that is another broker's job.
func (j *Journal) round(ctx context.Context, withImage bool) error {
	if err := j.acquire(ctx); err != nil {
		return err
	}
	defer j.release()
	began := time.Now()
	err := j.writer.round(ctx, withImage)
	if err != nil && ctx.Err() != nil {
		return err
	}
	j.noteRound(began, err)
	return err
}

// noteRound records the result of a round for Status, and logs a change.
func (j *Journal) noteRound(began time.Time, err error) {
	j.mu.Lock()
	before := j.err
	switch {
	case err == nil:
		j.current, j.unready, j.beat.CheckedMs = began, time.Time{}, began.UnixMilli()
		if j.checks.damage != nil {
			j.checks = checkResults{at: j.checks.at, repaired: j.checks.damage, repairedAt: time.Now()}
		}
	case errors.Is(err, errNotReady):
		if j.unready.IsZero() {
			j.unready = began
		}
		if before == nil && began.Sub(j.unready) < readyGrace {
			err = nil
		}
	}
	j.err = err
	j.mu.Unlock()
	if err != nil {
		j.metrics.failures.Inc()
	}
	switch {
	case err != nil && before == nil:
		j.o.Logger.Warn("cannot upload the journal, so a restore would lack recent changes; retrying", "error", err)
	case err == nil && before != nil:
		j.o.Logger.Info("the journal is up to date again")
	}
}

func (j *Journal) keepPruning(ctx context.Context) {
	for pause := pruneInterval; retry.Sleep(ctx, pause); {
		pause = j.prune(ctx)
	}
}

// prune records its failures for Status, and returns the pause before the next attempt. That is pruneInterval after
// a run. It is shorter if there was no run, so that a short absence of the designated broker does not cost a whole
// interval, and after damage, to see soon that it is repaired.
func (j *Journal) prune(ctx context.Context) time.Duration {
	pause := j.checkPause()
	if j.acquire(ctx) != nil { // the journal is stopping
		return pause
	}
	// What was journaled for a deleted topic stays until the store's metadata lacks the topic too.
	img, err := j.writer.prepare(ctx, false)
	j.release()
	if err != nil { // the rounds report it
		return pause
	}
	if j.designated(img) {
		if err = j.pruner.run(ctx, j.o.Bucket, j.o.Owner, img); !errors.Is(err, errDamaged) {
			pause = pruneInterval
		}
	}
	if err != nil && ctx.Err() == nil {
		if !errors.Is(err, errDamaged) {
			err = fmt.Errorf("delete superseded journal objects: %w", err)
		}
		j.o.Logger.Warn("cannot delete superseded journal objects; retrying later", "error", err)
	}
	j.mu.Lock()
	j.pruneErr = err
	j.mu.Unlock()
	return pause
}

// designated reports whether this broker uploads the metadata and prunes: it is the first that can
// use the store. It does no harm if two brokers think so.
func (j *Journal) designated(img *image.Image) bool {
	first := img.FirstWithStore()
	return first == j.o.BrokerID || first == protocol.NoBroker
}

func (j *Journal) heartbeatPeriod() time.Duration {
	return min(max(j.o.Interval(), j.o.MinHeartbeat), maxHeartbeat)
}

// keepBeating sends heartbeats until ctx ends, and hands the journal over if another cluster claims the store.
func (j *Journal) keepBeating(ctx context.Context) {
	var last time.Time // of the last heartbeat that was stored
	for period := time.Duration(0); retry.Sleep(ctx, period); {
		period = j.heartbeatPeriod()
		switch err := j.sendHeartbeat(ctx, period); {
		case err == nil:
			last = time.Now()
		case errors.Is(err, prefix.ErrForeign) && time.Since(last) < maxHandoverDelay:
			j.handOver(ctx)
			last = time.Time{}
		}
	}
}

// sendHeartbeat also counts and logs a failure.
func (j *Journal) sendHeartbeat(ctx context.Context, period time.Duration) error {
	defer j.timeHeartbeat()()
	generation, err := j.o.Owner.Generation(ctx)
	if err == nil {
		err = j.putHeartbeat(ctx, generation, period)
	}
	if err != nil && ctx.Err() == nil { // a round reports the same cause
		j.metrics.failures.Inc()
		j.o.Logger.Debug("cannot upload the journal's heartbeat", "error", err)
	}
	return err
}

// timeHeartbeat measures Status.Latency until end is called.
func (j *Journal) timeHeartbeat() (end func()) {
	began := time.Now()
	j.mu.Lock()
	defer j.mu.Unlock()
	j.beatBegan = began
	return func() {
		j.mu.Lock()
		defer j.mu.Unlock()
		j.beatBegan, j.beatTook = time.Time{}, time.Since(began)
	}
}

func (j *Journal) putHeartbeat(ctx context.Context, generation prefix.Generation, period time.Duration) error {
	j.mu.Lock()
	j.beat.Count++
	j.beat.PeriodMs = (period + time.Millisecond - 1).Milliseconds()
	beat := j.beat
	j.mu.Unlock()
	key := sessionID{generation, j.o.BrokerID, j.o.Incarnation}.heartbeatKey()
	if err := j.announce(generation, 0, beat.Count); err != nil {
		return err
	}
	if err := j.put(ctx, key, beat.encode(key)); err != nil {
		return err
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	j.storedBeat = max(j.storedBeat, beat.Count)
	return nil
}

func (j *Journal) put(ctx context.Context, key string, object []byte) error {
	if err := bucket.PutBytes(ctx, j.o.Bucket, key, object); err != nil {
		return fmt.Errorf("upload %s: %w", key, err)
	}
	j.metrics.bytes.Add(float64(len(object)))
	return nil
}
