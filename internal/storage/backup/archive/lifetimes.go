package archive

// This file says which moments have which topics.

import (
	"cmp"
	"context"
	"slices"
	"sort"
	"time"

	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/internal/meta/topicrestore"
	"ottla/internal/storage/bucket"
	"ottla/internal/storage/frame"
	"ottla/internal/storage/journal"
	"ottla/protocol"
	"ottla/protocol/config"
)

// Lifetime says when the backup has a topic.
type Lifetime = topicrestore.Lifetime

// topicIndex has the topics of the moments from the step from up to the step to, which saves reading their images.
// The zero value has no moment. Its spans never change.
type topicIndex struct {
	from, to StepID
	spans    []span // by first
}

// span is a series of consecutive moments that have a topic.
type span struct {
	topicKey
	partitions  int
	first, last StepID // last is 0 if the index's last moment has the topic
}

type topicKey struct {
	id   protocol.TopicID
	name string
}

// with returns the index with a further moment. img is nil if that has the image of the previous one.
func (x topicIndex) with(id StepID, img *image.Image) topicIndex {
	next := topicIndex{from: cmp.Or(x.from, id), to: id, spans: x.spans}
	if img == nil {
		return next
	}
	next.spans = slices.Clone(x.spans)
	open := map[topicKey]int{}
	for i, s := range next.spans {
		if s.last == 0 {
			open[s.topicKey], next.spans[i].last = i, x.to
		}
	}
	for t := range img.Live().Topics() {
		if img.IsInternal(t.Name) || img.Restoring(t.ID) || config.ExcludedFromBackup(img.Config(config.Topic, t.Name)) {
			continue
		}
		key := topicKey{t.ID, t.Name}
		if i, goesOn := open[key]; goesOn {
			next.spans[i].last, next.spans[i].partitions = 0, len(t.Partitions)
		} else {
			next.spans = append(next.spans, span{topicKey: key, partitions: len(t.Partitions), first: id})
		}
	}
	return next
}

// indexStep adds the step that the ledger has just applied to its index.
func (l *ledger) indexStep(step *storedStep, img *image.Image) {
	switch {
	case !step.isMoment || img.MetadataLevel() < record.LevelOfLifetimes:
	case step.image.step != step.id && l.topics.to != 0:
		l.topics = l.topics.with(step.id, nil)
	default:
		l.topics = l.topics.with(step.id, img)
		l.topics.spans = slices.DeleteFunc(l.topics.spans, func(s span) bool {
			return s.last != 0 && s.last < l.steps[0].id
		})
	}
}

// completeIndex adds the moments since the checkpoint to an index that an earlier coordinator has begun.
func (l *ledger) completeIndex(ctx context.Context, b bucket.Bucket) (err error) {
	if l.topics.to != 0 {
		l.topics, err = l.topics.extend(ctx, b, l.moments())
	}
	return err
}

// extend returns the index with those of the moments that follow it. It leaves out those whose image is damaged.
func (x topicIndex) extend(ctx context.Context, b bucket.Bucket, moments []stepInfo) (topicIndex, error) {
	var sharing [][]stepInfo // the moments of each image
	for i, s := range moments {
		switch n := len(sharing); {
		case s.id <= x.to:
		case n > 0 && s.image == moments[i-1].image:
			sharing[n-1][1] = s
		default:
			sharing = append(sharing, []stepInfo{s, s})
		}
	}
	size := func(s []stepInfo) int64 { return s[0].image.size * decodedFactor }
	fetch := func(ctx context.Context, s []stepInfo) (*journal.Metadata, error) { return s[0].metadata(ctx, b) }
	err := prefetch(ctx, sharing, size, fetch, func(s []stepInfo, m *journal.Metadata, err error) error {
		if err == nil {
			x = x.with(s[0].id, m.Image).with(s[1].id, nil)
		}
		if isDamage(err) {
			return nil
		}
		return err
	})
	return x, err
}

func (l *ledger) moments() []stepInfo {
	return slices.DeleteFunc(slices.Clone(l.steps), func(s stepInfo) bool { return !s.isMoment })
}

// Lifetimes returns each topic that a moment of the window has, oldest first. It leaves out internal topics. It reads
// the images since the last checkpoint, and those from below record.LevelOfLifetimes.
func (a *Archive) Lifetimes(ctx context.Context) ([]Lifetime, error) {
	return a.lifetimes(ctx, a.ledger.purged)
}

// LifetimesWithPurged is Lifetimes as if no topic had been purged, so that a purge can be repeated.
func (a *Archive) LifetimesWithPurged(ctx context.Context) ([]Lifetime, error) {
	return a.lifetimes(ctx, nil)
}

func (a *Archive) lifetimes(ctx context.Context, purged purges) ([]Lifetime, error) {
	all, found := []Lifetime{}, map[topicKey]int{}
	err := a.eachSpan(ctx, purged, func(s span, having []stepInfo) {
		if _, known := found[s.topicKey]; !known {
			found[s.topicKey] = len(all)
			all = append(all, Lifetime{ID: s.id, Name: s.name, First: having[0].time().UTC()})
		}
		life := &all[found[s.topicKey]]
		life.Last, life.Partitions = having[len(having)-1].time().UTC(), s.partitions
	})
	return all, err
}

// LastWith returns the time of the last moment that has a topic of the name, before a moment that has none. It counts
// purged topics, and returns the zero time if there is no such moment.
func (a *Archive) LastWith(ctx context.Context, name string, before StepID) (last time.Time, _ error) {
	err := a.eachSpan(ctx, nil, func(s span, having []stepInfo) {
		if end := having[len(having)-1]; s.name == name && end.id < before {
			last = end.time()
		}
	})
	return last, err
}

// eachSpan visits the spans in order, each with its moments in the window. It leaves out those that have none.
func (a *Archive) eachSpan(ctx context.Context, purged purges, visit func(span, []stepInfo)) error {
	moments := a.ledger.moments()
	before := func(id StepID) int {
		return sort.Search(len(moments), func(i int) bool { return moments[i].id >= id })
	}
	older, err := topicIndex{}.extend(ctx, a.bucket, moments[:before(a.ledger.topics.from)])
	if err != nil {
		return err
	}
	newer, err := a.ledger.topics.extend(ctx, a.bucket, moments)
	if err != nil {
		return err
	}
	for _, x := range []topicIndex{older, newer} {
		for _, s := range x.spans {
			if from, to := before(max(s.first, purged[s.id]+1)), before(cmp.Or(s.last, x.to)+1); from < to {
				visit(s, moments[from:to])
			}
		}
	}
	return nil
}

// List returns the lifetimes of the topics whose names are wanted, and the lines of history.
func (a *Archive) List(ctx context.Context, wanted func(name string) bool) (l topicrestore.Listing, err error) {
	w := a.Window()
	l.Oldest, l.Newest = w.Oldest.UTC(), w.Newest.UTC()
	if l.Topics, err = a.Lifetimes(ctx); err != nil {
		return l, err
	}
	l.Topics = slices.DeleteFunc(l.Topics, func(t Lifetime) bool { return !wanted(t.Name) })
	l.Lines, err = a.Lines(ctx)
	return l, err
}

func encodeTopicIndex(e *frame.Encoder, x topicIndex) {
	e.Ints(int64(x.from), int64(x.to))
	encodeList(e, x.spans, func(e *frame.Encoder, s span) {
		e.Bytes(s.id[:])
		e.Bytes([]byte(s.name))
		e.Ints(int64(s.partitions), int64(s.first), int64(s.last))
	})
}

func decodeTopicIndex(d *frame.Decoder) topicIndex {
	x := topicIndex{from: StepID(d.Int()), to: StepID(d.Int())}
	x.spans = decodeList(d, func(d *frame.Decoder) span {
		return span{topicKey{d.ID(), string(d.Bytes())}, int(d.Int32()), StepID(d.Int()), StepID(d.Int())}
	})
	return x
}
