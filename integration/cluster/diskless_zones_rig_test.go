package cluster

import (
	"context"
	"net"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla"
)

// zoneRig has three nodes and the diskless topic "t". It counts the bytes between zones, of nodes and clients.
type zoneRig struct {
	*disklessRig
	crossed          atomic.Int64
	leader, follower int // nodes of partition 0; the follower is not the active controller
}

func newZoneRig(t *testing.T, partitions int32, properties ...string) *zoneRig {
	t.Helper()
	r := &zoneRig{disklessRig: prepareDisklessRig(t, 3, properties...)}
	configure := r.configure
	r.configure = func(c *ottla.Config) {
		configure(c)
		c.DialFunc = r.metered(slices.Index(r.addresses(), c.Listen), c.DialFunc)
	}
	r.startVoters()
	r.createDiskless("t", partitions)
	time.Sleep(time.Second)
	r.leader = int(r.partition(kgo.ClientID("plain")).Leader - 1)
	r.follower = r.leader%2 + 1
	return r
}

type zoneDialer = func(ctx context.Context, network, address string) (net.Conn, error)

func (r *zoneRig) metered(zone int, dial zoneDialer) zoneDialer {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		c, err := dial(ctx, network, address)
		if err != nil || address == r.address(zone) {
			return c, err
		}
		return zoneLink{c, &r.crossed}, nil
	}
}

type zoneLink struct {
	net.Conn
	bytes *atomic.Int64
}

func (l zoneLink) Read(b []byte) (int, error) {
	n, err := l.Conn.Read(b)
	l.bytes.Add(int64(n))
	return n, err
}

func (l zoneLink) Write(b []byte) (int, error) {
	l.bytes.Add(int64(len(b)))
	return l.Conn.Write(b)
}

func (r *zoneRig) clientIn(zone int, opts ...kgo.Opt) *kgo.Client {
	return r.nodes[zone].client(r.t, append(opts, inZone(zone), kgo.Dialer(r.metered(zone, r.network.Dial)),
		kgo.DefaultProduceTopic("t"), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.DisableClientMetrics(),
		kgo.ProducerBatchCompression(kgo.NoCompression()))...)
}

// partition returns partition 0 as the first node describes it to a client.
func (r *zoneRig) partition(client kgo.Opt) kmsg.MetadataResponseTopicPartition {
	r.t.Helper()
	req := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: new("t")}}}
	resp, err := req.RequestWith(r.t.Context(), r.nodes[0].client(r.t, client).SeedBrokers()[0])
	r.check(err)
	return resp.Topics[0].Partitions[0]
}

// askIn sends a request to a node, from a client in its zone.
func (r *zoneRig) askIn(zone int, req kmsg.Request, version int16) kmsg.Response {
	r.t.Helper()
	cl := r.clientIn(zone)
	defer cl.Close()
	resp, err := cl.SeedBrokers()[0].Request(r.t.Context(), pinned{req, version})
	r.check(err)
	return resp
}

func (r *zoneRig) describeIn(zone int) kmsg.DescribeTopicPartitionsResponseTopic {
	r.t.Helper()
	req := kmsg.NewPtrDescribeTopicPartitionsRequest()
	req.Topics = []kmsg.DescribeTopicPartitionsRequestTopic{{Topic: "t"}}
	return r.askIn(zone, req, 0).(*kmsg.DescribeTopicPartitionsResponse).Topics[0]
}

// fetchIn fetches partition 0 without a current leader epoch.
func (r *zoneRig) fetchIn(zone int, version int16, offset int64, lastEpoch int32) kmsg.FetchResponseTopicPartition {
	r.t.Helper()
	p, req := kmsg.NewFetchRequestTopicPartition(), kmsg.NewPtrFetchRequest()
	p.FetchOffset, p.LastFetchedEpoch, p.PartitionMaxBytes = offset, lastEpoch, 1<<20
	req.MinBytes, req.MaxWaitMillis = 1, 400
	req.Topics = []kmsg.FetchRequestTopic{{Topic: "t", Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	return r.askIn(zone, req, version).(*kmsg.FetchResponse).Topics[0].Partitions[0]
}

func (r *zoneRig) expectCode(code int16, want error) {
	r.t.Helper()
	if got := kerr.ErrorForCode(code); got != want {
		r.t.Fatalf("error %v, want %v", got, want)
	}
}

func (r *zoneRig) poll(cl *kgo.Client, count int) (records []*kgo.Record) {
	r.t.Helper()
	ctx, cancel := context.WithTimeout(r.t.Context(), 30*time.Second)
	defer cancel()
	for len(records) < count {
		fetches := cl.PollFetches(ctx)
		r.check(fetches.Err())
		records = append(records, fetches.Records()...)
	}
	return records
}

func (r *zoneRig) setTopicConfig(name, value string) {
	r.t.Helper()
	resp, err := r.all.admin(r.t).AlterTopicConfigs(r.t.Context(), []kadm.AlterConfig{{Name: name, Value: &value}}, "t")
	r.check(err)
	r.check(resp[0].Err)
}
