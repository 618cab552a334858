package forward

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/base/retry"
	"ottla/log/batch"
	"ottla/protocol"
)

// handoverWait bounds how long a former leader waits for its successor to copy a forwarded batch.
const handoverWait = 10 * time.Second

// Range is the offsets [From, To) that the source has given to a forwarded batch.
type Range struct {
	Partition protocol.TopicIDPartition `json:"partition"`
	From      protocol.Offset           `json:"from"`
	To        protocol.Offset           `json:"to"`
}

// Copy is what a leader has committed at the start of a Range.
type Copy struct {
	Header   batch.Header    `json:"header"`
	Found    bool            `json:"found"`
	LogStart protocol.Offset `json:"log_start"`
}

// AskLeader runs ReadBack on the partition's current leader. UNSUPPORTED_VERSION says that no leader can answer.
type AskLeader func(context.Context, Range) (Copy, error)

// ReadBack waits until a range is committed.
func ReadBack(ctx context.Context, l Log, r Range) (Copy, error) {
	if err := l.AwaitCopied(ctx, r.To); err != nil {
		return Copy{}, err
	}
	header, found, err := l.HeaderAt(r.From)
	return Copy{header, found, l.Offsets().LogStart}, err
}

// readBack asks the next leader if the leadership ends first. An error would make the producer send the batch again,
// and the source recognizes that only by a producer id.
func (d *delivery) readBack(ctx context.Context, at span) (Copy, error) {
	r := Range{d.id, at.from, at.to}
	copied, cause := ReadBack(ctx, d.log, r)
	if cause == nil || d.header.HasProducer() {
		return copied, cause
	}
	ctx, cancel := context.WithTimeout(ctx, handoverWait)
	defer cancel()
	for retry.Sleep(ctx, minBackoff) {
		if t, _ := d.f.topic(d.id.ID); !t.Mirrored() || t.Forced {
			break
		}
		copied, err := d.f.askLeader(ctx, r)
		if err == nil {
			return copied, nil
		}
		if errors.Is(err, kerr.UnsupportedVersion) {
			break
		}
	}
	return Copy{}, cause
}
