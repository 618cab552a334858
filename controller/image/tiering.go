package image

import (
	"slices"

	"ottla/internal/base/marker"
	"ottla/protocol/config"
)

// StorageID is the id of the object store that the cluster uses, or "" if it uses none.
func (i *Image) StorageID() string { return i.Config(config.Broker, "")[config.StorageID] }

// FirstTieredTopic names a tiered topic for a message, or returns "" if there is none.
func (i *Image) FirstTieredTopic() string {
	if i.StorageID() == "" {
		return ""
	}
	for t := range i.Topics() {
		if config.Tiered(i.Config(config.Topic, t.Name)) {
			if t.Trashed != nil {
				return t.Trashed.Name + " (in the trash; see `ottla trash purge`)"
			}
			return t.Name
		}
	}
	return ""
}

// NeedsStore reports whether the cluster is bound to its object store: it has a table, a topic that is to get one,
// a tiered topic, or a backup that is switched on dynamically.
func (i *Image) NeedsStore() bool {
	if i.StorageID() == "" {
		return false
	}
	if (config.Values{DynamicDefault: i.Config(config.Broker, "")}).Bool(marker.BackupEnable) {
		return true
	}
	return i.TableCount() > 0 || slices.ContainsFunc(i.sortedTopics(), func(t *Topic) bool {
		overrides := i.Config(config.Topic, t.Name)
		return config.Tiered(overrides) || (t.Trashed == nil && config.TableMode(overrides) != config.TableDisabled)
	})
}
