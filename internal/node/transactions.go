package node

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller"
	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/controller/recovery"
	"ottla/group"
	"ottla/group/txn"
	"ottla/internal/feature"
	"ottla/protocol"
	"ottla/protocol/client"
	"ottla/protocol/handlers"
	"ottla/protocol/server"
	"ottla/replica"
)

// openTransactions opens the transaction coordinator, which follows the leaderships of
// __transaction_state, and completes router. It must run before the metadata does.
func (n *Node) openTransactions(router *txn.Router) {
	n.producerIDs = controller.NewProducerIDs(n.metadata, n.id)
	pool := n.host.OpenPool("transactions")
	cluster := &txnCluster{host: n.host, pool: pool, gate: n.gate, producerIDs: n.producerIDs}
	configs := n.configs
	coordinator := txn.New(txn.Options{
		Settings: txn.SettingsOf(n.configs.values()), Cluster: cluster, RunFlush: n.store.RunFlush,
		Logger: n.Logger, Metrics: n.metrics.transactions, MaxWrite: maxWrite(n.host, txn.Topic),
		MaxBytes: func() int64 { return configs.values().Int("ottla.transactional.ids.max.bytes") },
		Retired: func(id protocol.ProducerID) bool {
			return cluster.host.Image().ProducerIDRetired(id) || cluster.predatesRecovery(id)
		},
	})
	coordinator.RegisterMemoryMetrics(n.metrics.registry)
	coordinator.RegisterAgeMetric(n.metrics.registry)
	*router = txn.Router{
		Broker: n.id, Local: coordinator, Remote: pool, Locator: cluster, Settings: n.configs.values,
		PredatesRecovery: cluster.predatesRecovery,
	}
	shards := &feature.ShardFollower{
		Host: n.host, Topic: txn.Topic, Resign: coordinator.Resign,
		Lead: func(shard int32, now protocol.LeaderEpoch, l *replica.LeaderLog) {
			coordinator.Lead(shard, l.FirstEpoch(), now, l)
		},
	}
	n.metadata.Subscribe(shards.Apply)
	n.host.OnStop(coordinator.Close)
	n.host.Run("hanging transactions", func(ctx context.Context) error {
		return router.AbortHanging(ctx, cluster.openTransactions)
	})
}

// txnCluster implements txn.Cluster and txn.Locator.
type txnCluster struct {
	host        *feature.Host
	pool        *client.Pool
	gate        *gate
	producerIDs *controller.ProducerIDs
}

func (c *txnCluster) Partitions(topic string) int32 { return partitionCount(c.host.Image(), topic) }

func partitionCount(img *image.Image, topic string) int32 {
	if t := img.Topic(topic); t != nil {
		return int32(len(t.Partitions))
	}
	return 0
}

func (c *txnCluster) Leader(tp protocol.TopicPartition) (id protocol.BrokerID, exists bool) {
	return leaderOf(c.host.Image(), tp)
}

func leaderOf(img *image.Image, tp protocol.TopicPartition) (id protocol.BrokerID, exists bool) {
	t := markedTopic(img, tp.Topic)
	if t == nil || int(tp.Partition) >= len(t.Partitions) {
		return protocol.NoBroker, false
	}
	return t.Partitions[tp.Partition].Leader, true
}

// markersTimeout is longer than a broker takes to answer WriteTxnMarkers.
const markersTimeout = 15 * time.Second

func (c *txnCluster) WriteMarkers(
	to protocol.BrokerID, req *kmsg.WriteTxnMarkersRequest, done func(*kmsg.WriteTxnMarkersResponse, error),
) {
	switch {
	case to == c.host.ID && !c.gate.admitsNodes():
		done(nil, server.ErrStarting) // the coordinator can resume old transactions before the handlers exist
	case to == c.host.ID:
		c.gate.handlers.Load().WriteMarkers(req, func(resp *kmsg.WriteTxnMarkersResponse) { done(resp, nil) })
	default:
		c.pool.Send(to, req, markersTimeout, func(resp kmsg.Response, err error) {
			if err != nil {
				done(nil, err)
				return
			}
			done(resp.(*kmsg.WriteTxnMarkersResponse), nil)
		})
	}
}

func (c *txnCluster) NextProducerID(done func(protocol.ProducerID, error)) { c.producerIDs.Next(done) }

func (c *txnCluster) Version() int16 { return c.host.Image().Feature(record.Transactions) }

func (c *txnCluster) CoordinatorOf(transactionalID string) protocol.BrokerID {
	t := c.host.Image().Topic(txn.Topic)
	if t == nil {
		return protocol.NoBroker
	}
	return t.Partitions[protocol.Shard(transactionalID, len(t.Partitions))].Leader
}

func (c *txnCluster) Leaderships() []txn.Leadership {
	img := c.host.Image()
	t := img.Topic(txn.Topic)
	if t == nil {
		return nil
	}
	all := make([]txn.Leadership, len(t.Partitions))
	for i := range t.Partitions {
		p := &t.Partitions[i]
		if all[i] = (txn.Leadership{Broker: p.Leader, Epoch: p.LeaderEpoch}); img.Broker(p.Leader) == nil {
			all[i].Broker = protocol.NoBroker
		}
	}
	return all
}

// predatesRecovery needs no record of the recovery, which has left gaps in leader epochs and producer ids.
func (c *txnCluster) predatesRecovery(id protocol.ProducerID) bool {
	img := c.host.Image()
	t := img.Topic(txn.Topic)
	recovered := t != nil && t.Partitions[0].LeaderEpoch >= image.EpochGap
	return recovered && id < img.NextProducerID()-recovery.ProducerIDGap/2
}

// transactions implements handlers.Transactions.
type transactions struct{ router *txn.Router }

func (t transactions) Submit(c protocol.Client, req kmsg.Request, done func(kmsg.Response)) {
	t.router.Local.Submit(c, req, done)
}

func (t transactions) AddOrVerify(v handlers.Verification, done func([]error)) {
	t.router.Verify(txn.Verification(v), done)
}

// verifyOffsets verifies the partition of __consumer_offsets that a producer commits offsets to.
func (t transactions) verifyOffsets(e group.Enlistment, done func(error)) {
	t.router.Verify(txn.Verification{
		TransactionalID: e.TransactionalID, ProducerID: e.ProducerID, ProducerEpoch: e.ProducerEpoch, Add: e.Add,
		Partitions: []protocol.TopicPartition{{Topic: group.Topic, Partition: e.Shard}},
	}, func(errs []error) { done(errs[0]) })
}

// openTransactions lists the transactions that hold back the last stable offset on this broker. It skips a
// partition whose leadership has moved or whose log has failed: the next leader will scan it.
func (c *txnCluster) openTransactions() txn.OpenTransactions {
	all := txn.OpenTransactions{}
	img := c.host.Image().WithTrash()
	for t := range img.Topics() {
		if img.MirroredTopic(t.ID).Mirrored() {
			continue // the source's coordinators end these
		}
		for i := range t.Partitions {
			if t.Partitions[i].Leader != c.host.ID {
				continue
			}
			p, err := c.host.Replicas.Leader(t.ID, int32(i))
			if err != nil {
				continue
			}
			if at := p.Offsets(); at.LastStable >= at.HighWatermark {
				continue
			}
			producers, err := p.Producers()
			if err != nil {
				continue
			}
			for _, info := range producers {
				if info.TxnFirst != protocol.NoOffset {
					all[txn.OpenTransaction{
						TopicPartition: protocol.TopicPartition{Topic: t.Name, Partition: int32(i)},
						ProducerID:     info.ID, ProducerEpoch: info.Epoch, FirstOffset: info.TxnFirst,
					}] = info.CoordinatorEpoch
				}
			}
		}
	}
	return all
}
