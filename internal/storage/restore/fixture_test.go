package restore

import (
	"encoding/binary"
	"log/slog"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller"
	"ottla/controller/image"
	"ottla/controller/raftlog"
	"ottla/controller/record"
	"ottla/group"
	"ottla/group/offsets"
	"ottla/group/runtime"
	"ottla/group/share/state"
	"ottla/internal/storage/bucket/buckettest"
	"ottla/internal/storage/catalog"
	"ottla/internal/storage/journal"
	"ottla/internal/storage/object"
	"ottla/internal/storage/prefix"
	"ottla/internal/storage/safeguard"
	"ottla/log"
	"ottla/log/batch"
	"ottla/log/checkpoint"
	"ottla/log/timeline"
	"ottla/log/vfs"
	"ottla/protocol"
	"ottla/protocol/config"
)

const (
	oldCluster = "old"
	oldSecret  = "the secret of the old cluster"
	dataDir    = "/data"
)

var (
	quiet    = slog.New(slog.DiscardHandler)
	topicIDs = map[string]protocol.TopicID{
		group.Topic: {1}, state.Topic: {2}, catalog.Topic: {3}, "tiered": {4}, "local": {5},
	}
)

// lostCluster is a cluster of the brokers 2, 3 and 4, as broker 2 journals it. Each topic has one partition.
// The topic "tiered" has 150 records, of which 100 are uploaded, and "local" has 70.
type lostCluster struct {
	t       *testing.T
	store   *buckettest.Memory
	img     *image.Image
	logs    map[protocol.TopicID]*memoryLog
	journal *journal.Journal
}

func newLostCluster(t *testing.T, security journal.Security) *lostCluster {
	c := &lostCluster{t: t, store: buckettest.NewMemory(), img: image.Empty(), logs: map[protocol.TopicID]*memoryLog{}}
	storeID, err := prefix.EnsureID(t.Context(), c.store)
	check(t, err)
	c.apply(record.Of(&record.Cluster{Id: oldCluster}), record.Of(&record.ProducerIDs{Next: 5000}), image.CatalogMark(),
		record.Of(&record.FeatureLevel{Name: record.Feature, Level: int32(record.MaxLevel)}),
		setting(config.Broker, "", config.StorageID, storeID.String()), setting(config.Broker, "", "ottla.drained", "1"))
	for name, id := range topicIDs {
		c.apply(record.Of(&record.Topic{Name: name, Id: id[:]}), record.Of(&record.Partition{
			TopicId: id[:], Replicas: []int32{2, 3, 4}, Directories: make([]byte, 48), Isr: []int32{2, 3}, Leader: 2,
			LeaderEpoch: 7,
		}))
		c.logs[id] = &memoryLog{}
	}
	c.apply(setting(config.Topic, "tiered", "remote.storage.enable", "true"))
	c.logs[topicIDs["tiered"]].end, c.logs[topicIDs["local"]].end = 150, 70
	machine, tiered := catalog.NewMachine(timeline.New()), protocol.TopicIDPartition{ID: topicIDs["tiered"]}
	machine.Replayed()
	for _, r := range []catalog.Request{
		{Op: catalog.Claim, Partition: tiered, LeaderEpoch: 7},
		{Op: catalog.Add, Partition: tiered, Claim: 1, Ranges: []object.Range{
			{ID: object.ID{Generation: 1, Claim: 1}, Next: 100, DataSize: 1, FooterSize: 1, LastEpoch: 7},
		}},
	} {
		records, _, err := machine.Decide(r)
		check(t, err)
		for _, one := range records {
			check(t, machine.Apply(c.logs[topicIDs[catalog.Topic]].end, one))
			c.write(catalog.Topic, protocol.NoProducerID, one)
		}
	}
	_, err = prefix.Claim(t.Context(), c.store, 0, oldCluster)
	check(t, err)
	c.store.Set(rangeKey, []byte("..")) // of the right size, without a footer
	c.journal = c.newJournal(2, security, nil)
	return c
}

var rangeKey = object.Key(protocol.TopicIDPartition{ID: topicIDs["tiered"]}, object.ID{Generation: 1, Claim: 1}, 0)

// newJournal registers a broker with the given static settings.
func (c *lostCluster) newJournal(id protocol.BrokerID, security journal.Security, static settings) *journal.Journal {
	c.apply(record.Of(&record.BrokerRegistration{Id: int32(id), IncarnationId: make([]byte, 16)}))
	return journal.New(journal.Options{
		Bucket: c.store, Owner: prefix.NewKeeper(c.store, oldCluster), Broker: c, BrokerID: id, Secret: oldSecret,
		Security: security, Interval: func() time.Duration { return time.Second }, Logger: quiet,
		Settings: safeguard.Of(static, nil),
	})
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func setting(scope config.Scope, resource, name, value string) *record.Record {
	return record.Of(&record.Config{ResourceType: int32(scope), ResourceName: resource, Name: name, Value: &value})
}

func (c *lostCluster) apply(records ...*record.Record) {
	c.img, _ = c.img.Apply(c.img.Offset()+1, 1, records)
}

func (c *lostCluster) Image() *image.Image { return c.img }

func (c *lostCluster) Leadership(p protocol.TopicIDPartition, _ protocol.LeaderEpoch) (journal.Log, error) {
	return c.logs[p.ID], nil
}

func (c *lostCluster) DeleteRetention(protocol.TopicIDPartition) (time.Duration, error) {
	return time.Hour, nil
}

func (c *lostCluster) flush() { check(c.t, c.journal.Flush(c.t.Context())) }

func (c *lostCluster) builder(topic string, producer protocol.ProducerID) *batch.Builder {
	b := batch.NewBuilder()
	b.BaseOffset, b.LeaderEpoch = c.logs[topicIDs[topic]].end, 7
	if producer != protocol.NoProducerID {
		b.ProducerID, b.ProducerEpoch, b.Transactional = producer, 3, true
	}
	return b
}

func (c *lostCluster) write(topic string, producer protocol.ProducerID, r runtime.Record) {
	b := c.builder(topic, producer)
	b.Add(0, r.Key, r.Value)
	c.logs[topicIDs[topic]].append(b)
}

func (c *lostCluster) commit(producer protocol.ProducerID, id, topic string, offset int64) {
	key := kmsg.OffsetCommitKey{Version: 1, Group: id, Topic: topic}
	value := kmsg.OffsetCommitValue{Version: 3, Offset: offset, LeaderEpoch: 7}
	c.write(group.Topic, producer, runtime.Record{Key: key.AppendTo(nil), Value: value.AppendTo(nil)})
}

func (c *lostCluster) endTransaction(producer protocol.ProducerID, how batch.MarkerType) {
	b := c.builder(group.Topic, producer)
	b.Control = true
	b.AddMarker(0, batch.Marker{Type: how, CoordinatorEpoch: 9})
	c.logs[topicIDs[group.Topic]].append(b)
}

// sharePosition writes Kafka's share snapshot without state batches.
func (c *lostCluster) sharePosition(group, topic string, start uint64) {
	id := topicIDs[topic]
	key := append(append(append([]byte{0, 0, 0, byte(len(group))}, group...), id[:]...), 0, 0, 0, 0)
	value := append(binary.BigEndian.AppendUint64(make([]byte, 14), start), append(make([]byte, 16), 1, 0)...)
	c.write(state.Topic, protocol.NoProducerID, runtime.Record{Key: key, Value: value})
}

func (c *lostCluster) options(disk vfs.FS) Options {
	return Options{
		Bucket: c.store, URL: "s3://bucket/prefix", FS: disk, Data: dataDir, NodeID: 1, Logger: quiet,
		Waiting: func(time.Duration) {},
	}
}

// memoryLog has one record in each batch.
type memoryLog struct {
	batches            map[protocol.Offset][]byte
	start, tiered, end protocol.Offset
	epochs             []checkpoint.Epoch
}

func (l *memoryLog) append(b *batch.Builder) {
	if l.batches == nil {
		l.batches = map[protocol.Offset][]byte{}
	}
	l.batches[l.end] = b.Build(nil)
	l.end++
}

func (l *memoryLog) Unused() (protocol.Offset, bool) { return 0, false }

func (l *memoryLog) Offsets() (log.Offsets, error) {
	return log.Offsets{LogStart: l.start, HighWatermark: l.end, LogEnd: l.end}, nil
}

func (l *memoryLog) Read(from protocol.Offset, _ []byte) ([]byte, error) { return l.batches[from], nil }

// directory is what a node finds in a restored data directory.
type directory struct {
	img     *image.Image
	ends    map[string]protocol.Offset
	commits *offsets.Store
	shares  *state.Replay
	catalog *catalog.Replay
}

func readDirectory(t *testing.T, disk vfs.FS) *directory {
	t.Helper()
	d := &directory{img: image.Empty(), ends: map[string]protocol.Offset{}, commits: offsets.New(timeline.New()),
		shares: state.NewReplay(), catalog: catalog.NewReplay()}
	store, err := log.OpenStore(log.StoreOptions{FS: disk, Dirs: []string{dataDir}, Logger: quiet})
	check(t, err)
	defer func() { check(t, store.Close()) }()
	l, err := store.Open(protocol.TopicPartition{Topic: protocol.MetadataTopic}, protocol.MetadataTopicID,
		controller.LogConfig(), log.NopObserver{})
	check(t, err)
	quorum, err := raftlog.Open(raftlog.Options{Log: l, FS: disk, Dir: dataDir + "/" + quorumDir, Logger: quiet})
	check(t, err)
	check(t, quorum.ReadSnapshot(func(list []byte) (err error) {
		d.img, _, err = d.img.ApplyList(protocol.Offset(quorum.SnapshotMetadata().GetIndex()), 0, list)
		return err
	}))
	check(t, quorum.Close())
	for name, id := range topicIDs {
		l, err := store.Open(protocol.TopicPartition{Topic: name}, id, log.DefaultConfig(), log.NopObserver{})
		check(t, err)
		d.ends[name] = l.LogEndOffset()
		for at := l.LogStartOffset(); at < l.LogEndOffset(); {
			var found log.ReadResult
			check(t, l.Fetch(log.ReadOptions{From: at, AtLeastOne: true, Checked: true}, l.LogEndOffset(), &found))
			b, err := found.AppendBatches(nil)
			check(t, err)
			var h batch.Header
			check(t, batch.ParseHeader(b, &h))
			check(t, d.apply(name, &h, b))
			at = h.NextOffset()
		}
	}
	return d
}

func (d *directory) apply(topic string, h *batch.Header, b []byte) error {
	switch topic {
	case group.Topic:
		return group.ReplayOffsets(d.commits, h, b, nil)
	case catalog.Topic:
		return d.catalog.ApplyBatch(b)
	}
	return runtime.EachRecord(b, d.shares.Apply)
}
