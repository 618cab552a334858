package decide

import (
	"strings"

	"ottla/controller/record"
	"ottla/protocol/config"
)

// checkSQSConfigs refuses the SQS API's configs of a group or a topic while a node might not know them.
func (d *decision) checkSQSConfigs(overrides map[string]string) error {
	for _, name := range sortedKeys(overrides) {
		if strings.HasPrefix(name, config.SQSPrefix) {
			return RequireLevel(d.view, record.LevelOfLeases, "The config "+name)
		}
	}
	return nil
}
