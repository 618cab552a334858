package image

import (
	"strconv"

	"ottla/controller/record"
)

// Internal configs: the first of a topic, the second of the cluster.
const (
	pointersName     = "diskless.pointers"
	storageEpochName = "diskless.epoch"
)

// HasPointers reports whether a topic is or was diskless, so that its logs may hold pointer batches.
func (i *Image) HasPointers(topic string) bool {
	return i.Config(internalScope, topic)[pointersName] != ""
}

// PointerRecords returns the records that set HasPointers, if that changes it.
func (i *Image) PointerRecords(topic string, has bool) []*record.Record {
	if !has {
		return i.ownerRecords(topic, pointersName, "")
	}
	return append(i.StorageEpochRecords(1), i.ownerRecords(topic, pointersName, "true")...)
}

// StorageEpoch is the epoch of new shared objects. It is 0 until the cluster's first diskless topic.
func (i *Image) StorageEpoch() int32 {
	value := i.Config(internalScope, "")[storageEpochName]
	if value == "" {
		return 0
	}
	epoch, err := strconv.ParseInt(value, 10, 32)
	if err != nil {
		panic(err) // only StorageEpochRecords writes it
	}
	return int32(epoch)
}

// StorageEpochRecords returns the records that raise StorageEpoch to epoch, unless it is that high already.
func (i *Image) StorageEpochRecords(epoch int32) []*record.Record {
	if epoch <= i.StorageEpoch() {
		return nil
	}
	return i.ownerRecords("", storageEpochName, strconv.Itoa(int(epoch)))
}
