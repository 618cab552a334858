package write

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/ingest/intake"
	"ottla/internal/ingest/produce"
	"ottla/log/batch"
	"ottla/protocol"
)

// Store uploads whole batches for one of the broker's own writers, and returns what that appends in their place:
// pointers with the same offsets, and markers and empty batches as they are. It blocks, and does not keep batches.
//
// Errors: CORRUPT_MESSAGE, INVALID_RECORD, KAFKA_STORAGE_ERROR, NOT_LEADER_OR_FOLLOWER while the broker stops, and
// that of ctx.
func (w *Writer) Store(ctx context.Context, partition protocol.TopicIDPartition, batches []byte) ([]byte, error) {
	entries, err := split(partition, batches)
	if err != nil {
		return nil, err
	}
	outcomes, uploaded := make(chan error, len(entries)), 0
	parts := make([][]byte, len(entries))
	for i, e := range entries {
		if e.Header.Attributes.Control() || e.Header.Count == 0 {
			parts[i] = e.Records
			continue
		}
		parts[i], e.Done = e.pointer[:], func(r produce.Result) { outcomes <- r.Err }
		if err := w.submitWaiting(ctx, e); err != nil {
			return nil, err
		}
		uploaded++
	}
	for range uploaded {
		select {
		case err = <-outcomes:
		case <-ctx.Done():
			err = ctx.Err()
		}
		if err != nil {
			return nil, err
		}
	}
	return slices.Concat(parts...), nil
}

// split checks the CRCs, because the log will see only those of the pointers.
func split(partition protocol.TopicIDPartition, batches []byte) (entries []*entry, err error) {
	var h batch.Header
	for rest := batches; len(rest) > 0; rest = rest[h.Size():] {
		if err := batch.ParseHeader(rest, &h); err != nil {
			return nil, err
		}
		if h.Size() > len(rest) || !batch.CheckCRC(rest) || h.Attributes.Pointer() {
			return nil, protocol.Errorf(kerr.CorruptMessage, "record batch at offset %d is corrupt", h.BaseOffset)
		}
		b := intake.Batch{Partition: partition, Header: h, Records: rest[:h.Size()]}
		entries = append(entries, &entry{Batch: b})
	}
	return entries, nil
}

func (w *Writer) submitWaiting(ctx context.Context, e *entry) error {
	for {
		wait, err := w.submit(e, false)
		if wait == nil {
			return err
		}
		select {
		case <-wait:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}
