package decide

import (
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/protocol"
	"ottla/protocol/config"
)

// checkSQSConfigs refuses the SQS API's configs of a group or a topic while a node might not know them.
func (d *decision) checkSQSConfigs(overrides map[string]string) error {
	for _, name := range sortedKeys(overrides) {
		if !strings.HasPrefix(name, config.SQSPrefix) {
			continue
		}
		level := record.LevelOfLeases
		if name == config.SQSMoveOrder || name == config.SQSEarlierDelays {
			level = protocol.QueueStateLevel
		}
		if err := RequireLevel(d.view, level, "The config "+name); err != nil {
			return err
		}
	}
	return nil
}

// checkDeduplicationScope keeps the topic of a FIFO queue at one partition while the queue promises to find duplicates
// among all message groups. A leader finds them only in its own partition.
func (d *decision) checkDeduplicationScope(t *image.Topic) error {
	const scope = "ottla.sqs.deduplication.scope"
	wholeQueue := config.DeduplicatesWholeQueue(t.Name, d.view.Config(config.Group, t.Name))
	if !wholeQueue || len(t.Partitions) > 1 || d.byMirror {
		return nil
	}
	return protocol.Errorf(kerr.PolicyViolation, "With several partitions, the FIFO queue %s would find duplicates only "+
		"within a message group. To accept that, first set its DeduplicationScope (the group config %s) to messageGroup.",
		t.Name, scope)
}

// checkMoveOrder lets only brokers say with whose rights a move task acts. A client may remove the order.
func (d *decision) checkMoveOrder(before, after map[string]string) error {
	order := after[config.SQSMoveOrder]
	if order != "" && order != before[config.SQSMoveOrder] && d.by.Type != config.SQSWriterType {
		return protocol.Errorf(kerr.InvalidConfig, "Only brokers set %s. Use StartMessageMoveTask.", config.SQSMoveOrder)
	}
	return nil
}
