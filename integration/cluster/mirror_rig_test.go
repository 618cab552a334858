package cluster

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla"
	"ottla/internal/admin/mirroradmin"
	"ottla/internal/meta/mirror/api"
	"ottla/internal/meta/mirror/state"
	"ottla/log/batch"
)

// rigMirror is the name of a mirrorRig's mirror.
const rigMirror = "old"

// mirrorRig is two clusters in one bubble and one network.
type mirrorRig struct {
	t              *testing.T
	source, target *mirrorSide
}

// mirrorSide is one of a mirrorRig's clusters.
type mirrorSide struct {
	*cluster
	all       *node               // makes clients that know every node's address
	configure func(*ottla.Config) // optional; applied at each start of a node
}

// newMirrorRig starts both clusters. The functions in prepare run first, and may set configure.
func newMirrorRig(t *testing.T, sourceNodes, targetNodes int, prepare ...func(*mirrorRig)) *mirrorRig {
	t.Helper()
	source, target := newCluster(t, sourceNodes), newCluster(t, targetNodes)
	source.network, source.subnet = target.network, 1
	r := &mirrorRig{t: t, source: &mirrorSide{cluster: source}, target: &mirrorSide{cluster: target}}
	for _, p := range prepare {
		p(r)
	}
	r.source.bootstrap()
	r.target.bootstrap()
	time.Sleep(5 * time.Second) // until all nodes vote
	return r
}

func (s *mirrorSide) bootstrap() {
	s.t.Helper()
	s.all = &node{network: s.network, opts: []kgo.Opt{kgo.SeedBrokers(s.addresses()...), kgo.Dialer(s.network.Dial)}}
	s.start(0, s.nodeConfig(0))
	for i := 1; i < len(s.nodes); i++ {
		s.start(i, s.nodeConfig(i, s.address(0)))
	}
}

func (s *mirrorSide) nodeConfig(i int, join ...string) ottla.Config {
	config := s.config(i, join...)
	if s.configure != nil {
		s.configure(&config)
	}
	return config
}

func (s *mirrorSide) addresses() (all []string) {
	for i := range s.nodes {
		all = append(all, s.address(i))
	}
	return all
}

// restart stops those of the given nodes that run, and starts them all on their disks.
func (s *mirrorSide) restart(nodes ...int) {
	s.t.Helper()
	configs := map[int]ottla.Config{}
	for _, i := range nodes {
		closeNode(s.t, s.nodes[i].Node)
		configs[i] = s.nodeConfig(i)
	}
	s.startAll(0, configs)
}

// createTopic creates a topic with a replica on every node, and with configs KEY, VALUE, ...
func (s *mirrorSide) createTopic(name string, partitions int32, configs ...string) {
	s.t.Helper()
	values := map[string]*string{}
	for i := 0; i < len(configs); i += 2 {
		values[configs[i]] = &configs[i+1]
	}
	r, err := s.all.admin(s.t).CreateTopic(s.t.Context(), partitions, int16(len(s.nodes)), values, name)
	if err != nil {
		s.t.Fatalf("create %s: %v (%s)", name, err, r.ErrMessage)
	}
}

// setReachable cuts or heals all links between the two clusters.
func (r *mirrorRig) setReachable(reachable bool) {
	set := r.target.network.Cut
	if reachable {
		set = r.target.network.Heal
	}
	for i := range r.source.nodes {
		for j := range r.target.nodes {
			set(r.source.host(i), r.target.host(j))
		}
	}
}

// ask sends a request about rigMirror, unless it names another mirror, to any node of the target.
func (r *mirrorRig) ask(req api.Request) (api.Response, error) {
	if req.Mirror == "" {
		req.Mirror = rigMirror
	}
	cl := r.target.all.client(r.t, kgo.RequestTimeoutOverhead(mirroradmin.MirrorCommandTimeout))
	defer cl.Close()
	return mirroradmin.AskMirror(r.t.Context(), cl, req)
}

// must is ask for a request that may neither fail nor be refused.
func (r *mirrorRig) must(req api.Request) api.Response {
	r.t.Helper()
	resp, err := r.ask(req)
	if err != nil || len(resp.Refused) > 0 {
		r.t.Fatalf("%s: error %v, refused %+v", req.Op, err, resp.Refused)
	}
	return resp
}

// creation returns the request that creates the mirror.
func (r *mirrorRig) creation(settings state.Settings) api.Request {
	req := api.Request{Op: api.Create, Source: &state.Source{Brokers: r.source.addresses()}, Settings: &settings}
	rand.Read(req.ID[:])
	return req
}

// create creates a mirror of everything, and waits until it has caught up.
func (r *mirrorRig) create() api.Mirror {
	r.t.Helper()
	r.must(r.creation(state.Settings{}))
	return r.awaitCaughtUp()
}

// awaitCaughtUp waits until the target has everything that the source has.
func (r *mirrorRig) awaitCaughtUp() api.Mirror {
	r.t.Helper()
	return r.poll("caught up", true, func(m api.Mirror) bool { return m.CaughtUp })
}

// await waits for a status from the brokers' memory, so it prompts no copying.
func (r *mirrorRig) await(what string, done func(api.Mirror) bool) api.Mirror {
	r.t.Helper()
	return r.poll(what, false, done)
}

func (r *mirrorRig) poll(what string, fresh bool, done func(api.Mirror) bool) api.Mirror {
	r.t.Helper()
	for deadline := time.Now().Add(3 * time.Minute); ; time.Sleep(time.Second) {
		resp, err := r.ask(api.Request{Op: api.Describe, Partitions: true, Fresh: fresh})
		if err == nil && len(resp.Mirrors) == 1 && done(resp.Mirrors[0]) {
			return resp.Mirrors[0]
		}
		if time.Now().After(deadline) {
			r.t.Fatalf("waiting for %q: error %v, status %+v", what, err, resp.Mirrors)
		}
	}
}

// expectSameBatches checks that a partition has the same batches on both sides, apart from their leader
// epochs, and that it has any.
func (r *mirrorRig) expectSameBatches(topic string, partition int32) {
	r.t.Helper()
	want, got := r.source.batches(topic, partition), r.target.batches(topic, partition)
	for i := range min(len(want), len(got)) {
		if !bytes.Equal(want[i].data, got[i].data) {
			r.t.Fatalf("%s-%d: batch %+v, want %+v", topic, partition, got[i].Header, want[i].Header)
		}
	}
	if len(want) != len(got) || len(want) == 0 {
		r.t.Fatalf("%s-%d: the source has %d batches, the target %d", topic, partition, len(want), len(got))
	}
}

type fetchedBatch struct {
	batch.Header
	data []byte // with leader epoch 0
}

// batches returns a partition's batches from its log start offset to its high watermark.
func (s *mirrorSide) batches(topic string, partition int32) (all []fetchedBatch) {
	s.t.Helper()
	leader := s.nodes[s.partitions(s.all, topic)[partition].Leader-1]
	starts, err := leader.admin(s.t).ListStartOffsets(s.t.Context(), topic)
	if err := errors.Join(err, starts[topic][partition].Err); err != nil {
		s.t.Fatal(err)
	}
	for offset := starts[topic][partition].Offset; ; offset = int64(all[len(all)-1].NextOffset()) {
		more, err := leader.fetchBatches(s.t, topic, partition, offset)
		if err != nil {
			s.t.Fatal(err)
		}
		if len(more) == 0 {
			return all
		}
		all = append(all, more...)
	}
}

func (n *node) fetchBatches(t *testing.T, topic string, partition int32, offset int64) ([]fetchedBatch, error) {
	wanted := kmsg.NewFetchRequestTopicPartition()
	wanted.Partition, wanted.FetchOffset, wanted.PartitionMaxBytes = partition, offset, 32<<20
	req := kmsg.NewPtrFetchRequest()
	req.Topics = []kmsg.FetchRequestTopic{{Topic: topic, Partitions: []kmsg.FetchRequestTopicPartition{wanted}}}
	got := n.ask(t, req, 12).(*kmsg.FetchResponse).Topics[0].Partitions[0]
	if err := kerr.ErrorForCode(got.ErrorCode); err != nil {
		return nil, fmt.Errorf("fetch %s-%d at offset %d: %w", topic, partition, offset, err)
	}
	var all []fetchedBatch
	for rest := got.RecordBatches; len(rest) >= batch.HeaderSize; {
		var h batch.Header
		if err := batch.ParseHeader(rest, &h); err != nil || h.Size() > len(rest) {
			return all, err
		}
		batch.Place(rest, h.BaseOffset, 0)
		all, rest = append(all, fetchedBatch{h, rest[:h.Size()]}), rest[h.Size():]
	}
	return all, nil
}
