package image

import (
	"ottla/controller/record"
	"ottla/protocol"
)

// catalogMark is an internal config. It says that protocol.CatalogTopic was created as the catalog of
// tiered storage, and not by a user before the name was reserved. The catalog cannot be deleted, so the
// mark stays.
const catalogMark = "catalog.created"

// CatalogMark returns the record that accompanies the creation of the catalog.
func CatalogMark() *record.Record {
	return record.Of(&record.Config{ResourceType: int32(internalScope), Name: catalogMark, Value: new("true")})
}

// Catalog returns the topic that holds the catalog of tiered storage, or nil if there is none.
func (i *Image) Catalog() *Topic {
	if _, marked := i.Config(internalScope, "")[catalogMark]; !marked {
		return nil
	}
	return i.Topic(protocol.CatalogTopic)
}

// IsInternal is protocol.IsInternal, except for a user's topic that has the catalog's name.
func (i *Image) IsInternal(topic string) bool {
	return protocol.IsInternal(topic) && (topic != protocol.CatalogTopic || i.Catalog() == i.Topic(topic))
}
