package demo

// This file has the shop's clients. Each runs until ctx ends, and outlasts whatever the user does to the cluster.

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/base/retry"
)

// billingRate is in orders a second. It is a little less than takeOrders produces on average.
const billingRate = 9

func (s *shop) takeOrders(ctx context.Context) error {
	nextID := firstOrders + 1
	s.repeat(ctx, "checkout", 500*time.Millisecond, func() error {
		first, count := nextID, rand.N(11)
		nextID += count
		err := s.produceOrders(ctx, first, count)
		if err != nil {
			s.client.PurgeTopicsFromProducing(ordersTopic, emailQueue) // the user may create a deleted topic again
		}
		return err
	})
	return nil
}

func (s *shop) produceOrders(ctx context.Context, firstID, count int) error {
	var records []*kgo.Record
	for id := firstID; id < firstID+count; id++ {
		order, err := s.newOrder(id)
		if err != nil {
			return err
		}
		records = append(records, order)
		if id%ordersPerEmail == 0 {
			records = append(records, newEmail(id, order.Key))
		}
	}
	return s.client.ProduceSync(ctx, records...).FirstErr()
}

func (s *shop) ship(ctx context.Context) error { return s.consumeOrders(ctx, shippingGroup, 0) }

func (s *shop) bill(ctx context.Context) error {
	return s.consumeOrders(ctx, billingGroup, billingRate, kgo.FetchMaxPartitionBytes(512))
}

// consumeOrders commits at most perSecond orders each second; 0 means all.
func (s *shop) consumeOrders(ctx context.Context, group string, perSecond int, opts ...kgo.Opt) error {
	opts = append(opts, kgo.ConsumerGroup(group), kgo.ConsumeTopics(ordersTopic), kgo.DisableAutoCommit())
	return s.consume(ctx, group, time.Second, opts, func(consumer *kgo.Client) error {
		fetches := consumer.PollRecords(ctx, perSecond)
		return errors.Join(fetches.Err(), consumer.CommitUncommittedOffsets(ctx))
	})
}

// sendEmails rejects the queue's first records. A redrive gives them new offsets, so they succeed then.
func (s *shop) sendEmails(ctx context.Context) error {
	opts := []kgo.Opt{kgo.ShareGroup(emailQueue), kgo.ConsumeTopics(emailQueue), kgo.FetchMaxWait(500 * time.Millisecond)}
	return s.consume(ctx, "mailer", 500*time.Millisecond, opts, func(worker *kgo.Client) error {
		fetches := worker.PollFetches(ctx)
		for record := range fetches.RecordsAll() {
			if record.Offset < deadLetters {
				record.Ack(kgo.AckReject)
			} else {
				record.Ack(kgo.AckAccept)
			}
		}
		return errors.Join(fetches.Err(), worker.FlushAcks(ctx))
	})
}

// consume repeats a consumer's step. A client stays with the id of a deleted topic, so it is replaced then.
func (s *shop) consume(
	ctx context.Context, name string, interval time.Duration, opts []kgo.Opt, step func(*kgo.Client) error,
) error {
	for ctx.Err() == nil {
		consumer, err := s.newClient(ctx, name, opts...)
		if err != nil {
			return err
		}
		usable, replace := context.WithCancel(ctx)
		s.repeat(usable, name, interval, func() error {
			err := step(consumer)
			if errors.Is(err, kerr.UnknownTopicID) {
				replace()
			}
			return err
		})
		replace()
		consumer.Close()
	}
	return nil
}

// repeat runs a client's step until ctx ends. Of several failures in a row, it prints the first.
func (s *shop) repeat(ctx context.Context, name string, interval time.Duration, step func() error) {
	failing := false
	for {
		err := step()
		if !retry.Sleep(ctx, interval) {
			return
		}
		if err != nil && !failing {
			s.out.Printf("The client %q keeps trying after an error: %v", name, err)
		}
		failing = err != nil
	}
}
