package handlers

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/base/marker"
	"ottla/protocol"
	"ottla/protocol/config"
)

// checkBackupChange checks the settings that a change of the cluster's configs would put in force. Switching the
// backup off or shortening it deletes moments, and so needs Alter on the cluster.
func (r *request) checkBackupChange(after config.Values) error {
	before := r.Settings()
	before.DynamicBroker, after.DynamicBroker = nil, nil
	on := after.Bool(marker.BackupEnable)
	if on && !before.Bool(marker.BackupEnable) && !after.Bool("remote.log.storage.system.enable") {
		return protocol.Errorf(kerr.InvalidConfig,
			"The backup cannot be enabled: broker %d has remote.log.storage.system.enable=false.", r.Broker)
	}
	if before.Bool(marker.BackupEnable) && !on {
		return r.requireAlter(marker.BackupEnable)
	}
	if after.Int(marker.BackupRetentionMs) < before.Int(marker.BackupRetentionMs) {
		return r.requireAlter(marker.BackupRetentionMs)
	}
	return nil
}

// enablesBackup reports whether a config of a resource switches the backup on.
func enablesBackup(of configResource, name string, value *string) bool {
	if of != (configResource{of: kmsg.ConfigResourceTypeBroker}) || name != marker.BackupEnable || value == nil {
		return false
	}
	return config.Values{DynamicDefault: map[string]string{name: *value}}.Bool(name)
}
