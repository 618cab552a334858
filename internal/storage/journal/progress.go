package journal

import (
	"context"
	"fmt"
	"time"

	"ottla/internal/storage/bucket"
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

// Exceeded reports whether the store has more of that run.
func (p Progress) Exceeded(ctx context.Context, b bucket.Bucket) (exceeded bool, _ error) {
	directory := sessionID{p.Generation, p.Broker, p.Incarnation}.directory()
	var beatInfo bucket.Info
	err := b.List(ctx, directory, func(info bucket.Info) error {
		if _, sequence, ok := parseSessionKey(info.Key); ok && sequence == 0 {
			beatInfo = info
		} else if ok && sequence > p.Sequence {
			exceeded = true
		}
		return nil
	})
	if err != nil {
		return false, fmt.Errorf("list %s: %w", directory, err)
	}
	if exceeded || beatInfo.Key == "" {
		return exceeded, nil
	}
	beat, err := readHeartbeat(ctx, b, beatInfo)
	if unreadable(err) {
		return false, nil
	}
	return beat.Count > p.Heartbeats, err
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
