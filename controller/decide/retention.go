package decide

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/controller/record"
	"ottla/protocol"
	"ottla/protocol/config"
)

// checkRetention refuses ottla.retention while a broker might not know it, and beside the configs that
// would delete unfinished records.
func (d *decision) checkRetention(topic string, overrides map[string]string) error {
	if _, set := overrides[config.Retention]; !set {
		return nil
	}
	err := RequireLevel(d.view, record.LevelOfLeases, "The topic config "+config.Retention)
	if err != nil || !config.UntilFinished(overrides) {
		return err
	}
	const setting = config.Retention + "=" + config.RetainUntilFinished
	if d.view.IsInternal(topic) {
		return protocol.Errorf(kerr.InvalidConfig, "An internal topic cannot have %s.", setting)
	}
	v := d.broker()
	v.Override = overrides
	if !slices.Equal(v.List("cleanup.policy"), []string{"delete"}) {
		return protocol.Errorf(kerr.InvalidConfig,
			"%s needs cleanup.policy=delete: it deletes every finished record, and keeps all others.", setting)
	}
	for _, limit := range []string{"retention.ms", "retention.bytes"} {
		if _, set := overrides[limit]; set && v.Int(limit) >= 0 {
			return protocol.Errorf(kerr.InvalidConfig,
				"%s would delete records that %s keeps: set it to -1, or remove %s.", limit, setting, config.Retention)
		}
	}
	return nil
}
