package main

import (
	"encoding/binary"
	"encoding/json"
	"hash/crc32"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/admin/usageadmin"
	measures "ottla/internal/meta/report"
)

func TestTopNamesUsersAndFollowsTheACLs(t *testing.T) {
	b := startSecuredBroker(t)
	b.admin("topic create orders")
	b.admin("topic create salaries")
	password, _, _ := strings.Cut(b.admin("user create alice"), " ")
	b.admin("acl allow alice read,write topic/orders")
	b.must(b.as("alice", password, "produce orders")...)
	b.must(b.as("alice", password, "consume orders --exit-at-end")...)
	b.admin("produce salaries")
	b.fails("rejected the credentials", b.as("alice", "wrong", "topic list")...)
	b.fails("no ACL allows you that on the cluster", b.as("alice", password, "top")...)
	b.must(b.as("alice", password, "top --by key --topic orders")...)
	b.admin("acl allow alice describe topic/secrets")
	b.admin("produce secrets")
	b.fails("cannot read topic secrets", b.as("alice", password, "top --by key --topic secrets")...)
	b.admin("acl allow alice describe cluster")

	for _, flags := range []string{"", "--by topic", "--by address", "--output json"} {
		if out := b.must(b.as("alice", password, "top "+flags)...); strings.Contains(out, "salaries") {
			t.Errorf("top %s shows a hidden topic:\n%s", flags, out)
		}
	}
	var v topView
	if err := json.Unmarshal([]byte(b.must(b.as("alice", password, "top --output json")...)), &v); err != nil {
		t.Fatal(err)
	}
	if !slices.ContainsFunc(v.Clients, func(r usageadmin.Row) bool { return r.User == "alice" && r.Software != "" }) {
		t.Errorf("clients %+v", v.Clients)
	}
	at := slices.IndexFunc(v.Topics, func(r usageadmin.Row) bool { return r.Topic == "orders" })
	if at < 0 {
		t.Fatalf("topics %+v", v.Topics)
	}
	orders := v.Topics[at]
	orders.Rates.Add(orders.Earlier) // on a slow machine, the window has passed
	if orders.Rates[measures.UsedRecordsOut] == 0 || orders.Size == nil || *orders.Size == 0 {
		t.Errorf("orders %+v", orders)
	}
}

func TestTopShowsEveryKindOfKeySafely(t *testing.T) {
	b := startBroker(t)
	b.says(t, "", "topic create t -p 2")
	b.says(t, "", "top --by key --topic t", "Sampled 0 of about 0 committed records")
	b.says(t, `"string"`, "schema register name -")
	b.says(t, `"ann"|v`, "produce t -p 0 -K | --key-schema name")
	long := strings.Repeat("k", 1000)
	for _, key := range []string{"", "(null)", "\x1b[2J", "\xff\x01", "\x00\x00\x00\x00\x09x", long + "1", long + "2"} {
		b.produceRecord(t, &kgo.Record{Topic: "t", Key: append([]byte{}, key...)})
	}
	b.writeTransactions(t, "t") // without keys
	out := b.says(t, "", "top --by key --topic t", "Sampled 9 of about 9 committed records in the topic",
		`(decoded) "ann" 0 1 11 %`, "(empty)", `(text) "(null)"`, `"\x1b[2J"`, "(hex) ff01", "(hex) 000000000978",
		"Open transactions hide")
	if strings.Count(out, "k… (1001 bytes)") != 2 || !strings.Contains(out, "\n(null) ") {
		t.Errorf("the long keys or the null key are wrong:\n%s", out)
	}
	b.says(t, "", "top --by key --topic t -o json",
		`"key": null`, `"base64": "/wE="`, `"decoded_key": "ann"`, `"key_bytes": 1001`, `"sampled_records": 9`)
	b.refuses(t, "top --by key", "needs --topic")
	b.refuses(t, "top --topic t", "needs --by partition or --by key")
	b.refuses(t, "top --by key --topic none", "does not exist")
	b.refuses(t, "top --by partition --topic none", "does not exist")
}

func TestTheLiveTableFitsTheScreen(t *testing.T) {
	got := fitScreen("A long sentence.\nONE  TWO  THREE\n1  2\n3  4\n", 10, 5)
	if want := "A long sen\ntence.\nONE  TWO  \n1  2\n"; got != want {
		t.Errorf("%q", got)
	}
}

func TestExplainNamesATransactionThatBlocksTheGroup(t *testing.T) {
	b := startBroker(t)
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	b.ottla(t, "", "topic", "create", "orders", "-p", "1")
	b.ottla(t, "first\n", "produce", "orders")
	cl, err := kgo.NewClient(kgo.SeedBrokers(b.address), kgo.TransactionalID("checkout 1"))
	check(err)
	defer cl.Close()
	check(cl.BeginTransaction())
	check(cl.ProduceSync(t.Context(), &kgo.Record{Topic: "orders"}).FirstErr())
	b.ottla(t, "third\n", "produce", "orders")
	explainAt := func(offset int64) string {
		var offsets kadm.Offsets
		offsets.AddOffset("orders", 0, offset, -1)
		check(kadm.NewClient(cl).CommitAllOffsets(t.Context(), "billing", offsets))
		return b.ottla(t, "", "group", "explain", "billing")
	}
	out := explainAt(1)
	for _, want := range []string{"transaction of checkout 1 holds back 2 records in orders-0", "txn abort 'checkout 1'`"} {
		if !strings.Contains(out, want) {
			t.Errorf("%q is missing from:\n%s", want, out)
		}
	}
	if out := explainAt(2); strings.Contains(out, "transaction") {
		t.Errorf("a group that has read past the transaction:\n%s", out)
	}
}

// firstBatch returns the first batch of an idempotent producer, with one empty record.
func firstBatch(producer int64) []byte {
	batch := kmsg.RecordBatch{Magic: 2, ProducerID: producer, NumRecords: 1, Records: []byte{12, 0, 0, 0, 1, 0, 0}}
	b := batch.AppendTo(nil)
	binary.BigEndian.PutUint32(b[8:], uint32(len(b)-12))
	binary.BigEndian.PutUint32(b[17:], crc32.Checksum(b[21:], crc32.MakeTable(crc32.Castagnoli)))
	return b
}

func TestAFloodOfProducerIDsStopsOnlyItsClient(t *testing.T) {
	b := startBroker(t)
	b.ottla(t, "", "topic", "create", "audit", "-p", "1")
	b.ottla(t, "first\n", "produce", "audit")
	cl, err := kgo.NewClient(kgo.SeedBrokers(b.address), kgo.ClientID("cron"))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	topics, err := kadm.NewClient(cl).ListTopics(t.Context(), "audit")
	if err != nil {
		t.Fatal(err)
	}
	flood := kmsg.ProduceRequestTopic{Topic: "audit", TopicID: topics["audit"].ID}
	for id := range int64(76_000) { // a request may name a partition many times
		flood.Partitions = append(flood.Partitions, kmsg.ProduceRequestTopicPartition{Records: firstBatch(1_000_000 + id)})
	}
	// The broker waits this long for the sync, and the client for the response. The race detector needs many seconds.
	req := kmsg.ProduceRequest{TimeoutMillis: 300_000, Topics: []kmsg.ProduceRequestTopic{flood}}
	resp, err := req.RequestWith(t.Context(), cl.SeedBrokers()[0])
	if err != nil {
		t.Fatal(err)
	}
	codes := map[error]int{}
	for _, p := range resp.Topics[0].Partitions {
		codes[kerr.ErrorForCode(p.ErrorCode)]++
	}
	if codes[nil] != 74_999 || codes[kerr.ThrottlingQuotaExceeded] != 1001 {
		t.Errorf("answers %v", codes)
	}
	b.ottla(t, "second\n", "produce", "audit")
	u, err := usageadmin.Read(t.Context(), cl)
	if got := u.BlameProducerIDs("audit"); err != nil || !strings.HasPrefix(got, "Client cron ") {
		t.Errorf("blamed %q, error %v", got, err)
	}
}
