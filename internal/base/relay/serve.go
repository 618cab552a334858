package relay

import (
	"context"
	"errors"
	"time"

	"ottla/internal/base/retry"
	"ottla/protocol"
)

const (
	// partBytes is the size of the parts of a large response. Other messages can pass between them.
	partBytes = 512 << 10
	// maxMetadataPause is the last of the doubling pauses with which a call waits for the caller's metadata.
	maxMetadataPause = 512 * time.Millisecond
	// undoTime bounds the taking back of a call, for which Close may have to wait.
	undoTime = 3 * time.Second
)

var errBehind = errors.New("its metadata is out of date")

// start serves a call. The caller holds mu.
func (r *Relay) start(id callID, call message) error {
	if r.ctx.Err() != nil {
		return errStopping
	}
	ctx, cancel := context.WithTimeout(r.ctx, call.timeout)
	r.incoming[id] = cancel
	r.running.Go(func() {
		defer cancel()
		reply := message{kind: kindRefusal, number: id.number, err: errBehind}
		if r.awaitMetadata(ctx, call.metadata) {
			reply.kind = kindReply
			reply.payload, reply.err = r.o.Handle(ctx, call.payload)
		}
		if reply.err == nil && r.o.Undo != nil {
			reply.undo = r.o.Undo(call.payload, reply.payload)
		}
		if err := r.reply(ctx, id.broker, reply); err != nil {
			r.o.Logger.Debug("cannot reply to a broker", "broker", id.broker, "key", r.o.Key, "error", err)
			r.undo(context.WithoutCancel(ctx), r.o.Handle, reply.undo)
		}
		r.mu.Lock()
		defer r.mu.Unlock()
		delete(r.incoming, id)
	})
	return nil
}

// awaitMetadata polls, because the metadata's subscribers are not told of every offset.
func (r *Relay) awaitMetadata(ctx context.Context, offset protocol.Offset) (reached bool) {
	backoff := retry.Backoff{First: time.Millisecond}
	for r.o.MetadataOffset() < offset {
		if pause := backoff.Next(); pause > maxMetadataPause || !retry.Sleep(ctx, pause) {
			return false
		}
	}
	return true
}

// reply sends all parts on one connection, so that the last cannot arrive without the others. After an
// error, the last has not been sent.
func (r *Relay) reply(ctx context.Context, to protocol.BrokerID, m message) error {
	if ctx.Err() != nil {
		return ctx.Err() // the caller has given up, or will see its connection end
	}
	conn, err := r.o.Connect(ctx, to)
	if err != nil {
		return err
	}
	for ; len(m.payload) > partBytes; m.payload = m.payload[partBytes:] {
		part := message{kind: kindPart, number: m.number, payload: m.payload[:partBytes]}
		if err := r.send(ctx, conn, part); err != nil {
			return err
		}
	}
	return r.send(ctx, conn, m)
}

// undo runs a request from Options.Undo, if there is one.
func (r *Relay) undo(ctx context.Context, run Handler, request []byte) {
	if len(request) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, undoTime)
	defer cancel()
	if _, err := run(ctx, request); err != nil {
		r.o.Logger.Info("cannot take back a call whose reply was lost", "key", r.o.Key, "error", err)
	}
}
