package node

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/controller/image"
	"ottla/internal/base/relay"
	"ottla/internal/queue/sqs/send"
	"ottla/log"
	"ottla/log/batch"
	"ottla/protocol"
	"ottla/protocol/config"
	"ottla/protocol/handlers"
	"ottla/protocol/peer"
	"ottla/replica"
)

func (n *Node) openSQSSender() {
	logs := sendLogs{gate: n.gate, images: n.metadata, replicas: n.replicas, storage: n.storage}
	var calls *relay.Relay
	sender := send.New(send.Options{
		Broker: n.id, Topic: logs.topic, Leader: logs.leader,
		Call: func(ctx context.Context, to protocol.BrokerID, request []byte) ([]byte, error) {
			return calls.Call(ctx, to, request)
		},
		// A deduplication id takes less memory than a producer id.
		MaxBytes: n.budgets.Memory.Requests / 2, MaxDeduplicationIDs: int64(n.budgets.Memory.Producers),
	})
	calls = n.openRelay("sqs-send", relay.Options{Key: peer.KeySend, Handle: sender.Serve})
	n.sqs.sender = sender
	n.onClose(func(context.Context) error {
		sender.Close()
		return nil
	})
}

// sendLogs gives the SQS API the partitions that Produce would write to.
type sendLogs struct {
	gate     *gate
	images   imageSource
	replicas *replica.Manager
	storage  *tieredStorage
}

func (l sendLogs) topic(id protocol.TopicID) *image.Topic { return l.images.Image().TopicByID(id) }

func (l sendLogs) leader(id protocol.TopicIDPartition) (send.Log, error) {
	img := l.images.Image()
	t := img.TopicByID(id.ID)
	if err := l.admit(img, t); err != nil {
		return nil, err
	}
	p, err := l.replicas.Leader(id.ID, id.Partition)
	if err != nil {
		return nil, err
	}
	led := &sendLog{Partition: p, logs: l, id: id, topic: t.Name, overrides: img.Config(config.Topic, t.Name)}
	if config.Diskless(led.overrides) {
		return disklessSendLog{led}, nil
	}
	return led, nil
}

func (l sendLogs) admit(img *image.Image, t *image.Topic) error {
	switch err := l.gate.checkWrite(); {
	case err == errWritesHeld:
		return protocol.Errorf(kerr.LeaderNotAvailable, "the partition's leader is still starting")
	case err != nil:
		return protocol.Errorf(kerr.PolicyViolation, "%v", err)
	case t == nil:
		return kerr.UnknownTopicID
	case img.IsInternal(t.Name):
		return protocol.Errorf(kerr.InvalidTopicException, "clients cannot write to the internal topic %s", t.Name)
	}
	return handlers.CheckSuperseded(l.storage.service, img, t.Name)
}

// sendLog implements send.Log for one request.
type sendLog struct {
	*replica.Partition
	logs      sendLogs
	id        protocol.TopicIDPartition
	topic     string
	overrides map[string]string
}

func (l *sendLog) Append(ctx context.Context, build func() []byte) (base protocol.Offset, err error) {
	var info log.AppendInfo
	err = l.checked(ctx, func(c batch.Checker) error {
		return l.Partition.Append(build(), acksAll, log.AppendOptions{Origin: log.Client, Checker: c}, &info)
	})
	return info.BaseOffset, err
}

// checked calls try with the topic's schema checks, and again after each wait for the registry.
func (l *sendLog) checked(ctx context.Context, try func(batch.Checker) error) error {
	awaitRegistry := func(done <-chan struct{}) error {
		select {
		case <-done:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	if config.ChecksSchemas(l.overrides) {
		return l.logs.gate.handlers.Load().NewRecordCheck().Append(l.topic, l.overrides, try, awaitRegistry)
	}
	return try(nil)
}

func (l *sendLog) Read(from protocol.Offset, buf []byte) ([]byte, error) {
	leadership, err := l.logs.replicas.Leadership(l.id.ID, l.id.Partition, l.Offsets().Since)
	if err != nil {
		return nil, err
	}
	return leadership.Read(from, buf)
}

// disklessSendLog implements send.DisklessLog.
type disklessSendLog struct{ *sendLog }

func (l disklessSendLog) Upload(ctx context.Context, build func() []byte) ([]byte, error) {
	var records []byte
	err := l.checked(ctx, func(c batch.Checker) (err error) {
		records, err = l.Prepare(build(), new(batch.Header), c, new(log.AppendInfo))
		return err
	})
	if err != nil {
		return nil, err
	}
	pointer, err := l.logs.storage.storeBatches(ctx, l.id, records)
	if ctx.Err() != nil {
		return nil, protocol.Errorf(kerr.KafkaStorageError, "the object store has not taken the message in time")
	}
	return pointer, err
}

func (l disklessSendLog) AppendPointer(pointer []byte) (base protocol.Offset, err error) {
	var info log.AppendInfo
	err = l.Partition.Append(pointer, acksAll, log.AppendOptions{Origin: log.Pointer}, &info)
	return info.BaseOffset, err
}
