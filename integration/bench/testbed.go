package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/integration/kafka"
)

const (
	// testbedPartitions gives each node two partitions to lead.
	testbedPartitions = 2 * clusterSize
	// testbedTimeout turns a start or a run that hangs into an error.
	testbedTimeout = 5 * time.Minute
	pollInterval   = 50 * time.Millisecond
)

// testbed is a three-node cluster of ottla or of Apache Kafka, in which every node is a broker and
// a controller. It serves many runs, so that Apache Kafka's JVMs can warm up.
type testbed struct {
	name   string // of its variant
	login  *login // nil: plaintext
	nodes  []*testbedNode
	admin  *kadm.Client
	caller *kgo.Client  // the client of admin
	remove func() error // nil until the nodes run

	// The production workloads keep these between their runs.
	warmed, steady bool    // the JVMs have had their warm-up; it was long enough
	highest        float64 // records a second that the last search has found
	rate           float64 // records a second of a run at a fixed rate
}

type testbedNode struct {
	broker
	start func(context.Context) (broker, error)                  // over the same data directory and address
	look  func(ctx context.Context, path string) ([]byte, error) // see node.look; nil for Apache Kafka
}

// startTestbed starts a cluster over empty directories and waits until all brokers are unfenced.
func startTestbed(ctx context.Context, v variant, secured bool) (_ *testbed, err error) {
	ctx, cancel := context.WithTimeout(ctx, testbedTimeout)
	defer cancel()
	t := &testbed{name: v.name}
	if secured {
		if t.login, err = newLogin(); err != nil {
			return nil, err
		}
	}
	if v.broker == apacheKafka {
		err = t.startKafka(ctx)
	} else {
		err = t.startOttla(ctx, programOf(v.broker))
	}
	if err != nil {
		return nil, errors.Join(err, t.stop())
	}
	if err := t.connect(ctx); err != nil {
		return nil, errors.Join(err, t.stop())
	}
	return t, nil
}

// connect creates the admin client, and waits until all brokers are unfenced.
func (t *testbed) connect(ctx context.Context) (err error) {
	if t.caller, err = t.client(); err != nil {
		return err
	}
	t.admin = kadm.NewClient(t.caller)
	t.admin.SetTimeoutMillis(120_000) // for hundreds of partitions on cold JVMs
	return t.awaitBrokers(ctx)
}

func (t *testbed) startOttla(ctx context.Context, p program) (err error) {
	var c *cluster
	if t.login != nil {
		c, err = t.login.startCluster(ctx, p)
	} else {
		c, err = p.startCluster(ctx)
	}
	if err != nil {
		return err
	}
	t.addOttla(c)
	t.remove = c.stop
	return nil
}

func (t *testbed) startKafka(ctx context.Context) error {
	libs, err := kafka.Fetch(ctx)
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "ottla-bench")
	if err != nil {
		return err
	}
	o := kafka.Options{Nodes: clusterSize, Replicated: true}
	if t.login != nil {
		o.Secured = func(address string) string { return address }
		o.SCRAM = scramCredential
		o.Properties = append(o.Properties, t.login.properties...)
		o.Properties = append(o.Properties,
			"log.segment.delete.delay.ms=1000", // or the files of one run are removed during the next
			"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SASL_SSL:SASL_SSL")
	}
	c, err := libs.Start(ctx, dir, o)
	if err != nil {
		return errors.Join(err, os.RemoveAll(dir))
	}
	t.addKafka(c)
	t.remove = func() error {
		c.Kill() // the data is thrown away, so a controlled shutdown would only take time
		return os.RemoveAll(dir)
	}
	return nil
}

func (t *testbed) addOttla(c *cluster) {
	for _, n := range c.nodes {
		start := func(ctx context.Context) (broker, error) {
			err := n.start(ctx)
			return n.broker, err
		}
		t.nodes = append(t.nodes, &testbedNode{broker: n.broker, start: start, look: n.look})
	}
}

func (t *testbed) addKafka(c *kafka.Cluster) {
	for _, b := range c.Brokers {
		address := cmp.Or(b.Secured, b.Address)
		start := func(ctx context.Context) (broker, error) {
			err := b.Restart(ctx)
			return broker{Process: b.Process, address: address}, err
		}
		running := broker{Process: b.Process, address: address}
		t.nodes = append(t.nodes, &testbedNode{broker: running, start: start})
	}
}

// stop ends the nodes and removes their data.
func (t *testbed) stop() (err error) {
	if t.caller != nil {
		t.caller.Close()
	}
	if t.remove != nil {
		err = t.remove()
	}
	if t.login != nil {
		err = errors.Join(err, os.RemoveAll(t.login.dir))
	}
	return err
}

// client returns a franz-go client that sends at once and retries quickly, so that the figures
// show the cluster's delays and not the client's back-off.
func (t *testbed) client(more ...kgo.Opt) (*kgo.Client, error) {
	var seeds []string
	for _, n := range t.nodes {
		seeds = append(seeds, n.address)
	}
	if t.login != nil {
		more = slices.Concat(t.login.client, more)
	} else {
		more = append([]kgo.Opt{kgo.Dialer(dialDirectly)}, more...)
	}
	return kgo.NewClient(append([]kgo.Opt{
		kgo.SeedBrokers(seeds...),
		kgo.MetadataMinAge(pollInterval),
		kgo.RetryBackoffFn(func(int) time.Duration { return 20 * time.Millisecond }),
		kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.UnknownTopicRetries(-1), // Apache Kafka names a leader seconds before that has made hundreds of logs
		kgo.ProducerLinger(0),
		kgo.ProducerBatchCompression(kgo.NoCompression()),
	}, more...)...)
}

// poll calls try until it succeeds. If ctx ends first, the error includes the last failure.
func poll(ctx context.Context, what string, try func() error) error {
	for {
		err := try()
		if err == nil {
			return nil
		}
		if ended := pause(ctx, pollInterval); ended != nil {
			return fmt.Errorf("wait for %s: %w (last attempt: %w)", what, ended, err)
		}
	}
}

// pause sleeps for d, or until ctx ends.
func pause(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(d):
		return nil
	}
}

func (t *testbed) awaitBrokers(ctx context.Context) error {
	return poll(ctx, "all brokers", func() error {
		brokers, err := t.admin.ListBrokers(ctx)
		if err == nil && len(brokers) < len(t.nodes) {
			err = fmt.Errorf("%d of %d are unfenced", len(brokers), len(t.nodes))
		}
		return err
	})
}

// leadership is a node and the partitions of a topic that it leads.
type leadership struct {
	*testbedNode
	partitions []int32
}

// awaitLeaders waits until every partition has a leader and a full ISR. It returns the leaders by
// node id.
func (t *testbed) awaitLeaders(ctx context.Context, topic string) (leaders map[int32]leadership, err error) {
	err = poll(ctx, "the replicas of "+topic, func() error {
		md, err := t.admin.Metadata(ctx, topic)
		if err == nil {
			leaders, err = t.leadersIn(md, topic)
		}
		return err
	})
	return leaders, err
}

func (t *testbed) leadersIn(md kadm.Metadata, topic string) (map[int32]leadership, error) {
	nodes := map[int32]*testbedNode{}
	for _, b := range md.Brokers {
		for _, n := range t.nodes {
			if n.address == bypassRelay(net.JoinHostPort(b.Host, fmt.Sprint(b.Port))) {
				nodes[b.NodeID] = n
			}
		}
	}
	leaders := map[int32]leadership{}
	for partition := range int32(max(len(md.Topics[topic].Partitions), 1)) {
		p := md.Topics[topic].Partitions[partition]
		if nodes[p.Leader] == nil || len(p.ISR) < len(t.nodes) {
			return nil, fmt.Errorf("partition %d has leader %d and ISR %v", partition, p.Leader, p.ISR)
		}
		leaders[p.Leader] = leadership{nodes[p.Leader], append(leaders[p.Leader].partitions, partition)}
	}
	return leaders, nil
}

// activeController returns the node id of the metadata quorum's leader.
func (t *testbed) activeController(ctx context.Context) (int32, error) {
	resp, err := describeQuorum().RequestWith(ctx, t.caller)
	if err == nil {
		err = kerr.ErrorForCode(resp.ErrorCode)
	}
	if err != nil {
		return 0, fmt.Errorf("describe the quorum: %w", err)
	}
	p := resp.Topics[0].Partitions[0]
	return p.LeaderID, kerr.ErrorForCode(p.ErrorCode)
}

func describeQuorum() *kmsg.DescribeQuorumRequest {
	topic := kmsg.NewDescribeQuorumRequestTopic()
	topic.Topic = "__cluster_metadata"
	topic.Partitions = append(topic.Partitions, kmsg.NewDescribeQuorumRequestTopicPartition())
	req := kmsg.NewPtrDescribeQuorumRequest()
	req.Topics = append(req.Topics, topic)
	return req
}

// writeToAll writes one untracked record to every partition and waits for the acknowledgements.
func writeToAll(ctx context.Context, producer *kgo.Client, topic string) error {
	return writeToFirst(ctx, producer, topic, testbedPartitions)
}

// writeToFirst is writeToAll for any number of partitions.
func writeToFirst(ctx context.Context, producer *kgo.Client, topic string, partitions int32) error {
	var records []*kgo.Record
	for partition := range partitions {
		records = append(records, &kgo.Record{Topic: topic, Partition: partition, Value: make([]byte, idBytes)})
	}
	if err := producer.ProduceSync(ctx, records...).FirstErr(); err != nil {
		return fmt.Errorf("write to every partition: %w", err)
	}
	return nil
}

// spent runs f and returns the CPU time and the memory of all nodes together.
func (t *testbed) spent(f func() error) (span, error) {
	return spentBy(func() (sum usage, err error) {
		for _, n := range t.nodes {
			u, err := usageOf(n.broker)
			if err != nil {
				return usage{}, err
			}
			sum.cpuS, sum.rssMB = sum.cpuS+u.cpuS, sum.rssMB+u.rssMB
		}
		return sum, nil
	}, f)
}

// measure runs w once, on a new topic that is deleted afterwards.
func (t *testbed) measure(ctx context.Context, w workload) (measured, error) {
	timeout := testbedTimeout
	if w.secured {
		timeout = 2*testbedTimeout + *patience // a warm-up or a search is one run
	}
	ctx, cancel := context.WithTimeout(ctx, time.Duration(float64(timeout)*max(*scale, 1)))
	defer cancel()
	topic := fmt.Sprintf("bench-%d", time.Now().UnixNano())
	config := map[string]*string{"min.insync.replicas": value("2")}
	partitions := cmp.Or(w.partitions, testbedPartitions)
	if _, err := t.admin.CreateTopic(ctx, partitions, clusterSize, config, topic); err != nil {
		return measured{}, fmt.Errorf("create the topic: %w", err)
	}
	if _, err := t.awaitLeaders(ctx, topic); err != nil {
		return measured{}, err
	}
	if err := writeToFirst(ctx, t.caller, topic, partitions); err != nil { // proves that the followers are fetching
		return measured{}, err
	}
	flushPageCache() // so that this run does not pay for what the previous one left unwritten
	did, err := w.replicated(ctx, t, topic)
	if err != nil {
		return measured{}, err
	}
	if _, err := t.admin.DeleteTopic(ctx, topic); err != nil {
		return measured{}, fmt.Errorf("delete the topic: %w", err)
	}
	return did.measured(w), nil
}
