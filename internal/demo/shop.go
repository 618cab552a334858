package demo

// This file sets up the shop's topic, schema, table and queue.

import (
	"context"
	"errors"
	"fmt"
	"log"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/internal/admin/clusteradmin"
	"ottla/internal/admin/groupadmin"
	"ottla/internal/admin/storageadmin"
	"ottla/internal/base/retry"
	"ottla/internal/registry/api"
	"ottla/internal/registry/client"
	"ottla/internal/registry/serde"
	"ottla/protocol/config"
)

const (
	ordersTopic     = "orders"
	orderPartitions = 3
	emailQueue      = "emails"
	deadLetterTopic = "dlq.emails"
	billingGroup    = "billing"
	shippingGroup   = "shipping"

	firstOrders    = 1000 // exist when the demo is ready
	ordersPerEmail = 10
	deadLetters    = 3
)

// shop is the demo's application.
type shop struct {
	brokers []string
	out     *log.Logger
	client  *kgo.Client // administers and produces
	encoder *serde.Encoder
}

// newClient returns a client whose requests end with ctx, so that closing it does not wait for stopped nodes.
func (s *shop) newClient(ctx context.Context, name string, opts ...kgo.Opt) (*kgo.Client, error) {
	return kgo.NewClient(append(opts, kgo.SeedBrokers(s.brokers...), kgo.WithContext(ctx), kgo.ClientID(name),
		kgo.MetadataMinAge(250*time.Millisecond))...)
}

func (s *shop) connect(ctx context.Context) (err error) {
	// Small batches let billing take a few orders at a time from every partition. Not every client can decompress.
	s.client, err = s.newClient(ctx, "checkout",
		kgo.ProducerBatchMaxBytes(512), kgo.ProducerBatchCompression(kgo.NoCompression()))
	return err
}

// create sets the shop up, and produces its first orders.
func (s *shop) create(ctx context.Context) error {
	if err := s.awaitHealth(ctx); err != nil { // so that each topic gets all its replicas at once
		return err
	}
	registry := client.OverKafka(s.client)
	subject := ordersTopic + "-value"
	_, err := registry.Register(ctx, api.Schema{Subject: subject, Content: api.Content{Text: orderSchema}}, false)
	if err == nil {
		s.encoder, err = serde.NewEncoder(ctx, registry, subject, 1, "")
	}
	if err != nil {
		return fmt.Errorf("cannot register the schema of orders: %w", err)
	}
	table := map[string]*string{config.IcebergMode: new(config.TableSchema)}
	if err := groupadmin.CreateTopic(ctx, s.client, ordersTopic, orderPartitions, table); err != nil {
		return err
	}
	queue := groupadmin.QueueSpec{Name: emailQueue, Partitions: 1, DeadLetterTopic: deadLetterTopic}
	if _, err := groupadmin.CreateQueue(ctx, s.client, queue); err != nil {
		return err
	}
	return s.produceOrders(ctx, 1, firstOrders)
}

// awaitResults returns when everything that the guide mentions is there.
func (s *shop) awaitResults(ctx context.Context) error {
	flushed, err := storageadmin.FlushStorage(ctx, s.client, ordersTopic)
	if err != nil {
		return err
	}
	if err := storageadmin.JoinLines(flushed.Problems); err != nil {
		return err
	}
	if err := await(ctx, s.checkConsumers); err != nil {
		return err
	}
	return s.awaitHealth(ctx)
}

func (s *shop) checkConsumers(ctx context.Context) error {
	cluster := kadm.NewClient(s.client)
	ends, err := cluster.ListEndOffsets(ctx, deadLetterTopic)
	if err != nil {
		return err
	}
	if ends[deadLetterTopic][0].Offset < deadLetters {
		return errors.New("the queue lacks its dead letters")
	}
	for _, group := range []string{billingGroup, shippingGroup} {
		committed, err := cluster.FetchOffsets(ctx, group)
		if err != nil {
			return err
		}
		if len(committed[ordersTopic]) < orderPartitions {
			return fmt.Errorf("group %s has not committed every partition", group)
		}
	}
	return nil
}

func (s *shop) awaitHealth(ctx context.Context) error {
	return await(ctx, func(ctx context.Context) error {
		findings, err := clusteradmin.CheckHealth(ctx, admin.Seeds{Addresses: s.brokers})
		for _, f := range findings {
			if !f.Notice {
				return errors.New(f.Message)
			}
		}
		return err
	})
}

// await repeats check until it passes or ctx ends, and returns its last error.
func await(ctx context.Context, check func(context.Context) error) error {
	for {
		if err := check(ctx); err == nil || !retry.Sleep(ctx, 200*time.Millisecond) {
			return err
		}
	}
}
