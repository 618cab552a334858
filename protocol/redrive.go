package protocol

import "hash/crc32"

// RedrivePrefix, followed by a queue's name, is the share group whose finished offsets are the queue's handled dead
// letters: those sent back or discarded. Unlike a consumer group's offsets, they never expire.
const RedrivePrefix = "ottla.redrive."

// A redrive sends dead letters under a producer id that it derives, and that no cluster hands out. A header would not
// do as the mark, because applications and dead letters copy headers to other records.
//
//	bit 60      set
//	bit 59      the batch is only for the queue
//	bits 27-58  the checksum of the queue's name
//	bits 0-26   the lane, which stands for a part of the queue's progress in one partition of its dead-letter topic
//
// A restore may set bit 62.
const (
	redriveBit     ProducerID = 1 << 60
	redriveOnlyBit ProducerID = 1 << 59
	redriveLane    ProducerID = 1<<27 - 1
)

// RedriveProducer returns the producer id of a queue's redrive.
func RedriveProducer(queue string, lane uint32, onlyForQueue bool) ProducerID {
	id := redriveBit | ProducerID(crc32.ChecksumIEEE([]byte(queue)))<<27 | ProducerID(lane)&redriveLane
	if onlyForQueue {
		id |= redriveOnlyBit
	}
	return id
}

// IsRedrive reports whether the id comes from RedriveProducer.
func (id ProducerID) IsRedrive() bool { return id > 0 && id&(3*redriveBit) == redriveBit }

// IsForOneQueue reports whether the producer's batches repeat records for a single queue. Consumers, tables
// and compaction pass over them.
func (id ProducerID) IsForOneQueue() bool { return id.IsRedrive() && id&redriveOnlyBit != 0 }

// IsHiddenFrom reports whether a share group passes over the producer's batches.
func (id ProducerID) IsHiddenFrom(group string) bool {
	return id.IsForOneQueue() && id&(redriveBit-1)&^redriveLane != RedriveProducer(group, 0, true)&^redriveBit
}
