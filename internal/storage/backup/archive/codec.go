package archive

// This file has the formats of steps and checkpoints.

import (
	"maps"
	"slices"
	"time"

	"ottla/internal/storage/catalog"
	"ottla/internal/storage/frame"
	"ottla/internal/storage/object"
	"ottla/internal/storage/prefix"
	"ottla/protocol"
)

// encodePartition writes the topic only if it differs from the previous one.
func encodePartition(e *frame.Encoder, p protocol.TopicIDPartition, previous *protocol.TopicID) {
	e.Flag(p.ID != *previous)
	if p.ID != *previous {
		e.Bytes(p.ID[:])
		*previous = p.ID
	}
	e.Ints(int64(p.Partition))
}

func decodePartition(d *frame.Decoder, previous *protocol.TopicID) protocol.TopicIDPartition {
	if d.Flag() {
		*previous = d.ID()
	}
	return protocol.TopicIDPartition{ID: *previous, Partition: d.Int32()}
}

func encodeList[T any](e *frame.Encoder, all []T, encode func(*frame.Encoder, T)) {
	e.Ints(int64(len(all)))
	for _, v := range all {
		encode(e, v)
	}
}

func decodeList[T any](d *frame.Decoder, decode func(*frame.Decoder) T) (all []T) {
	d.List(func() { all = append(all, decode(d)) })
	return all
}

func encodeByPartition[T any](e *frame.Encoder, all map[protocol.TopicIDPartition]T, encode func(*frame.Encoder, T)) {
	var previous protocol.TopicID
	e.Ints(int64(len(all)))
	for _, p := range slices.SortedFunc(maps.Keys(all), comparePartitions) {
		encodePartition(e, p, &previous)
		encode(e, all[p])
	}
}

func decodeByPartition[T any](d *frame.Decoder, decode func(*frame.Decoder) T) map[protocol.TopicIDPartition]T {
	var previous protocol.TopicID
	all := map[protocol.TopicIDPartition]T{}
	d.List(func() {
		p := decodePartition(d, &previous)
		all[p] = decode(d)
	})
	return all
}

func encodeStrings(e *frame.Encoder, all map[string]string) {
	e.Ints(int64(len(all)))
	for _, key := range slices.Sorted(maps.Keys(all)) {
		e.Bytes([]byte(key))
		e.Bytes([]byte(all[key]))
	}
}

func decodeStrings(d *frame.Decoder) map[string]string {
	all := map[string]string{}
	d.List(func() {
		key := string(d.Bytes())
		all[key] = string(d.Bytes())
	})
	return all
}

// encodeFlags writes what Flag does, unless second is set.
func encodeFlags(e *frame.Encoder, first, second bool) {
	if second {
		e.Ints(2)
	}
	e.Flag(first)
}

func decodeFlags(d *frame.Decoder) (first, second bool) {
	if v := d.Int(); v != 2 {
		return v != 0, false
	}
	return d.Flag(), true
}

func encodePosition(e *frame.Encoder, p Position) {
	e.Ints(int64(p.Chain), int64(p.Start), int64(p.End), int64(p.LastEpoch), p.Bytes)
	encodeFlags(e, p.Broken, p.Behind)
	e.Flag(p.Entry != nil)
	if p.Entry != nil {
		header := *p.Entry
		header.Ranges = nil
		e.Bytes(catalog.AppendEntry(nil, &header))
	}
}

func decodePosition(d *frame.Decoder) Position {
	p := Position{
		Chain: StepID(d.Int()), Start: d.Offset(), End: d.Offset(), LastEpoch: protocol.LeaderEpoch(d.Int32()),
		Bytes: d.Int(),
	}
	p.Broken, p.Behind = decodeFlags(d)
	if d.Flag() {
		entry, err := catalog.ParseEntry(d.Bytes())
		if err != nil {
			d.Fail()
		}
		p.Entry = &entry
	}
	return p
}

func encodeSnapshot(e *frame.Encoder, s snapshot) {
	encodeByPartition(e, s.positions, encodePosition)
	e.Ints(int64(len(s.settings)))
	for _, broker := range slices.Sorted(maps.Keys(s.settings)) {
		e.Ints(int64(broker))
		encodeStrings(e, s.settings[broker])
	}
}

func decodeSnapshot(d *frame.Decoder) snapshot {
	s := snapshot{positions: decodeByPartition(d, decodePosition), settings: Settings{}}
	d.List(func() {
		broker := protocol.BrokerID(d.Int32())
		s.settings[broker] = decodeStrings(d)
	})
	return s
}

func encodeReferences(e *frame.Encoder, refs references) {
	e.Ints(int64(len(refs)))
	for _, r := range refs {
		e.Ints(int64(r.ID.Generation), int64(r.ID.Claim), r.ID.Sequence, int64(r.Base), int64(r.Next), r.DataSize,
			r.MaxTimestamp)
		e.Ints(r.StoredTimes()...)
		e.Ints(r.TombstonesDueMs, int64(r.FooterSize), int64(r.LastEpoch))
		e.Ints(int64(r.chain), int64(r.added), int64(r.dropped))
		e.Flag(r.pristine)
	}
}

func decodeReferences(d *frame.Decoder) (refs references) {
	d.List(func() {
		r := object.Range{
			ID:   object.ID{Generation: d.Int32(), Claim: d.Int32(), Sequence: d.Int()},
			Base: d.Offset(), Next: d.Offset(), DataSize: d.Int(), MaxTimestamp: d.Int(),
		}
		r.ReadTimes(d.Int)
		r.TombstonesDueMs, r.FooterSize, r.LastEpoch = d.Int(), d.Int32(), protocol.LeaderEpoch(d.Int32())
		refs = append(refs, reference{
			Range: r, chain: StepID(d.Int()), added: StepID(d.Int()), dropped: StepID(d.Int()), pristine: d.Flag(),
		})
	})
	return refs
}

func encodePack(e *frame.Encoder, p Pack) {
	e.Ints(int64(p.Step), p.Nonce, p.IndexBytes, p.DataBytes, p.Topics)
	e.Flag(p.Tail)
}

func decodePack(d *frame.Decoder) Pack {
	p := Pack{
		Step: StepID(d.Int()), Nonce: d.Int(), IndexBytes: d.Int(), DataBytes: d.Int(), Topics: d.Int(), Tail: d.Flag(),
	}
	if !p.valid() {
		d.Fail()
	}
	return p
}

func encodeStepInfo(e *frame.Encoder, s stepInfo) {
	e.Ints(int64(s.id), s.nonce, s.size, s.timeMs, int64(s.clock), int64(s.generation))
	e.Ints(int64(s.image.step), s.image.nonce, s.image.size, int64(s.image.offset))
	e.Flag(s.isMoment)
	encodeFlags(e, s.isFull, s.isPartial)
}

func decodeStepInfo(d *frame.Decoder) stepInfo {
	s := stepInfo{
		id: StepID(d.Int()), nonce: d.Int(), size: d.Int(), timeMs: d.Int(), clock: time.Duration(d.Int()),
		generation: prefix.Generation(d.Int32()),
		image:      imageInfo{step: StepID(d.Int()), nonce: d.Int(), size: d.Int(), offset: protocol.Offset(d.Int())},
		isMoment:   d.Flag(),
	}
	s.isFull, s.isPartial = decodeFlags(d)
	return s
}

func (s *storedStep) encode() []byte {
	e := frame.New(s.name().key())
	encodeStepInfo(e, s.stepInfo)
	encodeSnapshot(e, s.snapshot)
	encodeList(e, s.packs, encodePack)
	encodeByPartition(e, s.objects, encodeReferences)
	var previous protocol.TopicID
	for _, p := range s.removed {
		encodePartition(e, p, &previous)
	}
	return e.Finish()
}

func decodeStep(d *frame.Decoder) (*storedStep, error) {
	s := &storedStep{
		stepInfo: decodeStepInfo(d), snapshot: decodeSnapshot(d), packs: decodeList(d, decodePack),
		objects: decodeByPartition(d, decodeReferences),
	}
	var previous protocol.TopicID
	for d.More() {
		s.removed = append(s.removed, decodePartition(d, &previous))
	}
	return s, d.Err()
}

func (l *ledger) encode(key string) []byte {
	e := frame.New(key)
	e.Ints(l.nonce, int64(l.clock), int64(l.last))
	encodeList(e, l.steps, encodeStepInfo)
	encodeList(e, l.packs, encodePack)
	encodeByPartition(e, l.objects, encodeReferences)
	encodeStrings(e, l.damage)
	encodeSnapshot(e, l.snapshot)
	if l.topics.to != 0 || len(l.purged) > 0 { // from record.LevelOfLifetimes on
		encodeTopicIndex(e, l.topics)
		e.Ints(int64(len(l.purged)))
		for id, last := range l.purged {
			e.Bytes(id[:])
			e.Ints(int64(last))
		}
	}
	return e.Finish()
}

func decodeLedger(d *frame.Decoder, h head) (*ledger, error) {
	l := &ledger{
		head: h, nonce: d.Int(), clock: time.Duration(d.Int()), last: StepID(d.Int()),
		steps: decodeList(d, decodeStepInfo), packs: decodeList(d, decodePack),
		objects: decodeByPartition(d, decodeReferences), damage: decodeStrings(d), snapshot: decodeSnapshot(d),
	}
	l.purged = purges{}
	if d.More() {
		l.topics = decodeTopicIndex(d)
		d.List(func() {
			id := d.ID()
			l.purged[id] = StepID(d.Int())
		})
	}
	for p := range l.positions {
		l.fillEntry(p)
	}
	return l, d.Err()
}
