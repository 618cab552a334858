package cluster

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/admin/accessadmin"
	"ottla/internal/admin/trashadmin"
	"ottla/internal/meta/partitioner"
	"ottla/internal/meta/team"
	"ottla/internal/meta/topicrestore"
	"ottla/log/batch"
	"ottla/protocol/config"
)

// staleProducer has acks=0, never refreshes its metadata, and never looks whether a connection has ended.
type staleProducer struct {
	r       repartitionRig
	topic   string
	leaders []net.Conn // by partition
	sent    []string
}

func (r repartitionRig) newStaleProducer(topic string) *staleProducer {
	p, conns := &staleProducer{r: r, topic: topic}, map[int32]net.Conn{}
	topics, err := r.nodes[0].admin(r.t).ListTopics(r.t.Context(), topic)
	r.check(err)
	for _, partition := range topics[topic].Partitions.Sorted() {
		if conns[partition.Leader] == nil {
			conn, err := r.network.Dial(r.t.Context(), "tcp", r.address(int(partition.Leader)-1))
			r.check(err)
			r.t.Cleanup(func() { conn.Close() })
			conns[partition.Leader] = conn
		}
		p.leaders = append(p.leaders, conns[partition.Leader])
	}
	return p
}

// send writes one record for each of twelve keys, with a batch for each partition.
func (p *staleProducer) send(codec batch.Codec) {
	builders := map[int32]*batch.Builder{}
	for _, key := range strings.Split("abcdefghijkl", "") {
		to, value := partitioner.Java.Partition([]byte(key), len(p.leaders)), fmt.Sprintf("%04d", len(p.sent))
		if builders[to] == nil {
			builders[to] = batch.NewBuilder()
			builders[to].Codec = codec
		}
		builders[to].Add(time.Now().UnixMilli(), []byte(key), []byte(value))
		p.sent = append(p.sent, value)
	}
	for to, b := range builders {
		p.sendBatch(to, b)
	}
}

func (p *staleProducer) sendBatch(to int32, b *batch.Builder) {
	req := &kmsg.ProduceRequest{Version: 8, Topics: []kmsg.ProduceRequestTopic{
		{Topic: p.topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: to, Records: b.Build(nil)}}},
	}}
	_, err := p.leaders[to].Write(kmsg.NewRequestFormatter().AppendRequest(nil, req, 0))
	p.r.check(err)
}

// expectAllStored checks that each record is there once, in its key's partition and in order.
func (p *staleProducer) expectAllStored(partitions int) {
	p.r.t.Helper()
	time.Sleep(5 * time.Second) // of virtual time, which passes once the brokers have handled the requests
	p.r.expectPlaced(partitions, p.sent...)
	byKey := map[string][]string{}
	for _, record := range p.r.committedRecords() {
		byKey[string(record.Key)] = append(byKey[string(record.Key)], string(record.Value))
	}
	for key, values := range byKey {
		same(p.r.t, "key "+key+" is in order", slices.IsSorted(values), true)
	}
}

func TestAProducerWithoutAcksLosesAndMisplacesNothingInARepartition(t *testing.T) {
	for _, partitions := range []int{7, 2} {
		t.Run(strconv.Itoa(partitions), func(t *testing.T) {
			withRepartition(t, 3, func(t *testing.T, r repartitionRig) {
				r.createTopic("t", 5)
				time.Sleep(2 * time.Second) // until the partitions have leaders
				p := r.newStaleProducer("t")
				p.send(batch.None)
				job := r.copyTo(partitions)
				time.Sleep(2 * time.Second)

				r.askToFinish(topicrestore.Finish{})
				for r.partitions() != partitions {
					time.Sleep(20 * time.Millisecond)
				}
				time.Sleep(100 * time.Millisecond) // every broker knows of the swap, which takes longer
				p.send(batch.Gzip)
				same(t, "the outcome", r.outcome(job), "")
				time.Sleep(2 * time.Second)
				p.send(batch.None)
				p.expectAllStored(partitions)

				r.swap(replacing) // the undo
				p.sent = p.sent[:12]
				p.leaders = slices.Repeat(p.leaders[:1], partitions) // as if it had learned of the repartition
				p.send(batch.Zstd)
				p.expectAllStored(5)
			})
		})
	}
}

func TestRedirectedRecordsCountForTheRateOfTheirTeam(t *testing.T) {
	withMerge(t, 1, func(t *testing.T, m mergeRig) {
		const topic = "pay.orders"
		r, ctx := repartitionRig{m, m.all.client(t)}, t.Context()
		r.createTopic(topic, 5)
		p := r.newStaleProducer(topic)
		job, err := trashadmin.AskRepartition(ctx, r.cl, topic,
			topicrestore.RepartitionRequest{Partitions: 2, Partitioner: partitioner.Java})
		r.check(err)
		time.Sleep(5 * time.Second) // until the copy is ready
		finish := topicrestore.RepartitionRequest{Finish: &topicrestore.Finish{}}
		_, err = trashadmin.AskRepartition(ctx, r.cl, topic, finish)
		r.check(err)
		same(t, "the outcome", r.outcome(job), "")
		limited := team.Team{Name: "payments", Prefix: "pay.", Owners: []string{"User:owner"}, ProduceRate: 1024}
		r.check(accessadmin.ChangeTeam(ctx, r.cl, team.TeamChange{To: &limited}))

		b := batch.NewBuilder()
		b.Add(time.Now().UnixMilli(), nil, make([]byte, 10<<10))
		for range 5 {
			p.sendBatch(4, b)
		}
		storedAfter := func(wait time.Duration) int64 {
			time.Sleep(wait)
			ends, err := kadm.NewClient(r.cl).ListEndOffsets(ctx, topic)
			r.check(errors.Join(err, ends.Error()))
			return ends[topic][0].Offset
		}
		same(t, "some records wait", storedAfter(5*time.Second) < 5, true)
		same(t, "the records", storedAfter(2*time.Minute), int64(5))
	}, config.AuthorizerClass, config.StandardAuthorizer, config.SuperUsers, "User:ANONYMOUS")
}
