package image

// A protected topic is an internal topic whose records cannot be rebuilt: the catalog of tiered storage, and
// the schema registry's topic. No client may write to one, grow it or delete it.

import (
	"strconv"

	"ottla/controller/record"
	"ottla/protocol"
)

// registryLosses is the internal config that holds RegistryLosses.
const registryLosses = "registry.losses"

// markOf names the internal config which says that a topic was created as a protected one, and not by a user
// before its name was reserved. Such a topic cannot be deleted, so the mark stays. Other topics have no mark.
func markOf(topic string) string {
	switch topic {
	case protocol.CatalogTopic:
		return "catalog.created"
	case protocol.RegistryTopic:
		return "registry.created"
	}
	return ""
}

// CatalogMark returns the record that accompanies the creation of the catalog.
func CatalogMark() *record.Record { return internalConfig(markOf(protocol.CatalogTopic), "true") }

// RegistryMark returns the record that accompanies the creation of the schema registry's topic.
func RegistryMark() *record.Record { return internalConfig(markOf(protocol.RegistryTopic), "true") }

func internalConfig(name, value string) *record.Record {
	return record.Of(&record.Config{ResourceType: int32(internalScope), Name: name, Value: &value})
}

// Protected returns the topic of that name if it is Catalog or Registry, and otherwise nil.
func (i *Image) Protected(topic string) *Topic {
	if _, marked := i.Config(internalScope, "")[markOf(topic)]; !marked {
		return nil
	}
	return i.Topic(topic)
}

// Catalog returns the topic that holds the catalog of tiered storage, or nil if there is none.
func (i *Image) Catalog() *Topic { return i.Protected(protocol.CatalogTopic) }

// Registry returns the topic that holds the schema registry, or nil if there is none.
func (i *Image) Registry() *Topic { return i.Protected(protocol.RegistryTopic) }

// IsInternal is protocol.IsInternal, except for a user's topic that has the name of a protected one.
func (i *Image) IsInternal(topic string) bool {
	return protocol.IsInternal(topic) && (markOf(topic) == "" || i.Protected(topic) == i.Topic(topic))
}

// RegistryLosses counts the events in which the schema registry may have lost acknowledged records: restores,
// recoveries and unclean elections. It rises before the partition gets its next leader, and can be above zero
// while there is no such topic.
func (i *Image) RegistryLosses() int32 {
	n, err := strconv.ParseInt(i.Config(internalScope, "")[registryLosses], 10, 32)
	if err != nil { // not set
		return 0
	}
	return int32(n)
}

// RegistryLossRecord returns the record that raises RegistryLosses by n.
func (i *Image) RegistryLossRecord(n int32) *record.Record {
	return internalConfig(registryLosses, strconv.Itoa(int(i.RegistryLosses()+n)))
}
