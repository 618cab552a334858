package image

// This file keeps the leader epochs under a topic name from going back when another topic gets the name. Clients cache
// them by name, and librdkafka ignores all metadata with a lower one.
//
// A topic that gives up a name leaves its highest epoch behind. Names share a fixed number of slots, so that deleted
// topics take bounded space. Sharing makes a topic skip some epochs, and check its producers' sequences as one that
// was created again does (replica/retries.go).

import (
	"cmp"
	"hash/crc32"
	"strconv"

	"ottla/controller/record"
	"ottla/protocol"
)

// nameEpochSlots is both the number of internal resources, and that of the configs in each. The slots are few,
// because each metadata image in the journal and the backup has all that are in use.
const nameEpochSlots = 20

func nameEpochSlot(topic string) (_ resource, name string) {
	hash := int(crc32.ChecksumIEEE([]byte(topic)) % (nameEpochSlots * nameEpochSlots))
	return resource{internalScope, "/epochs." + strconv.Itoa(hash/nameEpochSlots)}, strconv.Itoa(hash % nameEpochSlots)
}

func firstLeaderEpoch(configs func(hash uint64) map[resource]map[string]string, topic string) protocol.LeaderEpoch {
	r, name := nameEpochSlot(topic)
	epoch, _ := strconv.ParseInt(cmp.Or(configs(r.hash())[r][name], "0"), 10, 32) // leaveEpochs has formatted it
	return protocol.LeaderEpoch(epoch)
}

// FirstLeaderEpoch returns a leader epoch above all that earlier topics of a name have had.
func (i *Image) FirstLeaderEpoch(topic string) protocol.LeaderEpoch {
	return firstLeaderEpoch(i.configs.shard, topic)
}

// leaveEpochs raises the FirstLeaderEpoch of the name that a topic gives up.
func (e *editor) leaveEpochs(t *Topic) {
	if t.Trashed != nil || e.next.features[record.Feature] < record.LevelOfSafeDefaults {
		return
	}
	first := firstLeaderEpoch(e.configs.shard, t.Name)
	for n := range t.Partitions {
		first = max(first, t.Partitions[n].LeaderEpoch+1)
	}
	r, name := nameEpochSlot(t.Name)
	value := strconv.Itoa(int(first))
	e.setConfig(&record.Config{ResourceType: int32(r.scope), ResourceName: r.name, Name: name, Value: &value})
}

// HasFirstLeader reports whether the partition is known to have had no other leadership.
func (p *Partition) HasFirstLeader() bool { return p.LeaderEpoch == 0 || p.PartitionEpoch == 0 }
