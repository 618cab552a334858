package node

import (
	"hash/crc32"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/admin/groupadmin"
	"ottla/internal/meta/lease"
	"ottla/protocol"
	"ottla/protocol/queueheader"
	"ottla/protocol/sharestatus"
)

// withQueueOfTwoTopics has a queue q of the topics q and secret, whose dead-letter queue is dead.
func withQueueOfTwoTopics(t *testing.T, test func(directoryTest)) {
	withDirectory(t, 1, func(d directoryTest) {
		for _, topic := range []string{"dead", "secret"} {
			_, err := kadm.NewClient(d.kafka).CreateTopic(d.deadline(), 1, 1, nil, topic)
			d.check(err)
		}
		d.create("dead", "", "ok ")
		d.createWithCLI(groupadmin.QueueSpec{Name: "q"})
		d.createWithCLI(groupadmin.QueueSpec{Name: "q", Topic: "secret"})
		d.set("q", redriveTo("dead"), "ok ")
		d.createWithCLI(groupadmin.QueueSpec{Name: "reader", Topic: "q"})
		d.check(d.kafka.ProduceSync(d.deadline(), &kgo.Record{Topic: "secret", Value: []byte("secret")}).FirstErr())
		d.grant(kadm.NewACLs().Allow("User:u").Topics("dead").Groups("dead"), kadm.OpRead)
		test(d)
	})
}

// addLetter writes a letter of q about the first record of secret. Without a value it holds only that position.
func (d directoryTest) addLetter(value []byte) {
	d.Helper()
	d.check(d.kafka.ProduceSync(d.deadline(), &kgo.Record{Topic: "dead", Value: value, Headers: []kgo.RecordHeader{
		{Key: queueheader.DeadLetterGroup, Value: []byte("q")},
		{Key: queueheader.DeadLetterTopic, Value: []byte("secret")},
		{Key: queueheader.DeadLetterPartition, Value: []byte("0")},
		{Key: queueheader.DeadLetterOffset, Value: []byte("0")},
	}}).FirstErr())
}

func TestSQSMoveTasksDoNotCopyARecordThatTheirUserCannotRead(t *testing.T) {
	withQueueOfTwoTopics(t, func(d directoryTest) {
		d.addLetter(nil)
		d.grant(kadm.NewACLs().Allow("User:u").Topics("q"), kadm.OpWrite)
		d.as("u").startMove(`"SourceArn":"@dead"`)
		d.wantTask(5*time.Second, "dead", "FAILED", "only the position")
		d.holds("reader", 0)
	})
}

func TestSQSMoveTasksReturnALetterOfAnotherTopicOnlyToItsQueue(t *testing.T) {
	withQueueOfTwoTopics(t, func(d directoryTest) {
		d.addLetter([]byte("a"))
		d.startMove(`"SourceArn":"@dead"`)
		d.wantTask(5*time.Second, "dead", "COMPLETED", `Moved":1`)
		d.holds("reader", 0)
		d.take("q", "a", lease.Accept)
	})
}

func TestSQSMoveTasksDoNotCompleteAClaimForATopicThatTheirUserCannotWrite(t *testing.T) {
	withQueueOfTwoTopics(t, func(d directoryTest) {
		d.addLetter([]byte("a"))
		const group = protocol.RedrivePrefix + "q"
		start := kadm.OffsetsList{{Topic: "dead"}}.Offsets()
		_, err := kadm.NewClient(d.kafka).AlterShareGroupOffsets(d.deadline(), group, start)
		d.check(err)
		toAllReadersOfQ := crc32.ChecksumIEEE([]byte("{q q false}"))
		claim := sharestatus.Claim{Letters: []int64{0}, Route: toAllReadersOfQ, Partitions: 1}
		partitions := map[protocol.TopicID][]int32{d.queue("dead").TopicID: {0}}
		req := sharestatus.NewRequest(group, partitions, sharestatus.Query{Finish: &sharestatus.Range{}, Claim: &claim})
		resp, err := d.kafka.SeedBrokers()[0].Request(d.deadline(), req)
		d.check(err)
		results, err := sharestatus.ParseResponse(resp.(*kmsg.ShareAcknowledgeResponse))
		d.check(err)
		d.check(results[0].Err)

		d.create("own", "", "ok ")
		d.grant(kadm.NewACLs().Allow("User:u").Topics("own"), kadm.OpWrite)
		d.as("u").startMove(`"SourceArn":"@dead","DestinationArn":"@own"`)
		d.wantTask(5*time.Second, "dead", "FAILED", "another redrive")
		d.holds("reader", 0)
	})
}
