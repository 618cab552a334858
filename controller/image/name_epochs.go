package image

// This file keeps the leader epochs under a topic name from going back when another topic gets the name. Clients cache
// them by name, and librdkafka ignores all metadata with a lower one.
//
// A topic that gives up a name leaves its highest epoch behind. Names share a fixed number of slots, so that deleted
// topics take bounded space. Sharing makes a topic skip some epochs, and check its producers' sequences as one that
// was created again does (replica/retries.go). So the slots are many, and packed into rows, because the journal and the
// backup keep hundreds of copies of the metadata.

import (
	"cmp"
	"hash/crc32"
	"strconv"
	"strings"

	"ottla/controller/record"
	"ottla/protocol"
)

// nameEpochSlots is both the number of rows, and that of the epochs in each. A row is one config of nameEpochs.
const nameEpochSlots = 128

var nameEpochs = resource{internalScope, "/epochs"}

var emptyEpochRow = strings.Repeat("0,", nameEpochSlots-1) + "0"

// epochSlot is the place of a name's epoch, which is row[from:to].
type epochSlot struct {
	key, row string
	from, to int
}

func findEpochSlot(configs func(hash uint64) map[resource]map[string]string, topic string) epochSlot {
	hash := int(crc32.ChecksumIEEE([]byte(topic)) % (nameEpochSlots * nameEpochSlots))
	s := epochSlot{key: strconv.Itoa(hash / nameEpochSlots)}
	s.row = cmp.Or(configs(nameEpochs.hash())[nameEpochs][s.key], emptyEpochRow)
	for range hash % nameEpochSlots {
		s.from += strings.IndexByte(s.row[s.from:], ',') + 1
	}
	number, _, _ := strings.Cut(s.row[s.from:], ",")
	s.to = s.from + len(number)
	return s
}

func (s epochSlot) epoch() protocol.LeaderEpoch {
	epoch, _ := strconv.ParseInt(s.row[s.from:s.to], 10, 32) // leaveEpochs has formatted it
	return protocol.LeaderEpoch(epoch)
}

// FirstLeaderEpoch returns a leader epoch above all that earlier topics of a name have had.
func (i *Image) FirstLeaderEpoch(topic string) protocol.LeaderEpoch {
	return findEpochSlot(i.configs.shard, topic).epoch()
}

// leaveEpochs raises the FirstLeaderEpoch of the name that a topic gives up.
func (e *editor) leaveEpochs(t *Topic) {
	if t.Trashed != nil || e.next.features[record.Feature] < record.LevelOfSafeDefaults {
		return
	}
	s := findEpochSlot(e.configs.shard, t.Name)
	first := s.epoch()
	for n := range t.Partitions {
		first = max(first, t.Partitions[n].LeaderEpoch+1)
	}
	row := s.row[:s.from] + strconv.Itoa(int(first)) + s.row[s.to:]
	e.setConfig(&record.Config{
		ResourceType: int32(nameEpochs.scope), ResourceName: nameEpochs.name, Name: s.key, Value: &row,
	})
}

// HasFirstLeader reports whether the partition is known to have had no other leadership.
func (p *Partition) HasFirstLeader() bool { return p.LeaderEpoch == 0 || p.PartitionEpoch == 0 }
