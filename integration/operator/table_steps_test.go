package operator

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin/storageadmin"
	"ottla/internal/iceberg/table"
	"ottla/internal/iceberg/tabletest"
	"ottla/internal/storage/bucket"
	"ottla/protocol/config"
)

// tableModel is the table of ordersTopic.
type tableModel struct {
	from      int64  // the log start offset when it was switched on
	directory string // in the store
}

func (m *migration) enableTable() {
	if !m.promoted {
		m.catchUp()
	}
	orders := m.stream(ordersTopic)
	m.eventually(adviceWorks, noticeWithin, func() error {
		return m.set(&topic{name: ordersTopic}, config.IcebergMode+"="+config.TableKeyValue)
	})
	m.table = &tableModel{from: orders.start}
	m.eventually(adviceWorks, noticeWithin, func() error { // the table has a location from its first commit on
		m.write(m.writable(), orders)
		return m.command("ottla storage flush", commandTimeout, func(ctx context.Context, cl *kgo.Client) error {
			_, flushErr := storageadmin.FlushStorage(ctx, cl, ordersTopic)
			status, err := storageadmin.DescribeStorage(ctx, cl, ordersTopic)
			if err = cmp.Or(flushErr, err); err != nil {
				return err
			}
			for _, t := range status.Tables {
				if directory, found := strings.CutPrefix(t.Location, "file://"+m.store+"/"); found && !t.TopicDeleted {
					m.table.directory = directory
					return nil
				}
			}
			return fmt.Errorf("the tables are %+v", status.Tables)
		})
	})
}

// writable returns a cluster that takes records.
func (m *migration) writable() *history {
	if m.promoted {
		return m.history
	}
	return m.source
}

// deleteRecords sends Kafka's own request, right after a write.
func (m *migration) deleteRecords(at *history) {
	orders := m.stream(ordersTopic)
	m.write(at, orders)
	if !m.promoted {
		m.catchUp() // or the mirror may miss them, like any consumer
	}
	_, end, err := at.bounds(&topic{name: ordersTopic})
	if err != nil {
		return
	}
	offsets := kadm.Offsets{}
	offsets.AddOffset(ordersTopic, 0, end, -1)
	orders.start = end // even if it fails, because its outcome is then not known
	line := fmt.Sprintf("kafka-delete-records.sh  # %s below %d, at the source: %t", ordersTopic, end, at == m.source)
	m.eventually(adviceWorks, noticeWithin, func() error {
		return at.command(line, time.Minute, func(ctx context.Context, cl *kgo.Client) error {
			deleted, err := kadm.NewClient(cl).DeleteRecords(ctx, offsets)
			return cmp.Or(err, deleted.Error())
		})
	})
}

func (m *migration) deleteTopicWithTable() {
	m.write(m.history, m.stream(ordersTopic))
	m.eventually(adviceWorks, noticeWithin, func() error {
		return m.command("kafka-topics.sh --delete", time.Minute, func(ctx context.Context, cl *kgo.Client) error {
			_, err := kadm.NewClient(cl).DeleteTopic(ctx, ordersTopic)
			return err
		})
	})
	m.checkTable()
}

// checkTable runs once the topic is deleted. The table must have each record that the topic has had, once.
func (m *migration) checkTable() {
	url := "file://" + m.store
	b, err := bucket.Open(bucket.Config{URL: url, FS: m.stores})
	m.must(err)
	m.trace.count("tables checked")
	m.eventually(tablesAreWhole, 30*time.Second, func() error {
		rows, err := tabletest.Announced(context.Background(), table.Store{Bucket: b, URL: url}, m.table.directory)
		count := map[string]int{}
		for _, row := range rows {
			count[string(row["value"].Bytes)]++
		}
		for _, r := range m.stream(ordersTopic).records {
			if n := count[r.value]; n > 1 || (n == 0 && r.owed() && r.offset >= m.table.from) {
				return cmp.Or(err, fmt.Errorf("the table has %d rows for %s at offset %d", n, r.value, r.offset))
			}
		}
		return err
	})
}
