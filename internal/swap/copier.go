package swap

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/base/async"
	"ottla/internal/meta/topicrestore"
	"ottla/log"
	"ottla/log/batch"
	"ottla/protocol"
)

// copyTime is how long one call copies, so that it ends well before its deadline.
const copyTime = 4 * time.Second

// copier appends to the partitions of one restored topic that this broker leads. It serves one call at a time.
type copier struct {
	s    *service
	id   swapID
	lock chan struct{}
	// known saves each call a scan of all that was copied before.
	known map[int32]*progress
}

func (s *service) copierOf(id swapID) *copier {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.copiers[id] == nil {
		s.copiers[id] = &copier{s: s, id: id, lock: make(chan struct{}, 1), known: map[int32]*progress{}}
	}
	return s.copiers[id]
}

// pass is one call of a copier.
type pass struct {
	*copier
	swap    *topicrestore.Swap
	starts  []protocol.Offset
	targets []*target
	byIndex map[int32]*target
	until   time.Time
}

// serve returns once all that it has appended is committed.
func (c *copier) serve(ctx context.Context, req request) (resp response, err error) {
	select {
	case c.lock <- struct{}{}:
		defer func() { <-c.lock }()
	case <-ctx.Done():
		return resp, ctx.Err()
	}
	p, err := c.begin(ctx, req.Partitions)
	if err != nil {
		return resp, err
	}
	if req.Op == opCarry {
		err = p.carry(ctx)
	}
	reached := map[protocol.ProducerID]protocol.Offset{}
	for _, end := range req.Ends {
		if err == nil && !resp.More {
			source := protocol.TopicIDPartition{ID: end.Topic, Partition: end.Partition}
			reached[copyID(source)], err = p.copy(ctx, source, end.End)
			resp.More = reached[copyID(source)] < end.End
		}
	}
	if err != nil {
		return resp, err
	}
	if err := p.catchUp(ctx); err != nil {
		return resp, err
	}
	for _, t := range p.targets {
		for id, next := range reached { // the last batches may have had no record for this partition
			t.next[id] = max(t.next[id], next)
		}
		at := t.leader.Offsets()
		resp.Partitions = append(resp.Partitions, partitionState{
			Index: t.index, Epoch: at.Epoch, Start: at.LogStart, Copied: t.copied, Keyless: t.keyless, Doubts: t.doubts,
		})
	}
	return resp, nil
}

func (c *copier) begin(ctx context.Context, partitions []int32) (*pass, error) {
	img := c.s.Image()
	p := &pass{copier: c, swap: c.id.state(img), starts: img.Return(c.id.Topic).Starts, byIndex: map[int32]*target{}}
	if p.swap == nil {
		return nil, errEnded
	}
	for _, n := range partitions {
		leader, err := c.s.Replicas.Mirrored(c.id.Topic, n)
		if err != nil {
			return nil, err
		}
		reader, err := c.s.Replicas.TableLeader(c.id.Topic, n)
		if err != nil {
			return nil, err
		}
		if c.known[n] == nil {
			c.known[n] = new(progress)
		}
		t := &target{progress: c.known[n], index: n, leader: leader, reader: reader, builder: batch.NewBuilder()}
		p.targets, p.byIndex[n] = append(p.targets, t), t
	}
	err := p.catchUp(ctx)
	p.until = time.Now().Add(copyTime)
	return p, err
}

func (p *pass) catchUp(ctx context.Context) error {
	return cmp.Or(async.Map(p.targets, func(t *target) error { return t.catchUp(ctx, p.starts[t.index]) })...)
}

func (p *pass) flush(ctx context.Context) error {
	due := slices.DeleteFunc(slices.Clone(p.targets), func(t *target) bool { return len(t.pending) == 0 })
	err := cmp.Or(async.Map(due, func(t *target) error { return t.flush(ctx, p.swap.Phase == topicrestore.Swapped) })...)
	if errors.Is(err, log.ErrMirrorPaused) {
		return p.s.errNoSpace()
	}
	return err
}

// copy appends the records of a source's partition below end that the targets lack, and returns how far it has got.
func (p *pass) copy(ctx context.Context, source protocol.TopicIDPartition, end protocol.Offset) (protocol.Offset, error) {
	alike := slices.Contains(p.swap.Sources, topicrestore.Source{ID: source.ID, Alike: true})
	place := placement(p.swap.Partitioner, alike, source.Partition, p.swap.Partitions)
	id, from := copyID(source), end
	for _, t := range p.targets {
		if together := place(nil); t.index == together || !(alike || p.swap.Partitioner == "") {
			from = min(from, t.next[id])
		}
	}
	for from < end && time.Now().Before(p.until) {
		req := request{Op: opRead, Swap: p.id, Phase: p.swap.Phase, From: from, To: end}
		read, err := p.s.callLeader(ctx, source, req)
		if err != nil {
			return from, err
		}
		rest := read.Batches
		for _, v := range read.Verdicts {
			var b sourceBatch
			if err := batch.ParseHeader(rest, &b.Header); err != nil {
				return from, err
			}
			b.whole, rest = rest[:b.Size()], rest[b.Size():]
			if err := p.distribute(&b, v, id, read.From, place); err != nil {
				return from, err
			}
		}
		if err := p.flush(ctx); err != nil {
			return from, err
		}
		from = read.Next
	}
	return from, nil
}

// distribute gives each target its records of one batch, from an offset on.
func (p *pass) distribute(
	b *sourceBatch, v verdict, id protocol.ProducerID, from protocol.Offset, place func([]byte) int32,
) error {
	if !batch.CheckCRC(b.whole) {
		return protocol.Errorf(kerr.CorruptMessage, "the batch at offset %d has arrived corrupt", b.BaseOffset)
	}
	var touched []*target
	err := batch.Visit(b.whole, batch.MaxDecompressed, func(r *batch.Record) bool {
		t := p.byIndex[place(r.Key)]
		if t != nil && r.Offset >= max(from, t.next[id]) {
			if t.builder.Count() == 0 {
				touched = append(touched, t)
			}
			t.add(r)
		}
		return true
	})
	for _, t := range touched {
		codec := b.Attributes.Codec()
		switch v {
		case isRetry:
			t.builder.Reset()
			codec = batch.None
		case isDoubtful:
			t.addDoubt(b.MaxTimestamp)
		}
		t.endBatch(id, codec)
	}
	return err
}

// carry gives each target the sequences that the producers have reached in the same partition of the sources. A
// repetition does no harm.
func (p *pass) carry(ctx context.Context) error {
	for _, source := range p.swap.Sources {
		for _, t := range p.targets {
			partition := p.s.Image().Partition(source.ID, t.index)
			if partition == nil || (partition.Leader == protocol.NoBroker && !p.swap.Merge) {
				continue
			}
			id := protocol.TopicIDPartition{ID: source.ID, Partition: t.index}
			resp, err := p.s.callLeader(ctx, id, request{Op: opStubs, Swap: p.id, Phase: p.swap.Phase})
			if err != nil {
				return err
			}
			if err := p.addStubs(ctx, t, resp.Stubs); err != nil {
				return err
			}
		}
	}
	for _, t := range p.targets {
		if len(t.pending) > 0 {
			t.addMarker()
		}
	}
	return p.flush(ctx)
}

func (p *pass) addStubs(ctx context.Context, t *target, stubs []batch.Header) (err error) {
	for _, stub := range stubs {
		skips := stub.ProducerID&copyBits != 0 // restored and copied batches have no producer that could go on
		if !skips && p.swap.Merge && stub.BaseOffset != protocol.NoOffset {
			if skips, err = t.hasOriginal(ctx, &stub, p.starts[t.index]); err != nil {
				return err
			}
		}
		if !skips {
			t.addStub(stub)
		}
	}
	return nil
}
