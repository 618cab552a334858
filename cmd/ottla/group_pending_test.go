package main

import (
	"crypto/tls"
	"crypto/x509"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

// client logs in as the user, and is closed when the test ends.
func (u queueUser) client(options ...kgo.Opt) *kgo.Client {
	u.t.Helper()
	authority, err := os.ReadFile(filepath.Join(u.dir, "ca.pem"))
	if err != nil {
		u.t.Fatal(err)
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(authority)
	cl, err := kgo.NewClient(append(options, kgo.SeedBrokers(u.address), kgo.DialTLSConfig(&tls.Config{RootCAs: roots}),
		kgo.SASL(scram.Auth{User: u.name, Pass: u.password}.AsSha256Mechanism()))...)
	if err != nil {
		u.t.Fatal(err)
	}
	u.t.Cleanup(cl.Close)
	return cl
}

// holdOffsets leaves an offset of the group "ledger" in the topic "payments" pending in the transaction "run-1".
func (u queueUser) holdOffsets() {
	t := u.t
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	cl := u.client(kgo.TransactionalID("run-1"))
	producer, epoch, err := cl.ProducerID(t.Context())
	check(err)
	topics, err := kadm.NewClient(cl).ListTopics(t.Context(), "payments")
	check(err)
	add := kmsg.NewPtrAddOffsetsToTxnRequest()
	add.TransactionalID, add.Group, add.ProducerID, add.ProducerEpoch = "run-1", "ledger", producer, epoch
	check(kadm.NewClient(cl).FindGroupCoordinators(t.Context(), "ledger").Error())
	added, err := add.RequestWith(t.Context(), cl)
	check(err)
	check(kerr.ErrorForCode(added.ErrorCode))
	commit := kmsg.NewPtrTxnOffsetCommitRequest()
	commit.TransactionalID, commit.Group, commit.ProducerID, commit.ProducerEpoch = "run-1", "ledger", producer, epoch
	commit.Topics = []kmsg.TxnOffsetCommitRequestTopic{{
		Topic: "payments", TopicID: topics["payments"].ID,
		Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: 1}},
	}}
	committed, err := commit.RequestWith(t.Context(), cl)
	check(err)
	check(kerr.ErrorForCode(committed.Topics[0].Partitions[0].ErrorCode))
}

func TestExplainNamesTheTransactionWithAGroupsOffsetsWithinTheACLs(t *testing.T) {
	b, n := startSecuredNode(t, nil, "127.0.0.1:0")
	b.admin("produce payments")
	newQueueUser(b, "app", "read,write topic/payments group/ledger txn/run-1").holdOffsets()

	u := newQueueUser(b, "viewer", "describe group/ledger")
	expectHidden := func(name string) {
		t.Helper()
		page := u.sees(n, "group?name=ledger", "", http.StatusOK, "")
		if out := u.must(u.as(u.name, u.password, "group explain ledger -o json")...); strings.Contains(out+page, name) {
			t.Errorf("the user may not see %s:\n%s\n%s", name, out, page)
		}
	}
	expectHidden("payments")
	u.allow("describe topic/payments")
	u.says("group explain ledger", "holds the group's offsets in payments-0")
	expectHidden("run-1")
	u.allow("describe txn/run-1")
	u.says("group explain ledger", "run `ottla txn abort run-1`")
	u.sees(n, "group?name=ledger", "", http.StatusOK, "run-1")
}
