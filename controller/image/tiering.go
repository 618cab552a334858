package image

import "ottla/protocol/config"

// StorageID is the id of the object store that the cluster uses, or "" if it uses none.
func (i *Image) StorageID() string { return i.Config(config.Broker, "")[config.StorageID] }

// FirstTieredTopic returns the name of a tiered topic, or "" if there is none.
func (i *Image) FirstTieredTopic() string {
	if i.StorageID() == "" {
		return ""
	}
	for t := range i.Topics() {
		if config.Tiered(i.Config(config.Topic, t.Name)) {
			return t.Name
		}
	}
	return ""
}
