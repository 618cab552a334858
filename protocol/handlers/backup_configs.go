package handlers

import (
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/base/marker"
	"ottla/protocol"
	"ottla/protocol/config"
)

// shortBackupMs is an hour. A retention below it is most likely a month or less in the wrong unit.
const shortBackupMs = 3_600_000

// checkBackupChange checks the settings that a change of the cluster's configs would put in force. Switching the
// backup off or shortening it deletes moments, and so needs Alter on the cluster.
// omits reports whether an AlterConfigs request resets a setting by leaving it out.
func (r *request) checkBackupChange(after config.Values, omits func(name string) bool) error {
	before := r.Settings()
	before.DynamicBroker, after.DynamicBroker = nil, nil
	wasOn, on := before.Bool(marker.BackupEnable), after.Bool(marker.BackupEnable)
	if on && !wasOn && !after.Bool("remote.log.storage.system.enable") {
		return protocol.Errorf(kerr.InvalidConfig,
			"The backup cannot be enabled: broker %d has remote.log.storage.system.enable=false.", r.Broker)
	}
	if wasOn && !on {
		if err := r.checkBackupLoss(marker.BackupEnable, omits); err != nil {
			return err
		}
	}
	fromMs, toMs := before.Int(marker.BackupRetentionMs), after.Int(marker.BackupRetentionMs)
	if toMs >= fromMs {
		return nil
	}
	if err := r.checkBackupLoss(marker.BackupRetentionMs, omits); err != nil {
		return err
	}
	if fromMs > shortBackupMs && toMs < shortBackupMs && r.mayHaveLongBackup() {
		return protocol.Errorf(kerr.InvalidConfig, "%s is in milliseconds, so %d would delete all but the last %v of "+
			"the backup. If you mean that, set it to %d first.",
			marker.BackupRetentionMs, toMs, after.Millis(marker.BackupRetentionMs), shortBackupMs)
	}
	return nil
}

func (r *request) mayHaveLongBackup() bool {
	return r.Storage != nil && r.Storage.BackupMayPredate(time.Now().Add(-shortBackupMs*time.Millisecond))
}

// checkBackupLoss checks a change of one setting that costs moments.
func (r *request) checkBackupLoss(name string, omits func(name string) bool) error {
	if err := r.requireAlter(name); err != nil || !omits(name) {
		return err
	}
	return protocol.Errorf(kerr.InvalidConfig, "AlterConfigs resets what it leaves out, and without %s it would stop "+
		"or shorten the backup. Give that setting a value, or use IncrementalAlterConfigs.", name)
}

// enablesBackup reports whether a config of a resource switches the backup on.
func enablesBackup(of configResource, name string, value *string) bool {
	if of != (configResource{of: kmsg.ConfigResourceTypeBroker}) || name != marker.BackupEnable || value == nil {
		return false
	}
	return config.Values{DynamicDefault: map[string]string{name: *value}}.Bool(marker.BackupEnable)
}
