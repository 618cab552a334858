package main

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin/groupadmin"
)

// says runs a command line whose words have no spaces, and checks that its output has each of want.
func (b broker) says(t *testing.T, in, line string, want ...string) string {
	t.Helper()
	out := b.ottla(t, in, strings.Fields(line)...)
	for _, w := range want {
		if !strings.Contains(strings.Join(strings.Fields(out), " "), w) {
			t.Errorf("ottla %s does not say %q:\n%s", line, w, out)
		}
	}
	return out
}

func (b broker) refuses(t *testing.T, line, want string) {
	t.Helper()
	_, err := run(t.Context(), strings.NewReader(""), append(strings.Fields(line), "-b", b.address)...)
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("ottla %s: got %v, want %q", line, err, want)
	}
}

func (b broker) queue(t *testing.T, name string) *groupadmin.Queue {
	t.Helper()
	var q groupadmin.Queue
	if err := json.Unmarshal([]byte(b.says(t, "", "queue describe -o json "+name)), &q); err != nil {
		t.Fatal(err)
	}
	return &q
}

func TestQueueCommands(t *testing.T) {
	b := startBroker(t)
	for name, test := range map[string]func(*testing.T, broker){
		"a mistake leaves nothing behind":     queueMistakes,
		"create again changes only its flags": queueCreateAgain,
		"describe and explain":                queueDescribeAndExplain,
		"redrive sends each copy once":        queueRedriveCopies,
		"redrive reads what a position names": queueRedrivePositions,
		"redrive ignores a recreated topic":   queueRedriveRecreatedTopic,
		"redrive sends a record of headers":   queueRedriveHeadersOnly,
		"redrive allows for a fast clock":     queueRedriveFastClock,
		"unblock retries or skips":            queueUnblock,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, b)
		})
	}
}

func queueMistakes(t *testing.T, b broker) {
	for line, want := range map[string]string{
		"queue create bad --filter region=eu":       "at position 8",
		"queue create bad --max-deliveries 0":       "must be at least 1",
		"queue create bad --lock-duration 13h":      "must be in the range 15000 to 43200000",
		"queue create bad --backoff -1s":            "must not be negative",
		"queue create bad --dead-letter-topic dead": `must start with "dlq."`,
		"queue describe bad":                        "no share group has this name",
		"queue redrive bad":                         "no share group has this name",
		"produce bad --priority 10":                 "use 0 to 9",
		"produce bad --delay 1m --ttl 1s":           "expire before they are due",
		"consume bad --share":                       "the topic does not exist",
		"consume bad --ack reject":                  "--ack needs --share",
	} {
		b.refuses(t, line, want)
	}
	if out := b.says(t, "", "topic list") + b.says(t, "", "config list group/bad"); strings.Contains(out, "bad") ||
		strings.Contains(out, "earliest") {
		t.Errorf("left behind:\n%s", out)
	}
}

func queueCreateAgain(t *testing.T, b broker) {
	b.says(t, "", "queue create again --topic other --no-dead-letters --max-backoff 1m --delay=false")
	b.refuses(t, "produce other --delay 1h", "every queue of topic other would ignore it")
	b.refuses(t, "produce other --priority 9", "every queue of topic other would ignore it")
	b.says(t, "a\nb\n", "produce other --header ottla.delay.ms=3600000")
	b.says(t, "", "consume other --share --group again --count 1", "a")
	b.says(t, "", "queue create again --priority --lock-duration 12h --max-deliveries 1000")
	q := b.queue(t, "again")
	if q.Configs["share.release.backoff.mode"] != "exponential" || q.Configs["ottla.share.priority.enable"] != "true" ||
		q.Configs["ottla.share.delay.enable"] != "false" ||
		q.DeadLetterTopic != "" || len(q.Partitions) != 1 || q.Partitions[0].Status.StartOffset != 1 {
		t.Errorf("%+v", q)
	}
	b.says(t, "", "queue list", "again")
	b.says(t, "", "queue delete again")
	b.refuses(t, "queue describe again", "no share group has this name")
}

func queueDescribeAndExplain(t *testing.T, b broker) {
	b.says(t, "", "queue create never")
	b.says(t, "job\n", "produce never --header ottla.delay.ms=9223372036854775807")
	if out := b.says(t, "", "consume never --share --exit-at-end"); out != "" {
		t.Errorf("consumed %q", out)
	}
	b.says(t, "", "queue explain never --offset 0", "Its delay never ends")

	b.says(t, "", "queue create mail --delay --order key", "mail mail dlq.mail mail,dlq.mail")
	if out := b.says(t, "late\n", "produce mail --key k --delay 1h"); strings.Contains(out, "warning") {
		t.Error(out)
	}
	b.says(t, "k:behind\nj:free\n", "produce mail --key-separator :")
	if out := b.says(t, "", "consume mail --share --exit-at-end"); out != "free\n" {
		t.Errorf("consumed %q", out)
	}
	b.says(t, "new\n", "produce mail")
	b.says(t, "", "queue describe mail", "holds 0 dead letters", "mail 0 0 4 1 1 1 0")
	b.says(t, "", "queue explain mail", "no consumers, and a backlog of 1 record", "Key order holds back 1 record",
		"offset 0 of mail-0", "it is due at")
	b.says(t, "", "queue explain mail --offset 1", "Offset 1 of mail-0", `--partition 0 --offset 0"`)
	b.says(t, "", "queue explain mail --key k", "offset 0 of mail-0")
	b.says(t, "", "queue explain mail --key j", "No unfinished record has this key")
	b.says(t, "", "queue explain mail --offset 99", "No partition has this offset")
}

func queueRedriveCopies(t *testing.T, b broker) {
	b.says(t, "", "queue create jobs --partitions 2 --ttl")
	b.says(t, "1\n2\n3\n", "produce jobs --partition 1 --key k --header trace=t --ttl 1h")
	b.says(t, "", "consume jobs --share --count 3 --ack reject")
	b.says(t, "", "consume dlq.jobs --count 3") // waits for them
	b.says(t, "", "queue redrive jobs --dry-run", "Would send 3 dead letters to jobs")
	b.says(t, "", "queue redrive jobs --count 1", "Sent 1 dead letter")
	b.says(t, "", "queue redrive jobs", "Sent 2 dead letters")
	b.says(t, "", "queue redrive jobs", "No dead letters")
	out := b.says(t, "", "consume jobs --share --exit-at-end -o json", `"partition":1,"offset":5`,
		`"key":"k","value":"3","headers":[{"key":"trace","value":"t"},{"key":"ottla.redrive.group","value":"jobs"}]`)
	if q := b.queue(t, "jobs"); strings.Count(out, "\n") != 3 || *q.DeadLetters != 0 {
		t.Errorf("%d dead letters are left, after\n%s", *q.DeadLetters, out)
	}
	if out := b.says(t, "", "queue list"); strings.Contains(out, "redrive") {
		t.Error(out)
	}

	const forged = "produce dlq.jobs -H __dlq.errors.partition=0 -H __dlq.errors.offset=0 -H __dlq.errors.topic=secrets "
	b.says(t, "of another group\n", forged+"-H __dlq.errors.group=other")
	b.says(t, "forged\n", forged+"-H __dlq.errors.group=jobs")
	b.refuses(t, "queue redrive jobs", "which the queue does not consume")
	b.says(t, "", "topic create elsewhere")
	b.says(t, "", "queue redrive jobs --to elsewhere", "Sent 1 dead letter to elsewhere")
}

func queueRedrivePositions(t *testing.T, b broker) {
	b.says(t, "", "queue create slim --config errors.deadletterqueue.copy.record.enable=false")
	b.says(t, "gone\nkept\n", "produce slim")
	b.says(t, "", "consume slim --share --count 2 --ack reject")
	b.says(t, "", "consume dlq.slim --count 2 -o json", `"value":null`)
	cl, err := kgo.NewClient(kgo.SeedBrokers(b.address))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	deleted, err := kadm.NewClient(cl).DeleteRecords(t.Context(), kadm.OffsetsList{{Topic: "slim", At: 1}}.Offsets())
	if err != nil || deleted.Error() != nil {
		t.Fatal(deleted, err)
	}
	b.says(t, "", "queue redrive slim", "Sent 1 dead letter", "the original is gone: slim-0@0")
	b.says(t, "", "queue redrive slim", "No dead letters")
	b.says(t, "", "consume slim --share --count 1", "kept")
}

func (b broker) produceRecord(t *testing.T, r *kgo.Record) {
	t.Helper()
	cl, err := kgo.NewClient(kgo.SeedBrokers(b.address))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	if err := cl.ProduceSync(t.Context(), r).FirstErr(); err != nil {
		t.Fatal(err)
	}
}

func queueRedriveRecreatedTopic(t *testing.T, b broker) {
	b.says(t, "", "queue create reborn --config errors.deadletterqueue.copy.record.enable=false")
	b.says(t, "old\n", "produce reborn")
	b.says(t, "", "consume reborn --share --count 1 --ack reject")
	b.says(t, "", "consume dlq.reborn --count 1")
	b.says(t, "", "topic delete reborn")
	b.says(t, "", "queue create reborn")
	b.says(t, "unrelated\n", "produce reborn")
	b.says(t, "", "queue redrive reborn", "No dead letters", "the original is gone: reborn-0@0")
}

func queueRedriveFastClock(t *testing.T, b broker) {
	b.says(t, "", "queue create ahead --config errors.deadletterqueue.copy.record.enable=false")
	b.says(t, "first\n", "produce ahead")
	b.produceRecord(t, &kgo.Record{Topic: "ahead", Value: []byte("second"), Timestamp: time.Now().Add(time.Minute)})
	b.says(t, "", "consume ahead --share --count 2 --ack reject")
	b.says(t, "", "consume dlq.ahead --count 2")
	b.says(t, "", "queue redrive ahead", "Sent 2 dead letters")
}

func queueRedriveHeadersOnly(t *testing.T, b broker) {
	b.says(t, "", "queue create signals")
	b.produceRecord(t, &kgo.Record{Topic: "signals", Headers: []kgo.RecordHeader{{Key: "id", Value: []byte("7")}}})
	b.says(t, "", "consume signals --share --count 1 --ack reject")
	b.says(t, "", "consume dlq.signals --count 1")
	b.says(t, "", "topic delete signals")
	b.says(t, "", "queue create signals")
	b.says(t, "", "queue redrive signals", "Sent 1 dead letter")
	b.says(t, "", "consume signals --share --count 1 -o json", `"value":null,"headers":[{"key":"id","value":"7"}`)
}

func queueUnblock(t *testing.T, b broker) {
	b.says(t, "", "queue create pay --on-failure block")
	b.says(t, "first\nsecond\n", "produce pay --key k")
	b.refuses(t, "queue unblock pay --key k --skip", "no such record has failed")
	b.says(t, "", "consume pay --share --count 1 --ack reject", "first")
	b.says(t, "", "queue explain pay", "Keys are blocked by 1 record", "ottla queue unblock pay")
	b.says(t, "", "queue unblock pay --key k --retry", "pay 0 0 true")
	b.says(t, "", "consume pay --share --count 1 --ack reject", "first")
	b.says(t, "", "queue unblock pay --offset 0 --skip", "pay 0 0 false")
	b.says(t, "", "consume pay --share --count 1", "second")
	b.says(t, "", "consume dlq.pay --count 1", "first")
}
