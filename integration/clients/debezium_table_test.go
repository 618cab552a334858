//go:build clients

package clients

import (
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/integration/lake"
	"ottla/integration/process"
)

const itemsTopic = "shop.public.items"

// Every tenth note is so large that PostgreSQL leaves it out of the updates that do not change it.
const insertItems = `INSERT INTO items (id, name, price, weight, born, joined, seen, note)
	SELECT i, 'é' || i, i / 7.0, round(i / -3.0, i %% 4), date '1969-01-01' + i,
		timestamp '2024-01-02 03:04:05.678901' + i * interval '1 hour', now(),
		(SELECT string_agg(md5(i || '-' || j), '') FROM generate_series(1, 200) j WHERE i %% 10 = 0)
	FROM generate_series(%d, %d) i;`

// Debezium and its JSON converter have their default settings.
func TestDebeziumFillsAnUpsertTableThroughKilledLeaders(t *testing.T) {
	libs, store := debeziumLibs(t), t.TempDir()
	c := process.NewCluster(t, 3, process.Options{
		Patience: patience, CommandTimeout: patience, HTTP: true,
		ArgsOf: func(*process.Node) []string {
			return process.Set("ottla.storage.url=file://"+store, "ottla.iceberg.commit.interval.ms=200")
		},
	})
	c.Form()
	c.Ottla("topic", "create", itemsTopic, "-p", "3", "--iceberg=schema", "--config", "ottla.iceberg.upsert=true")
	db := startPostgres(t)
	db.execute(t, `CREATE TABLE items (id int PRIMARY KEY, name text, price numeric(12, 2), weight numeric, born date,
		joined timestamp, seen timestamptz, note text);`+fmt.Sprintf(insertItems, 1, 2000))
	worker, url := startConnect(t, libs, c.Brokers(), "")
	createConnector(t, url, db.connector())
	events := newTopicReader(t, c.Nodes[0].Address, itemsTopic, kgo.ReadCommitted())
	events.readUntil(worker, func() bool { return len(events.records) >= 2000 })

	for round, change := range []string{
		"ALTER TABLE items ADD COLUMN stock int; UPDATE items SET stock = id WHERE id % 13 = 0;",
		"UPDATE items SET id = -id WHERE id % 50 = 1;",
		"ALTER TABLE items ALTER id TYPE bigint;", // the keys get other bytes, and so other partitions
		"UPDATE items SET stock = 1 WHERE id % 3 = 0;",
	} {
		seen := len(events.records)
		db.execute(t, change+fmt.Sprintf(insertItems, 2001+500*round, 2500+500*round)+fmt.Sprintf(
			`UPDATE items SET name = name || '!' WHERE id %% 7 = %d; DELETE FROM items WHERE id %% 17 = %[1]d`, round))
		events.readUntil(worker, func() bool { return len(events.records) > seen })
		leader := itemsLeader(t, c, int32(round%3))
		leader.Kill()
		c.Start(leader)
		c.AwaitReady(leader)
	}
	db.execute(t, "DELETE FROM items WHERE id % 101 = 0") // which leaves position deletes in the last snapshot
	// Debezium drops the trailing zeros of a numeric without a scale.
	want := strings.Fields(db.execute(t, `SELECT id, id, name, price, trim_scale(weight), born - date '1970-01-01',
		(extract(epoch FROM joined) * 1e6)::bigint, (extract(epoch FROM seen) * 1e6)::bigint, note, stock FROM items`))
	slices.Sort(want)
	giveUp := time.Now().Add(patience) // for Debezium to catch up
	for i, name := range []string{"pyiceberg", "duckdb", "clickhouse", "spark"} {
		reader := lake.StartReader(t, name)
		got := readItems(t, c, reader)
		for i == 0 && !slices.Equal(got, want) && time.Now().Before(giveUp) {
			got = readItems(t, c, reader)
		}
		if !slices.Equal(got, want) {
			wrong := slices.DeleteFunc(slices.Clone(got), func(row string) bool { return slices.Contains(want, row) })
			t.Errorf("%s has %d rows, and PostgreSQL %d such as %.200s; wrong are %.200q",
				name, len(got), len(want), want[0], wrong[:min(3, len(wrong))])
		}
	}
}

func itemsLeader(t *testing.T, c *process.Cluster, partition int32) *process.Node {
	t.Helper()
	c.Ottla("cluster", "health", "--wait", "1m")
	cl, err := kgo.NewClient(kgo.SeedBrokers(c.Addresses()...))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	topics, err := kadm.NewClient(cl).ListTopics(t.Context(), itemsTopic)
	if err != nil {
		t.Fatal(err)
	}
	leader := topics[itemsTopic].Partitions[partition].Leader
	return c.Nodes[slices.IndexFunc(c.Nodes, func(n *process.Node) bool { return n.NodeID == leader })]
}

// readItems returns the table's rows as psql prints them.
func readItems(t *testing.T, c *process.Cluster, reader *lake.Program) (rows []string) {
	t.Helper()
	c.Ottla("storage", "flush", itemsTopic)
	var result lake.Result
	err := reader.Call(lake.Query{
		Table: "ottla." + itemsTopic, Catalog: map[string]string{"uri": "http://" + c.Nodes[0].HTTP + "/iceberg"},
		S3: lake.S3{Address: c.Nodes[0].HTTP, Region: "us-east-1", AccessKey: "unused", SecretKey: "unused"},
	}, &result)
	if err != nil {
		t.Error(err)
	}
	for _, row := range result.Rows {
		var cells []string
		for name := range strings.FieldsSeq("key_id id name price weight born joined seen note stock") {
			cell := strings.TrimPrefix(fmt.Sprint(row[name]), "<nil>")
			if text, err := hex.DecodeString(cell); err == nil && result.Columns[name] == "binary" { // in ClickHouse
				cell = string(text)
			}
			cells = append(cells, cell)
		}
		rows = append(rows, strings.Join(cells, "|"))
	}
	slices.Sort(rows)
	return rows
}
