package send

import (
	"context"
	"time"

	"ottla/protocol"
)

// DisklessLog is a partition of a diskless topic.
type DisklessLog interface {
	Log
	// Upload checks a batch as Append does, puts it into a shared object, and returns its pointer.
	Upload(ctx context.Context, build func() []byte) (pointer []byte, err error)
	AppendPointer(pointer []byte) (base protocol.Offset, err error)
}

// uploadedLog is a partition with the pointer to all messages of a request.
type uploadedLog struct {
	DisklessLog
	pointer  []byte
	messages int
}

// upload runs before the window is locked, so that concurrent sends share an object. If some of the messages then
// prove to be duplicates or invalid, the others are appended as an ordinary batch.
func upload(ctx context.Context, l DisklessLog, messages []*message) (Log, error) {
	pointer, err := l.Upload(ctx, func() []byte { return batchOf(messages, time.Now().UnixMilli()) })
	if blamesContent(err) {
		return l, nil
	}
	return uploadedLog{l, pointer, len(messages)}, err
}

// appendBatch appends some or all of a request's messages.
func appendBatch(ctx context.Context, l Log, messages []*message) (base protocol.Offset, err error) {
	if u, ok := l.(uploadedLog); ok && len(messages) == u.messages {
		return u.AppendPointer(u.pointer)
	}
	return l.Append(ctx, func() []byte { return batchOf(messages, time.Now().UnixMilli()) })
}
