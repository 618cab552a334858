package config

import "strings"

const (
	// DisklessEnable is the topic config that sends records straight to the object store.
	DisklessEnable = "diskless.enable"
	// NewTopicsDiskless is the broker config that sets DisklessEnable on new topics.
	NewTopicsDiskless = "log.diskless.enable"
)

// Diskless reports whether a topic with these overrides is diskless. No broker default can make it so.
func Diskless(overrides map[string]string) bool {
	return strings.EqualFold(strings.TrimSpace(overrides[DisklessEnable]), "true")
}

// DisklessByDefault reports whether NewTopicsDiskless applies to a new topic that has this config.
func DisklessByDefault(name, value string) bool {
	return name != DisklessEnable && (name != "remote.storage.enable" || Tiered(map[string]string{name: value}))
}
