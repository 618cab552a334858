package cluster

import (
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/meta/partitioner"
	"ottla/internal/meta/topicrestore"
	"ottla/log/batch"
)

// staleProducer has acks=0, never refreshes its metadata, and never looks whether a connection has ended.
type staleProducer struct {
	r       repartitionRig
	leaders []net.Conn // by partition
	sent    []string
}

func (r repartitionRig) newStaleProducer() *staleProducer {
	p, conns := &staleProducer{r: r}, map[int32]net.Conn{}
	topics, err := r.nodes[0].admin(r.t).ListTopics(r.t.Context(), "t")
	r.check(err)
	for _, partition := range topics["t"].Partitions.Sorted() {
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
		req := &kmsg.ProduceRequest{Version: 8, Topics: []kmsg.ProduceRequestTopic{
			{Topic: "t", Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: to, Records: b.Build(nil)}}},
		}}
		_, err := p.leaders[to].Write(kmsg.NewRequestFormatter().AppendRequest(nil, req, 0))
		p.r.check(err)
	}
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
				p := r.newStaleProducer()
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
				late := &staleProducer{r: r, leaders: slices.Repeat(p.leaders[:1], partitions), sent: p.sent}
				late.send(batch.Zstd)
				late.expectAllStored(5)
			})
		})
	}
}
