package decide

import (
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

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
			level = record.LevelOfCustody
		}
		if err := RequireLevel(d.view, level, "The config "+name); err != nil {
			return err
		}
	}
	return nil
}

// checkMoveOrder lets only brokers say with whose rights a move task acts. A client may remove the order.
func (d *decision) checkMoveOrder(before, after map[string]string) error {
	order := after[config.SQSMoveOrder]
	if order != "" && order != before[config.SQSMoveOrder] && d.by.Type != config.SQSWriterType {
		return protocol.Errorf(kerr.InvalidConfig, "Only brokers set %s. Use StartMessageMoveTask.", config.SQSMoveOrder)
	}
	return nil
}
