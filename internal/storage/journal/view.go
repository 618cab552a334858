package journal

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"ottla/internal/base/retry"
	"ottla/internal/storage/bucket"
	"ottla/internal/storage/frame"
	"ottla/internal/storage/prefix"
	"ottla/log/batch"
	"ottla/log/checkpoint"
	"ottla/protocol"
)

// session is what the store has of one run of a broker.
type session struct {
	id        sessionID
	objects   map[int64]bucket.Info
	beatInfo  bucket.Info // without a key if there is no heartbeat
	beat      heartbeat
	manifest  *manifest         // of the last readable object; nil if there is none
	manifestN int64             // that object's sequence
	settings  map[string]string // of that object; nil if it has none
	problems  []string          // with its heartbeat and its last objects
}

// View is the journal as it was listed at one time. For each partition it selects the chain and the mark
// of the newest generation and, within that, of the newest leadership.
type View struct {
	// Problems describes each missing or corrupt object that the view's methods have met. Metadata removes those
	// that other objects have replaced.
	Problems []string

	bucket   bucket.Bucket
	first    prefix.Generation // see IgnoreAbandoned
	sessions []*session
	images   []listedImage
	chains   map[protocol.TopicIDPartition]*session
	marks    map[protocol.TopicIDPartition]*session
	// estimates has the session with the highest estimated mark. Such marks never displace one in marks.
	estimates map[protocol.TopicIDPartition]*session
}

func listSessions(ctx context.Context, b bucket.Bucket) (map[sessionID]*session, error) {
	all := map[sessionID]*session{}
	err := bucket.Each(ctx, b, sessionsPrefix, func(info bucket.Info) {
		id, sequence, ok := parseSessionKey(info.Key)
		if !ok {
			return
		}
		if all[id] == nil {
			all[id] = &session{id: id, objects: map[int64]bucket.Info{}}
		}
		if sequence == 0 {
			all[id].beatInfo = info
		} else {
			all[id].objects[sequence] = info
		}
	})
	return all, err
}

func readHeartbeat(ctx context.Context, b bucket.Bucket, info bucket.Info) (heartbeat, error) {
	d, err := frame.Read(ctx, b, info)
	if err != nil {
		return heartbeat{}, err
	}
	return decodeHeartbeat(d)
}

// Open lists the journal and reads each session's last manifest. It writes nothing.
//
// It reads heartbeats before it lists objects, and objects before it lists images. So whatever one of
// them refers to is listed, even while brokers write.
func Open(ctx context.Context, b bucket.Bucket) (*View, error) {
	return OpenUpTo(ctx, b, math.MaxInt32)
}

// OpenUpTo is Open without the sessions and images of the generations after last.
func OpenUpTo(ctx context.Context, b bucket.Bucket, last prefix.Generation) (*View, error) {
	v := &View{bucket: b, chains: map[protocol.TopicIDPartition]*session{},
		marks: map[protocol.TopicIDPartition]*session{}, estimates: map[protocol.TopicIDPartition]*session{}}
	earlier, err := listSessions(ctx, b)
	if err != nil {
		return nil, err
	}
	for _, s := range earlier {
		if s.beatInfo.Key == "" || s.id.generation > last {
			continue
		}
		if s.beat, err = readHeartbeat(ctx, b, s.beatInfo); s.note(err) != nil {
			return nil, err
		}
	}
	all, err := listSessions(ctx, b)
	if err != nil {
		return nil, err
	}
	maps.DeleteFunc(all, func(id sessionID, _ *session) bool { return id.generation > last })
	v.sessions = slices.SortedFunc(maps.Values(all), func(a, b *session) int {
		return strings.Compare(a.id.directory(), b.id.directory())
	})
	for _, s := range v.sessions {
		if e := earlier[s.id]; e != nil {
			s.beat, s.problems = e.beat, e.problems
		}
		if err := v.readManifest(ctx, s); err != nil {
			return nil, err
		}
		v.Problems = append(v.Problems, s.problems...)
	}
	v.images, err = listImages(ctx, b)
	v.images = slices.DeleteFunc(v.images, func(i listedImage) bool { return i.id.generation > last })
	return v, err
}

// note records an error that is about an object, and returns any other.
func (s *session) note(err error) error {
	if !frame.Unreadable(err) {
		return err
	}
	s.problems = append(s.problems, err.Error())
	return nil
}

func (v *View) problem(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); !slices.Contains(v.Problems, text) {
		v.Problems = append(v.Problems, text)
	}
}

func (v *View) readManifest(ctx context.Context, s *session) error {
	sequences := slices.Sorted(maps.Keys(s.objects))
	if s.beat.Sequence > 0 && (len(sequences) == 0 || sequences[len(sequences)-1] < s.beat.Sequence) {
		s.problems = append(s.problems, s.id.key(s.beat.Sequence)+" is missing")
	}
	for _, n := range slices.Backward(sequences) {
		m, chunks, err := v.readJournal(ctx, s.objects[n])
		if err == nil {
			s.manifest, s.manifestN, s.settings = m, n, decodeSettings(chunks)
			v.chooseFrom(s)
			return nil
		}
		if s.note(err) != nil {
			return err
		}
	}
	return nil
}

// chooseFrom takes those chains and marks of a session that are the newest so far.
func (v *View) chooseFrom(s *session) {
	choose(v.chains, s, s.manifest.chains, func(s *session, p protocol.TopicIDPartition) protocol.LeaderEpoch {
		return s.manifest.chains[p].epoch
	})
	exact := map[protocol.TopicIDPartition]mark{}
	for p, k := range s.manifest.marks {
		if !k.estimated() {
			exact[p] = k
		} else if other := v.estimates[p]; other == nil || cmp.Or(cmp.Compare(k.end, other.manifest.marks[p].end),
			cmp.Compare(s.manifest.writtenMs, other.manifest.writtenMs)) > 0 {
			v.estimates[p] = s
		}
	}
	choose(v.marks, s, exact, func(s *session, p protocol.TopicIDPartition) protocol.LeaderEpoch {
		return s.manifest.marks[p].epoch
	})
}

// choose makes s the best session for those of its partitions in which it has the newest leadership.
func choose[V any](best map[protocol.TopicIDPartition]*session, s *session, has map[protocol.TopicIDPartition]V,
	epoch func(*session, protocol.TopicIDPartition) protocol.LeaderEpoch,
) {
	for p := range has {
		other := best[p]
		if other == nil ||
			cmp.Or(cmp.Compare(s.id.generation, other.id.generation), cmp.Compare(epoch(s, p), epoch(other, p))) > 0 {
			best[p] = s
		}
	}
}

func (v *View) readJournal(ctx context.Context, info bucket.Info) (*manifest, []chunk, error) {
	d, err := frame.Read(ctx, v.bucket, info)
	if err != nil {
		return nil, nil, err
	}
	m, chunks := decodeManifest(d), decodeChunks(d)
	return m, chunks, d.Err()
}

// ErrNoMetadata says that the store has no image that can be read.
var ErrNoMetadata = errors.New("the store has no copy of a cluster's metadata")

// Metadata returns the newest image that can be read.
func (v *View) Metadata(ctx context.Context) (*Metadata, error) {
	damage := map[imageID]error{}
	for _, listed := range v.images {
		d, err := frame.Read(ctx, v.bucket, listed.info)
		var m *Metadata
		if err == nil {
			m, err = decodeMetadata(listed.id, d)
		}
		if err == nil {
			// Another broker's upload of the same image is as good.
			maps.DeleteFunc(damage, func(id imageID, _ error) bool {
				return id.generation == listed.id.generation && id.offset == listed.id.offset
			})
			v.noteImages(damage)
			v.checkNewest(m)
			v.IgnoreAbandoned(m.Image)
			v.dropReplaced(m.Image, m.Generation)
			return m, nil
		}
		if !frame.Unreadable(err) {
			return nil, err
		}
		damage[listed.id] = err
	}
	v.noteImages(damage)
	if len(v.Problems) > 0 {
		return nil, fmt.Errorf("%w: %s", ErrNoMetadata, v.Problems[len(v.Problems)-1])
	}
	return nil, ErrNoMetadata
}

func (v *View) noteImages(damage map[imageID]error) {
	for _, listed := range v.images {
		if err := damage[listed.id]; err != nil {
			v.problem("%v", err)
		}
	}
}

// checkNewest reports an image that a broker has seen in the store, and that is newer than m.
func (v *View) checkNewest(m *Metadata) {
	for _, s := range v.sessions {
		stored := protocol.NoOffset
		if s.beat.Count > 0 {
			stored = protocol.Offset(s.beat.StoredImage)
		}
		if s.manifest != nil {
			stored = max(stored, s.manifest.storedImage)
		}
		used := m.Image.Offset()
		if stored >= 0 && cmp.Or(cmp.Compare(s.id.generation, m.Generation), cmp.Compare(stored, used)) > 0 {
			v.problem("the metadata of offset %d in generation %d is missing from %s, so that of offset %d in "+
				"generation %d is used", stored, s.id.generation, imagesPrefix, used, m.Generation)
		}
	}
}

// Written returns when a broker last found its journal up to date.
func (v *View) Written() time.Time {
	var ms int64
	for _, s := range v.sessions {
		if s.manifest != nil {
			ms = max(ms, s.manifest.writtenMs, s.beat.CheckedMs)
		}
	}
	return time.UnixMilli(ms)
}

// Position is where a partition last stood, as far as the journal knows.
type Position struct {
	LogStart, HighWatermark protocol.Offset
	LeaderEpoch             protocol.LeaderEpoch // of the leadership; -1 if the offsets are only estimates
	At                      time.Time            // by the leader's clock
	Epochs                  []checkpoint.Epoch   // the latest leader epochs, if the log may hold pointers
}

// Position returns false if no leader of the partition has journaled it.
func (v *View) Position(p protocol.TopicIDPartition) (Position, bool) {
	s := cmp.Or(v.marks[p], v.estimates[p])
	if s == nil {
		return Position{}, false
	}
	k := s.manifest.marks[p]
	if e := v.estimates[p]; e != nil && e.id.generation >= s.id.generation {
		k.end = max(k.end, e.manifest.marks[p].end)
	}
	at := s.manifest.writtenMs
	if s.beat.Sequence == s.manifestN {
		at = max(at, s.beat.CheckedMs)
	}
	last := Position{LogStart: k.start, HighWatermark: k.end, At: time.UnixMilli(cmp.Or(k.untilMs, at))}
	last.LeaderEpoch = k.epoch
	if k.tail != nil {
		last.Epochs = k.tail.epochs
	}
	return last, true
}

// NeverCopied reports whether an internal partition lacks a chain although nothing was lost: it has had only
// one leader, and the store has that leader's session intact.
func (v *View) NeverCopied(m *Metadata, p protocol.TopicIDPartition) bool {
	state := m.Image.Partition(p.ID, p.Partition)
	leader := m.Image.Broker(state.Leader)
	if v.chains[p] != nil || !state.HasFirstLeader() || leader == nil {
		return false
	}
	id := sessionID{m.Generation, leader.ID, leader.Incarnation}
	return slices.ContainsFunc(v.sessions, func(s *session) bool { return s.id == id && len(s.problems) == 0 })
}

// maxNamedPartitions is how many partitions without a chain a problem names.
const maxNamedPartitions = 5

// Replay calls apply with each batch of the given internal partitions, in the order of each partition's
// offsets. It holds one object at a time, and a batch is valid only during the call. A partition whose
// batches are missing ends before the gap, which is added to Problems under its name.
func (v *View) Replay(ctx context.Context, names map[protocol.TopicIDPartition]string,
	apply func(p protocol.TopicIDPartition, h *batch.Header, b []byte) error,
) error {
	bySession := map[*session][]*replay{}
	var uncopied []string
	for _, p := range slices.SortedFunc(maps.Keys(names), comparePartitions) {
		if s := v.chains[p]; s == nil {
			uncopied = append(uncopied, names[p])
		} else {
			c := s.manifest.chains[p]
			bySession[s] = append(bySession[s], &replay{chain: c, partition: p, next: c.start, after: c.first - 1})
		}
	}
	if more := len(uncopied) - maxNamedPartitions; more > 0 {
		uncopied = append(uncopied[:maxNamedPartitions], fmt.Sprintf("and %d more", more))
	}
	if len(uncopied) > 0 {
		v.problem("the journal has no copy of %s", strings.Join(uncopied, ", "))
	}
	for _, s := range v.sessions {
		if err := v.replaySession(ctx, s, bySession[s], apply); err != nil {
			return err
		}
		for _, r := range bySession[s] {
			if r.next < r.end {
				v.problem("%s lacks its offsets from %d to %d, because %s is missing or corrupt", names[r.partition],
					r.next, r.end-1, s.id.key(r.firstUnread(s)))
			}
		}
	}
	return nil
}

// replay is the progress through one chain.
type replay struct {
	chain
	partition protocol.TopicIDPartition
	next      protocol.Offset
	after     int64 // the sequence of the last object that has added to it
}

// firstUnread returns the first object that could have continued the chain.
func (r *replay) firstUnread(s *session) int64 {
	n := r.after + 1
	for n < r.last && s.objects[n].Key != "" {
		n++
	}
	return n
}

func (v *View) replaySession(ctx context.Context, s *session, replays []*replay,
	apply func(protocol.TopicIDPartition, *batch.Header, []byte) error,
) error {
	byChain := map[int64]*replay{}
	for _, r := range replays {
		byChain[r.id] = r
	}
	for _, n := range slices.Sorted(maps.Keys(s.objects)) {
		if !slices.ContainsFunc(replays, func(r *replay) bool { return r.first <= n && n <= r.last && r.next < r.end }) {
			continue
		}
		_, chunks, err := v.readJournal(ctx, s.objects[n])
		if err != nil {
			if !frame.Unreadable(err) {
				return err
			}
			delete(s.objects, n) // Replay names it if a chain needs it
			continue
		}
		for _, k := range chunks {
			if r := byChain[k.chain]; r != nil && k.from <= r.next && r.next < k.next {
				if err := r.apply(k, apply); err != nil {
					return fmt.Errorf("%s: %w", s.id.key(n), err)
				}
				r.after = n
			}
		}
	}
	return nil
}

func (r *replay) apply(k chunk, apply func(protocol.TopicIDPartition, *batch.Header, []byte) error) error {
	for b := k.batches; len(b) > 0; {
		var h batch.Header
		if err := batch.ParseHeader(b, &h); err != nil || h.Size() > len(b) || !batch.CheckCRC(b) {
			return fmt.Errorf("the batch after offset %d is %w", r.next, ErrCorrupt)
		}
		if h.NextOffset() > r.next && h.NextOffset() <= r.end {
			if err := apply(r.partition, &h, b[:h.Size()]); err != nil {
				return err
			}
			r.next = h.NextOffset()
		}
		b = b[h.Size():]
	}
	r.next = min(k.next, r.end)
	return nil
}

// Watch waits for a sign of life from the brokers of a generation, and returns the first broker that gives
// one. It compares heartbeats, not clocks, and so takes a little more than two of their periods unless all
// brokers have stopped cleanly. It calls waiting with that time before it waits.
func Watch(ctx context.Context, b bucket.Bucket, g prefix.Generation, waiting func(time.Duration)) (
	broker protocol.BrokerID, alive bool, err error,
) {
	before, period, err := pulses(ctx, b, g)
	if err != nil || period == 0 {
		return protocol.NoBroker, false, err
	}
	limit := 2*period + time.Second
	waiting(limit)
	for deadline := time.Now().Add(limit); time.Now().Before(deadline); {
		if !retry.Sleep(ctx, min(max(period/4, 50*time.Millisecond), time.Until(deadline))) {
			return protocol.NoBroker, false, ctx.Err()
		}
		now, _, err := pulses(ctx, b, g)
		if err != nil {
			return protocol.NoBroker, false, err
		}
		for id, p := range now {
			if p != before[id] {
				return id.broker, true, nil
			}
		}
	}
	return protocol.NoBroker, false, nil
}

// Pulse is a comparable value that changes whenever a broker process writes its journal.
type Pulse struct{ beats, sequence int64 }

// pulses also returns the longest heartbeat period of the sessions that have not stopped.
func pulses(ctx context.Context, b bucket.Bucket, g prefix.Generation) (map[sessionID]Pulse, time.Duration, error) {
	sessions, err := heartbeats(ctx, b, g)
	if err != nil {
		return nil, 0, err
	}
	all, longest := map[sessionID]Pulse{}, time.Duration(0)
	for _, s := range sessions {
		p := Pulse{beats: s.beat.Count}
		for n := range s.objects {
			p.sequence = max(p.sequence, n)
		}
		all[s.id] = p
		longest = max(longest, time.Duration(min(s.beat.PeriodMs, maxHeartbeat.Milliseconds()))*time.Millisecond)
	}
	return all, longest, nil
}

// heartbeats returns the sessions of a generation with their heartbeats. One whose heartbeat is missing or corrupt
// counts as running.
func heartbeats(ctx context.Context, b bucket.Bucket, g prefix.Generation) (map[sessionID]*session, error) {
	sessions, err := listSessions(ctx, b)
	if err != nil {
		return nil, err
	}
	maps.DeleteFunc(sessions, func(id sessionID, _ *session) bool { return id.generation != g })
	for _, s := range sessions {
		s.beat = heartbeat{PeriodMs: maxHeartbeat.Milliseconds()}
		if s.beatInfo.Key == "" {
			continue
		}
		if read, err := readHeartbeat(ctx, b, s.beatInfo); err == nil {
			s.beat = read
		} else if !frame.Unreadable(err) {
			return nil, err
		}
	}
	return sessions, nil
}
