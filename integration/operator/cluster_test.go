package operator

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla"
	"ottla/internal/admin"
	"ottla/log/vfs"
)

const (
	secret         = "a secret for operator histories"
	startTimeout   = 40 * time.Second
	commandTimeout = 15 * time.Second
)

// pace makes the storage work quick and the heartbeats rare, because virtual time costs CPU time.
var pace = map[string]string{
	"broker.heartbeat.interval.ms":      "1000",
	"broker.session.timeout.ms":         "3000",
	"log.cleaner.backoff.ms":            "3000",
	"log.retention.check.interval.ms":   "2000",
	"log.segment.delete.delay.ms":       "0",
	"offsets.topic.num.partitions":      "1",
	"ottla.ballast.bytes":               "0",
	"ottla.diskless.sweep.interval.ms":  "5000",
	"ottla.storage.delete.delay.ms":     "2000",
	"ottla.storage.journal.interval.ms": "2000",
	"replica.lag.time.max.ms":           "10000",

	"share.coordinator.state.topic.num.partitions": "1",
}

// newMachine returns an empty machine at an address that no other has had.
func (h *history) newMachine(id int32) *machine {
	h.hosts++
	m := &machine{
		id: id, host: fmt.Sprint("10.0.0.", h.hosts), disk: vfs.NewMem(), store: h.store,
		properties: maps.Clone(h.properties),
	}
	h.everyMachine = append(h.everyMachine, m)
	return m
}

// addNode starts an empty node that joins the cluster.
func (h *history) addNode(id int32) *machine {
	m := h.newMachine(id)
	m.join = addresses(h.machines)
	h.machines = append(h.machines, m)
	h.start(m)
	return m
}

func addresses(machines []*machine) (all []string) {
	for _, m := range machines {
		all = append(all, m.address())
	}
	return all
}

func (h *history) running() []*machine {
	return slices.DeleteFunc(slices.Clone(h.machines), func(m *machine) bool { return m.node == nil })
}

func (h *history) stopped() []*machine {
	return slices.DeleteFunc(slices.Clone(h.machines), func(m *machine) bool { return m.node != nil })
}

// start starts nodes side by side. One that refuses, or is not ready in time, stays down.
func (h *history) start(machines ...*machine) {
	ctx, cancel := context.WithTimeout(context.Background(), startTimeout)
	defer cancel()
	var starting sync.WaitGroup
	for _, m := range machines {
		h.say("node %d: ottla serve --storage file://%s", m.id, m.store)
		m.process = &process{disk: m.disk, stores: h.stores, network: h.network, host: m.host}
		starting.Go(func() {
			m.node, m.failure = ottla.Start(ctx, ottla.Config{
				Data: dataDir, Listen: m.address(), NodeID: &m.id, Join: m.join, Secret: secret,
				Storage: "file://" + m.store, Properties: maps.Clone(m.properties), Logger: h.logger(m.id, m.process),
				FS: m.process, DialFunc: m.process.dial, ListenFunc: m.process.listen,
			})
		})
	}
	starting.Wait()
	for _, m := range machines {
		if m.failure != nil {
			h.note("node %d does not start: %v", m.id, m.failure)
		}
	}
	h.disturbedAt = time.Now()
}

// stop shuts nodes down cleanly, side by side.
func (h *history) stop(machines ...*machine) {
	ctx, cancel := context.WithTimeout(context.Background(), commandTimeout)
	defer cancel()
	var stopping sync.WaitGroup
	for _, m := range machines {
		if n := m.node; n != nil {
			h.say("node %d: stop", m.id)
			m.node, m.downSince = nil, time.Now()
			stopping.Go(func() {
				if err := n.Close(ctx); err != nil {
					h.note("node %d: %v", m.id, err)
				}
			})
		}
	}
	stopping.Wait()
	h.disturbedAt = time.Now()
}

// crash cuts the power of machines at the same moment.
func (h *history) crash(machines ...*machine) {
	machines = slices.DeleteFunc(slices.Clone(machines), func(m *machine) bool { return m.node == nil })
	synctest.Wait()
	h.forgetRecentTrims()
	for _, m := range machines {
		h.say("node %d: power cut", m.id)
		m.disk = m.disk.CrashClone(nil, 0)
		m.process.killed.Store(true)
	}
	for _, m := range machines {
		m.process.kill()
	}
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	var ending sync.WaitGroup
	for _, m := range machines {
		n := m.node
		m.node, m.downSince = nil, time.Now()
		ending.Go(func() { _ = n.Close(ctx) }) // only ends its goroutines
	}
	ending.Wait()
	h.disturbedAt = time.Now()
}

// halt stops or crashes nodes.
func (h *history) halt(machines ...*machine) {
	if h.chance(50) {
		h.stop(machines...)
	} else {
		h.crash(machines...)
	}
}

func (h *history) seeds() admin.Seeds {
	machines := h.running()
	if len(machines) == 0 {
		machines = h.machines
	}
	return admin.Seeds{Addresses: addresses(machines), Options: []kgo.Opt{
		kgo.Dialer(h.network.Dial), kgo.DisableClientMetrics(), kgo.MetadataMinAge(250 * time.Millisecond),
	}}
}

func (h *history) client(opts ...kgo.Opt) *kgo.Client {
	s := h.seeds()
	cl, err := kgo.NewClient(slices.Concat(s.Options, opts, []kgo.Opt{kgo.SeedBrokers(s.Addresses...)})...)
	h.must(err)
	return cl
}

// call gives f a client of its own, as each run of the CLI has.
func (h *history) call(timeout time.Duration, f func(context.Context, *kgo.Client) error) error {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	cl := h.client(kgo.RequestTimeoutOverhead(timeout))
	defer cl.Close()
	return f(ctx, cl)
}

// command is a call that appears in the trace, with its error.
func (h *history) command(line string, timeout time.Duration, f func(context.Context, *kgo.Client) error) error {
	h.say("%s", line)
	err := h.call(timeout, f)
	if err != nil {
		h.note("%v", err)
	}
	return err
}

// describe returns the topic's partition. Its Leader is -1 if that is not known.
func (h *history) describe(t *topic) kadm.PartitionDetail {
	p := kadm.PartitionDetail{Leader: -1}
	_ = h.call(commandTimeout, func(ctx context.Context, cl *kgo.Client) error {
		topics, err := kadm.NewClient(cl).ListTopics(ctx, t.name)
		if found, ok := topics[t.name].Partitions[0]; ok {
			p = found
		}
		return err
	})
	return p
}

// configs returns the topic's settings in force, or none if the cluster does not answer.
func (h *history) configs(t *topic) map[string]string {
	values := map[string]string{}
	_ = h.call(commandTimeout, func(ctx context.Context, cl *kgo.Client) error {
		resources, err := kadm.NewClient(cl).DescribeTopicConfigs(ctx, t.name)
		for _, r := range resources {
			for _, c := range r.Configs {
				values[c.Key] = c.MaybeValue()
			}
		}
		return err
	})
	return values
}

// victim returns a running machine, most often the one that leads the topic.
func (h *history) victim(t *topic) *machine {
	running, leader := h.running(), h.describe(t).Leader
	i := slices.IndexFunc(running, func(m *machine) bool { return m.id == leader })
	if i >= 0 && h.chance(70) {
		return running[i]
	}
	return pick(h, running...)
}
