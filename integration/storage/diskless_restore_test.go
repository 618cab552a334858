//go:build storage

package storage

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"ottla/internal/storage/diskless/shared"
	"ottla/internal/storage/restore"
)

const (
	journalInterval = 4 * time.Second
	// journalUpload is the allowance for a journal that is on its way when the disks are lost.
	journalUpload = 2 * time.Second
)

// When the disks are lost, the oldest records are only in range objects, and those of the last three journal
// intervals only in shared objects. The topic "switched" has ordinary batches among those.
func restoreFromSharedObjects(t *testing.T, c *cluster) {
	c.settings["ottla.storage.journal.interval.ms"] = fmt.Sprint(journalInterval.Milliseconds())
	c.formRacks()
	topics := []string{"first", "second", "switched"}
	for _, topic := range topics {
		c.create(topic, 1, diskless)
	}
	producer := c.client(zoneOf(c.Nodes[1]))
	l := c.startLoad(producer, topics...)
	stopTraffic := c.startTransactionsAndJobs(diskless)
	l.awaitMore(t, 100)
	c.Ottla("storage", "flush")
	c.awaitSweep()
	c.Ottla("config", "set", "cluster", "ottla.diskless.sweep.interval.ms=3600000") // a sweep uploads journals early
	unflushed := time.After(3 * journalInterval)
	for _, enable := range []bool{false, true} {
		c.setDiskless(enable, "switched")
		l.awaitMore(t, 20)
	}
	<-unflushed
	lostAt := time.Now()
	c.loseEveryDisk()
	producer.Close()
	l.stop()
	stopTraffic()

	report := c.restoreAndRejoin()
	c.checkTransactionsAndJobs(report, true)
	ends := map[string]int64{}
	for _, p := range report.Partitions {
		if end := int64(p.End); slices.Contains(topics, p.Topic) {
			checkLoss(t, p, l.acked, lostAt)
			c.expect(p.Topic, 0, 0, end)
			c.fill(c.client(), p.Topic, 0, end, end+10)
			ends[p.Topic] = end + 10
		}
	}
	c.Ottla("config", "set", "cluster", "ottla.diskless.sweep.interval.ms=1000")
	c.Ottla("storage", "flush")
	c.awaitNoObjects(shared.KeyPrefix)
	for _, topic := range topics {
		c.expect(topic, 0, 0, ends[topic])
	}
	c.Ottla("storage", "verify", "--deep")
}

// checkLoss wants a partition to lack only records that were acknowledged after its last journal, and within one
// interval of the loss.
func checkLoss(t *testing.T, p restore.Partition, acked []time.Time, lostAt time.Time) {
	t.Helper()
	if p.AsOf == nil || p.LostFrom != p.LostTo {
		t.Fatalf("the restore lists %+v", p)
	}
	lost := acked[min(int(p.End), len(acked)):]
	if len(lost) == 0 {
		return
	}
	span := lostAt.Sub(lost[0])
	t.Logf("%s has lost %d of %d records, those of the last %v", p.Topic, len(lost), len(acked), span)
	if lost[0].Before(*p.AsOf) || span > journalInterval+journalUpload {
		t.Errorf("offset %d was acknowledged at %v, but the restore lists %+v", p.End, lost[0], p)
	}
}
