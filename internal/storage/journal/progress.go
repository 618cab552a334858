package journal

import (
	"context"
	"time"

	"ottla/internal/storage/bucket"
	"ottla/internal/storage/frame"
	"ottla/internal/storage/prefix"
	"ottla/protocol"
)

// Progress says how far one run of a broker may have written its journal.
type Progress struct {
	Generation  prefix.Generation
	Broker      protocol.BrokerID
	Incarnation protocol.ID
	Sequence    int64 // of its last object
	Heartbeats  int64
}

// Stored returns how far the store has that run, and whether it shows that the run has ended. Counts that the
// store does not show are 0.
func (p Progress) Stored(ctx context.Context, b bucket.Bucket) (stored Progress, stopped bool, _ error) {
	stored = Progress{Generation: p.Generation, Broker: p.Broker, Incarnation: p.Incarnation}
	directory := sessionID{p.Generation, p.Broker, p.Incarnation}.directory()
	var beatInfo bucket.Info
	err := bucket.Each(ctx, b, directory, func(info bucket.Info) {
		if _, sequence, ok := parseSessionKey(info.Key); ok && sequence == 0 {
			beatInfo = info
		} else if ok {
			stored.Sequence = max(stored.Sequence, sequence)
		}
	})
	if err != nil {
		return stored, false, err
	}
	if beatInfo.Key == "" {
		return stored, false, nil
	}
	beat, err := readHeartbeat(ctx, b, beatInfo)
	if frame.Unreadable(err) {
		return stored, false, nil
	}
	stored.Heartbeats = beat.Count
	return stored, err == nil && beat.PeriodMs == 0, err
}

// Exceeds reports whether p counts an upload that other does not.
func (p Progress) Exceeds(other Progress) bool {
	return p.Sequence > other.Sequence || p.Heartbeats > other.Heartbeats
}

// StoredHeartbeats returns the count of the last heartbeat that the store has confirmed.
func (j *Journal) StoredHeartbeats() int64 {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.storedBeat
}

// NewestImage returns the offset of the newest metadata of generation g in the store, or protocol.NoOffset.
func NewestImage(ctx context.Context, b bucket.Bucket, g prefix.Generation) (protocol.Offset, error) {
	images, err := listImages(ctx, b)
	for _, listed := range images {
		if listed.id.generation == g {
			return listed.id.offset, nil
		}
	}
	return protocol.NoOffset, err
}

// Writers returns the incarnations that have a journal in generation g, and whether each has stopped cleanly.
func Writers(ctx context.Context, b bucket.Bucket, g prefix.Generation) (stopped map[protocol.ID]bool, _ error) {
	sessions, err := heartbeats(ctx, b, g)
	stopped = map[protocol.ID]bool{}
	for id, s := range sessions {
		stopped[id.incarnation] = s.beat.PeriodMs == 0
	}
	return stopped, err
}

// MaxSilence is the time within which a running broker changes its Pulse, even if one heartbeat fails.
const MaxSilence = 2*maxHeartbeat + time.Second

// Pulses returns the pulse of each incarnation that has a journal in generation g. The map is not nil.
func Pulses(ctx context.Context, b bucket.Bucket, g prefix.Generation) (map[protocol.ID]Pulse, error) {
	sessions, _, err := pulses(ctx, b, g)
	all := map[protocol.ID]Pulse{}
	for id, p := range sessions {
		all[id.incarnation] = p
	}
	return all, err
}

// announce calls Options.BeforeUpload.
func (j *Journal) announce(g prefix.Generation, sequence, heartbeats int64) error {
	if j.o.BeforeUpload == nil {
		return nil
	}
	return j.o.BeforeUpload(Progress{g, j.o.BrokerID, j.o.Incarnation, sequence, heartbeats})
}
