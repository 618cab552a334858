package image

import (
	"maps"
	"slices"
	"strconv"

	"ottla/controller/record"
	"ottla/protocol"
)

// storeWriters is an internal resource. Its configs name the incarnations that have been registered as
// brokers while the cluster used an object store, each with the offset at which it was added.
const storeWriters = "store.writers"

// maxStoreWriters bounds that list. Writers remove ended processes from the store, so the store names a
// forgotten one only if no broker has reached it during this many registrations.
const maxStoreWriters = 1000

// IsStoreWriter reports whether a process belongs to this cluster's history, and may write its store.
func (i *Image) IsStoreWriter(incarnation protocol.ID) bool {
	_, found := i.Config(internalScope, storeWriters)[incarnation.String()]
	return found
}

// StoreWriterRecords returns the records that add the incarnations at offset at, and forget the oldest
// ones that are no longer registered.
func (i *Image) StoreWriterRecords(at protocol.Offset, incarnations ...protocol.ID) (records []*record.Record) {
	set := func(name string, value *string) {
		records = append(records, record.Of(&record.Config{
			ResourceType: int32(internalScope), ResourceName: storeWriters, Name: name, Value: value,
		}))
	}
	for _, incarnation := range incarnations {
		if !i.IsStoreWriter(incarnation) {
			set(incarnation.String(), new(strconv.FormatInt(int64(at), 10)))
		}
	}
	known := i.Config(internalScope, storeWriters)
	excess := len(known) + len(records) - maxStoreWriters
	if excess <= 0 {
		return records
	}
	ended := map[string]int64{}
	for name, value := range known {
		if _, err := protocol.ParseID(name); err != nil {
			continue // a config of a group or a topic that has the resource's name
		}
		ended[name], _ = strconv.ParseInt(value, 10, 64) // only this function writes the values
	}
	for _, b := range i.Brokers() {
		delete(ended, b.Incarnation.String())
	}
	names := slices.Sorted(maps.Keys(ended))
	slices.SortStableFunc(names, func(a, b string) int { return int(ended[a] - ended[b]) })
	for _, name := range names[:min(excess, len(names))] {
		set(name, nil)
	}
	return records
}
