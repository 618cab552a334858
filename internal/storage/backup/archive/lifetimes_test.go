package archive

import (
	"maps"
	"slices"
	"testing"
	"time"

	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/protocol"
)

// metadataHistory appends moments that have nothing but metadata.
type metadataHistory struct {
	*world
	image *image.Image
}

func (h *metadataHistory) apply(records ...*record.Record) {
	h.image, _ = h.image.Apply(h.image.Offset()+1, 0, records)
}

func (h *metadataHistory) setLevel(level int16) {
	h.apply(record.Of(&record.FeatureLevel{Name: record.Feature, Level: int32(level)}))
}

func (h *metadataHistory) moment() time.Time {
	time.Sleep(10 * time.Second)
	h.must(h.series.Append(h.Context(), Step{Time: time.Now(), IsMoment: true, Image: h.image}))
	return time.Now().UTC()
}

func TestLifetimesHaveEachTopicOfTheWindow(t *testing.T) {
	const rounds = 400
	for name, upgrade := range map[string]int{"indexed": 0, "upgraded": rounds - 30, "not indexed": rounds} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, 1, func(w *world) {
				h := &metadataHistory{w, image.Empty()}
				h.setLevel(record.LevelOfUndo)
				seen := map[protocol.TopicID][]time.Time{}
				for round := range rounds {
					if round == upgrade {
						h.setLevel(record.LevelOfLifetimes)
					}
					name, id := string(rune('a'+w.random.IntN(3))), protocol.NewID()
					switch topic := h.image.Topic(name); {
					case w.random.IntN(3) == 0:
					case topic == nil:
						h.apply(record.Of(&record.Topic{Name: name, Id: id[:]}))
					default:
						h.apply(h.image.DeletionRecords(topic)...)
					}
					now := h.moment()
					for topic := range h.image.Topics() {
						seen[topic.ID] = append(seen[topic.ID], now)
					}
					if w.random.IntN(20) == 0 {
						w.must(w.resume())
					}
					w.must(w.maintain(w.series))
				}
				w.must(w.resume())
				a := w.open()
				if indexed := a.ledger.topics.to != 0; indexed != (upgrade < rounds) {
					w.Errorf("the checkpoint has an index: %t", indexed)
				}
				if upgrade == 0 { // the index needs no image
					for _, key := range w.store.Keys(imagesPrefix) {
						w.store.Remove(key)
					}
				}
				for id, times := range seen {
					seen[id] = slices.DeleteFunc(times, a.Window().Oldest.After)
				}
				maps.DeleteFunc(seen, func(_ protocol.TopicID, times []time.Time) bool { return len(times) == 0 })
				got, err := a.Lifetimes(w.Context())
				w.must(err)
				if len(got) != len(seen) || len(got) < 10 {
					w.Fatalf("got %d lifetimes, want %d", len(got), len(seen))
				}
				for i, life := range got {
					times := seen[life.ID]
					if !life.First.Equal(times[0]) || !life.Last.Equal(times[len(times)-1]) {
						w.Errorf("got %+v for a topic in the moments %v", life, times)
					}
					if i > 0 && life.First.Before(got[i-1].First) {
						w.Errorf("%+v follows %+v", life, got[i-1])
					}
				}
			})
		})
	}
}

func TestLinesSayWhatTheNewestMomentContinues(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		h := &metadataHistory{w, image.Empty()}
		h.setLevel(record.LevelOfLifetimes)
		begin := func(cluster string, from time.Time) (first, last time.Time) {
			w.generation++
			w.must(w.resume())
			h.apply(record.Of(&record.Cluster{Id: cluster}))
			if !from.IsZero() {
				h.apply(append(h.image.RewoundGenerationRecords(int32(w.generation)), h.image.RewoundMomentRecords(from)...)...)
			}
			return h.moment(), h.moment()
		}
		expect := func(kept ...time.Time) {
			w.Helper()
			lines, err := w.open().Lines(w.Context())
			w.must(err)
			if !slices.EqualFunc(lines, kept, func(l Line, want time.Time) bool { return l.Kept.Equal(want) }) {
				w.Fatalf("got %+v, want them kept until %v", lines, kept)
			}
		}
		var none time.Time
		early, _ := begin("original", none)
		recovered, err := protocol.NewLineage("original", 1)
		w.must(err)
		_, original := begin(recovered.String(), none)
		expect(original)
		_, guess := begin("guess", early)
		expect(early, guess)
		_, second := begin("second", original)
		expect(original, none, second)
		_, reclaimed := begin("guess", none)
		expect(early, guess, none, reclaimed)
		_, journal := begin("journal", none)
		expect(none, none, none, none, journal)
	})
}
