package main

import (
	"encoding/json"
	"fmt"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// produceAged writes four records with timestamps of two days ago, and six with the present time.
func (b broker) produceAged(t *testing.T, topic string) {
	t.Helper()
	cl, err := kgo.NewClient(kgo.SeedBrokers(b.address), kgo.AllowAutoTopicCreation(),
		kgo.MetadataMinAge(10*time.Millisecond), kgo.UnknownTopicRetries(1000))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	var records []*kgo.Record
	for i := range 10 {
		r := &kgo.Record{Topic: topic, Key: []byte("k"), Value: []byte("v")}
		if i < 4 {
			r.Timestamp = time.Now().Add(-48 * time.Hour)
		}
		records = append(records, r)
	}
	if err := cl.ProduceSync(t.Context(), records...).FirstErr(); err != nil {
		t.Fatal(err)
	}
}

func TestAScriptIsToldWhatAChangeDeletes(t *testing.T) {
	b := startBroker(t)
	const finishThree = "queue create T; group reset T --to 3; "
	for i, c := range [][2]string{
		{"config set topic/T retention.ms=0", "up to 10 of 10 records in topic T: retention.ms keeps less than before"},
		{"config set topic/T retention.ms=1d", ""},
		{"config unset topic/T retention.ms", ""},
		{"config set topic/T retention.bytes=0", "about 10 of 10"},
		{"config set topic/T retention.bytes=1000000", ""},
		{"config set topic/T retention.ms=3d retention.bytes=0", "about 10 of 10"},
		{"topic alter T --set cleanup.policy=compact", "up to 10 of 10"},
		{"config set topic/T cleanup.policy=compact retention.ms=0; topic alter T --unset cleanup.policy",
			"up to 10 of 10"},
		{"config set topic/T remote.storage.enable=true; config set topic/T retention.bytes=0", "about 10 of 10"},
		{"config set topic/T remote.storage.enable=true; " +
			"config set topic/T remote.storage.enable=false remote.log.delete.on.disable=true", ""},
		{"topic trim T --before-offset 3", "the trim deletes up to 3 of 10"},
		{"queue create T --retention until-finished", ""},
		{"queue create T --retention until-finished --filter a='b'", "up to 10 of 10"},
		{finishThree + "queue create T --retention until-finished", "up to 3 of 10"},
		{finishThree + "config set group/T ottla.share.filter=a='b'", "up to 7 unfinished records"},
		{"queue create T --retention until-finished; group reset T --to end", "deletes up to 10 records"},
		{"config set cluster log.retention.ms=3d", ""},
		{"config set broker/1 log.retention.ms=0", "records in topics"},
		{"config set broker/1 log.retention.ms=1d; config set cluster log.retention.ms=0", ""}, // the broker has its own
		{"config unset broker/1 log.retention.ms", "records in topics"},
		{"config set cluster ottla.backup.enable=true ottla.backup.retention.ms=2d", ""},
		{"config set cluster ottla.backup.retention.ms=1h", "a backup holds from more than 1h ago"},
		{"storage flush; config unset cluster ottla.backup.enable; config set cluster ottla.backup.retention.ms=9m", "9m"},
	} {
		named := strings.NewReplacer("T", fmt.Sprint("t", i)).Replace
		b.produceAged(t, named("T"))
		var out string
		for line := range strings.SplitSeq(named(c[0]), ";") {
			out = b.says(t, "", line)
		}
		if !strings.Contains(out, named(c[1])) || (c[1] == "" && strings.Contains(out, "the change")) {
			t.Errorf("%s: want %q in:\n%s", c[0], c[1], out)
		}
	}
	if out := b.failsWith(t, "config set topic/t1 retention.ms=7 segment.ms=soon", "INVALID_CONFIG"); out != "" {
		t.Errorf("a refused change says %q", out)
	}
}

func TestAUserWhoMayNotCountCanStillChangeConfigs(t *testing.T) {
	b := startSecuredBroker(t)
	b.admin("produce orders")
	u := newQueueUser(b, "alice", "alter-configs topic/orders cluster")
	for line, want := range map[string]string{
		"config set topic/orders retention.bytes=5": "may delete records of topic orders",
		"config set cluster log.retention.ms=1h":    "are not counted",
	} {
		if out := u.must(u.as(u.name, u.password, line)...); !strings.Contains(out, want) {
			t.Errorf("ottla %s: %s", line, out)
		}
	}
}

func TestTheConsoleCountsWhatAChangeDeletes(t *testing.T) {
	n := startFailingNode(t)
	defer n.stop(t)
	b := broker{address: n.Addr().String()}
	b.produceAged(t, "orders")
	b.says(t, "", "queue create orders")
	for target, want := range map[string]string{
		"topic/config?name=orders&edit=retention.ms": "up to 10 of 10 records",
		"configs?edit=log.retention.ms":              "up to 10 of 10 records",
		"queue/configs?name=orders":                  "up to 10 unfinished records",
	} {
		_, page := n.browse(t, "/console/"+target, url.Values{"value": {"0"}, "ottla.share.filter": {"a='b'"}})
		if !strings.Contains(page, want) {
			t.Errorf("%s: %s", target, page)
		}
	}
	b.says(t, "", "config get topic/orders retention.ms", "604800000")
}

func TestMergedStreamsStayJSON(t *testing.T) {
	b := startBroker(t)
	b.produceAged(t, "orders")
	b.says(t, "", "queue create orders --retention until-finished")
	for _, line := range []string{
		"topic trim orders --before-offset 1", "group reset orders --to 3", "queue create orders --filter a='b'",
	} {
		if out := b.says(t, "", line+" -o json"); !json.Valid([]byte(out)) {
			t.Errorf("ottla %s: %s", line, out)
		}
	}
}
