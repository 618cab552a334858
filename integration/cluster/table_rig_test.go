package cluster

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla"
	"ottla/internal/iceberg/table"
	"ottla/internal/iceberg/tabletest"
	"ottla/internal/storage/bucket"
	"ottla/internal/storage/status"
	"ottla/log/vfs"
	"ottla/protocol"
	"ottla/protocol/config"
)

const tableStoreURL = "file:///store"

// tableRig is a cluster in a bubble whose nodes share one disk, so that they see the same directory store.
type tableRig struct {
	*mirrorSide
	disk *vfs.Mem
}

// newTableRig starts a cluster with the properties KEY, VALUE, ...
func newTableRig(t *testing.T, nodes int, properties ...string) *tableRig {
	t.Helper()
	r := prepareTableRig(t, nodes, properties...)
	r.startVoters()
	return r
}

func prepareTableRig(t *testing.T, nodes int, properties ...string) *tableRig {
	values := map[string]string{
		"log.retention.check.interval.ms": "1000", "offsets.topic.num.partitions": "1",
		"transaction.state.log.num.partitions": "1",
	}
	for pair := range slices.Chunk(properties, 2) {
		values[pair[0]] = pair[1]
	}
	r := &tableRig{mirrorSide: &mirrorSide{cluster: newCluster(t, nodes)}, disk: vfs.NewMem()}
	r.configure = func(c *ottla.Config) {
		c.FS, c.Storage, c.Properties = r.disk, tableStoreURL, maps.Clone(values)
		c.Data = fmt.Sprint("/data", slices.Index(r.addresses(), c.Listen))
	}
	return r
}

func (r *tableRig) startVoters() {
	r.bootstrap()
	time.Sleep(5 * time.Second) // until all nodes vote
}

func (r *tableRig) check(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *tableRig) setMode(topic, mode string) {
	r.t.Helper()
	change := []kadm.AlterConfig{{Name: config.IcebergMode, Value: &mode}}
	resp, err := r.all.admin(r.t).AlterTopicConfigs(r.t.Context(), change, topic)
	r.check(err)
	r.check(resp[0].Err)
}

// write produces records to the partitions that they name.
func (r *tableRig) write(records ...*kgo.Record) {
	r.t.Helper()
	cl := r.all.client(r.t, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	defer cl.Close()
	r.check(cl.ProduceSync(r.t.Context(), records...).FirstErr())
}

func (r *tableRig) writeValues(topic string, partition int32, values ...string) {
	r.t.Helper()
	var records []*kgo.Record
	for _, v := range values {
		records = append(records, &kgo.Record{Topic: topic, Partition: partition, Value: []byte(v)})
	}
	r.write(records...)
}

// askNode sends a storage request to one broker.
func (r *tableRig) askNode(broker kmsg.Requestor, request status.Request) (answer status.Response, err error) {
	body, err := json.Marshal(request)
	r.check(err)
	req := kmsg.NewPtrDescribeClusterRequest()
	req.UnknownTags.Set(protocol.StorageCommandTag, body)
	resp, err := req.RequestWith(r.t.Context(), broker)
	r.check(err)
	if resp.ErrorCode != 0 {
		return answer, fmt.Errorf("%w: %s", kerr.ErrorForCode(resp.ErrorCode), *cmp.Or(resp.ErrorMessage, new("")))
	}
	resp.UnknownTags.Each(func(tag uint32, value []byte) {
		if tag == protocol.StorageCommandTag {
			r.check(json.Unmarshal(value, &answer))
		}
	})
	return answer, nil
}

// askAll sends a storage request to the brokers in service.
func (r *tableRig) askAll(request status.Request) (answers []status.Response) {
	r.t.Helper()
	cl := r.all.client(r.t, kgo.RequestTimeoutOverhead(5*time.Minute))
	defer cl.Close()
	brokers, err := kadm.NewClient(cl).ListBrokers(r.t.Context())
	r.check(err)
	for _, b := range brokers {
		answer, err := r.askNode(cl.Broker(int(b.NodeID)), request)
		r.check(err)
		answers = append(answers, answer)
	}
	return answers
}

// flush commits all records of a topic.
func (r *tableRig) flush(topic string) {
	r.t.Helper()
	var flushed []status.FlushedTable
	for _, answer := range r.askAll(status.Request{Op: status.FlushTables, Topic: topic}) {
		flushed = append(flushed, answer.FlushedTables...)
	}
	if len(flushed) != 1 || flushed[0].Error != "" {
		r.t.Fatalf("flush of %s: %+v", topic, flushed)
	}
}

// status returns all tables by name, and all their partitions.
func (r *tableRig) status() (tables map[string]status.Table, partitions []status.TablePartition) {
	r.t.Helper()
	tables = map[string]status.Table{}
	for _, answer := range r.askAll(status.Request{Op: status.Describe}) {
		for _, t := range answer.Broker.Tables {
			tables[t.Name] = t
		}
		partitions = append(partitions, answer.Broker.TablePartitions...)
	}
	return tables, partitions
}

func (r *tableRig) store() table.Store {
	b, err := bucket.Open(bucket.Config{URL: tableStoreURL, FS: r.disk})
	r.check(err)
	return table.Store{Bucket: b, URL: tableStoreURL}
}

// rows returns the rows of a table and of its side table, by partition and offset.
func (r *tableRig) rows(name string) (main, side []tabletest.Row) {
	r.t.Helper()
	tables, _ := r.status()
	directory, found := strings.CutPrefix(tables[name].Location, tableStoreURL+"/")
	if !found {
		r.t.Fatalf("table %s has no location: %+v", name, tables)
	}
	read := func(directory string) []tabletest.Row {
		rows, err := tabletest.Announced(r.t.Context(), r.store(), directory)
		r.check(err)
		slices.SortFunc(rows, func(a, b tabletest.Row) int {
			return cmp.Or(cmp.Compare(a["partition"].Int, b["partition"].Int), cmp.Compare(a["offset"].Int, b["offset"].Int),
				slices.Compare(a["value"].Bytes, b["value"].Bytes))
		})
		return rows
	}
	return read(directory), read(directory + "-errors")
}

// expectValues checks the column value of a table.
func (r *tableRig) expectValues(name string, want ...string) {
	r.t.Helper()
	var got []string
	rows, _ := r.rows(name)
	for _, row := range rows {
		got = append(got, string(row["value"].Bytes))
	}
	if !slices.Equal(got, want) {
		r.t.Fatalf("table %s has %q, want %q", name, got, want)
	}
}
