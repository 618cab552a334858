package node

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/group/share/deadletter"
	"ottla/internal/base/async"
	"ottla/internal/feature"
	"ottla/internal/ingest"
	"ottla/protocol"
	"ottla/protocol/config"
)

func (n *Node) openDeadLetters() *deadletter.Writer {
	o := deadletter.Options{
		Cluster: deadLetterCluster{n.host},
		Logs:    n.newDeadLetterLogs(), Logger: n.Logger, Metrics: deadletter.NewMetrics(n.metrics.registry),
	}
	if n.host.Authorizer != nil {
		o.Authorizer = n.host.Authorizer
	}
	return deadletter.NewWriter(o)
}

// deadLetterCluster implements deadletter.Cluster.
type deadLetterCluster struct{ *feature.Host }

func (c deadLetterCluster) Topic(name string) (deadletter.Topic, bool) {
	img := c.Image().Live()
	t := img.Topic(name)
	if t == nil {
		return deadletter.Topic{}, false
	}
	return deadletter.Topic{Partitions: int32(len(t.Partitions)), Config: c.ConfigIn(img, config.Topic, name)}, true
}

func (c deadLetterCluster) TopicName(id protocol.TopicID) (string, bool) {
	return groupTopics{c.Host}.Name(id)
}

func (c deadLetterCluster) CreateTopic(ctx context.Context, t kmsg.CreateTopicsRequestTopic) error {
	h := c.Handlers()
	if h == nil {
		return errors.New("the broker is still starting")
	}
	return async.AwaitError(ctx, func(done func(error)) {
		h.Mirrors.CheckNewTopics([]string{t.Topic}, false, func(refused map[string]error) {
			if err := refused[t.Topic]; err != nil {
				done(err)
			} else {
				c.Host.CreateTopic(t, done)
			}
		})
	})
}

// deadLetterLogs implements deadletter.Logs.
type deadLetterLogs struct {
	*feature.Host
	feature.Producer
}

func (n *Node) newDeadLetterLogs() deadLetterLogs {
	return deadLetterLogs{n.host, n.host.OpenProducer("dead-letters", ingest.AcksAll)}
}

// ReadBatch reads above the high watermark too, which on a new leader can be behind what consumers
// have received.
func (l deadLetterLogs) ReadBatch(source protocol.TopicIDPartition, at protocol.Offset) ([]byte, error) {
	p, err := l.Replicas.Leader(source.ID, source.Partition)
	if err != nil {
		return nil, err
	}
	leadership, err := l.Replicas.LeaderLog(source.ID, source.Partition, p.Offsets().FirstEpoch)
	if err != nil {
		return nil, err
	}
	offsets, err := leadership.Offsets()
	if at = max(at, offsets.LogStart); err != nil || at >= offsets.LogEnd {
		return nil, err
	}
	return leadership.Read(at, nil)
}
