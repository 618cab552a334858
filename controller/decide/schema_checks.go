package decide

import (
	"ottla/controller/record"
	"ottla/protocol/config"
)

// checkSchemaConfigs refuses the configs of record checks while a leader might not know them.
func (d *decision) checkSchemaConfigs(overrides map[string]string) error {
	for _, name := range sortedKeys(overrides) {
		if config.IsSchemaConfig(name) {
			return RequireLevel(d.view, record.LevelOfRegistry, "The topic config "+name)
		}
	}
	return nil
}
