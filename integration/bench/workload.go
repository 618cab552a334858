package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

type brokerKind int

const (
	ottla brokerKind = iota
	apacheKafka
	ottlaWithTLS
	kafkaWithTLS
	ottlaWithACLs
	ottlaEarlier // the binary of -before
	earlierWithTLS
	natsCached // NATS with its default of an fsync every two minutes
	natsSynced // NATS with an fsync after every write
	ottlaOverSQS
	elasticMQ
)

func (k brokerKind) isNATS() bool { return k == natsCached || k == natsSynced }

// isPeer reports whether -alone leaves the broker out.
func (k brokerKind) isPeer() bool { return k.isJVM() || k.isNATS() }

func (k brokerKind) isJVM() bool { return k.isKafka() || k == elasticMQ }

func (k brokerKind) isKafka() bool { return k == apacheKafka || k == kafkaWithTLS }

// variant is a broker with the topic configuration that it is measured with.
type variant struct {
	name   string
	broker brokerKind
	config map[string]*string
	as     kind // what a workload's producers promise
}

func value(s string) *string { return &s }

// As they come; and each at the other's durability.
var (
	ottlaDefault = variant{"ottla", ottla, nil, anything}
	ottlaMemory  = variant{"ottla in memory", ottla, map[string]*string{"ottla.durability": value("memory")}, anything}
	kafkaDefault = variant{"kafka", apacheKafka, nil, anything}
	kafkaDurable = variant{"kafka durable", apacheKafka, map[string]*string{"flush.messages": value("1")}, anything}
)

// ottlaHeaderOnly does not decompress batches. It is measured apart, because Apache Kafka has no such setting.
var ottlaHeaderOnly = variant{
	"ottla, header only", ottla, map[string]*string{"ottla.validation": value("header")}, anything,
}

// comparison is a ratio that a workload is judged by: the first's cost over the second's, and what it should be at most.
type comparison struct {
	ours, theirs variant
	goal         float64
}

// workload is one kind of load.
type workload struct {
	name, what  string
	unit        string // what the CPU time is per; empty if only the run's own figures count
	variants    []variant
	comparisons []comparison
	// run loads b and tells what it did.
	run func(ctx context.Context, b broker, topic string) (work, error)
	// replicated replaces run in a workload for three-node clusters of both brokers.
	replicated func(ctx context.Context, t *testbed, topic string) (work, error)
	// secured clusters need TLS and SCRAM, also between their nodes.
	secured bool
	// tiered replaces run in a workload of tiered storage. It loads the data that all rounds share.
	tiered func(ctx context.Context, s *objectStore) (tieredRound, error)
	// sandboxed is like tiered, for a workload that needs no object store.
	sandboxed func(ctx context.Context, m *sandbox) (tieredRound, error)
	// targets are limits for the medians of the run's own figures, by name.
	targets map[string]figureTarget
	// compared names the figure that comparisons are about; empty: the CPU time.
	compared string
	// produces is for variants that differ in the kind of their producers: run is made of it.
	produces produce
	// partitions is how many the topic has; 0: no topic is made, or one of testbedPartitions on three nodes.
	partitions int32
	// fill is how many bytes are produced before the cost is counted.
	fill int
	// internal is a topic that variants configure besides the workload's own: one that exists as long as the broker.
	internal string
	// per is how many requests one unit is; 0: one.
	per int64
	// goalS is the seconds that ottla may take; 0: they are not judged.
	goalS float64
	// goalMB is the target for ottla's memory after a run: of the largest node, or of all three in a
	// replicated workload. 0 is no target.
	goalMB float64
	// jvmWarmup is the least time for which a JVM runs the workload alone before it is measured, at -scale 1.
	jvmWarmup time.Duration
	// cold workloads are long and start a process in every run, so they have no warm-up round.
	cold bool
}

// measured are the variants that take part.
func (w *workload) measured() []variant {
	if !*alone {
		return w.variants
	}
	return slices.DeleteFunc(slices.Clone(w.variants), func(v variant) bool { return v.broker.isPeer() })
}

// defaultsOnly leaves out NATS, and the variants that change the durability of their topic.
func (w workload) defaultsOnly() workload {
	configured := func(v variant) bool { return v.broker.isNATS() || (v.config != nil && v.name != ottlaHeaderOnly.name) }
	w.variants = slices.DeleteFunc(slices.Clone(w.variants), configured)
	w.comparisons = slices.DeleteFunc(slices.Clone(w.comparisons),
		func(c comparison) bool { return configured(c.ours) || configured(c.theirs) })
	return w
}

// tolerance is the factor by which a cost may exceed that of the binary of -before.
const tolerance = 1.1

// before is v with the binary of -before.
func (v variant) before() variant {
	v.name += " before"
	if v.broker == ottlaWithTLS {
		v.broker = earlierWithTLS
	} else {
		v.broker = ottlaEarlier
	}
	return v
}

// withEarlier adds the binary of -before to a workload that measures ottla with its defaults.
func (w workload) withEarlier() workload {
	isDefault := func(v variant) bool { return v.name == ottlaDefault.name && v.broker != ottlaOverSQS }
	if w.name == "limits" || w.tiered != nil || w.sandboxed != nil || !slices.ContainsFunc(w.variants, isDefault) {
		return w
	}
	w = w.defaultsOnly()
	for _, v := range w.variants {
		if isDefault(v) || v.name == ottlaHeaderOnly.name {
			w.variants = append(w.variants, v.before())
		}
	}
	if len(w.comparisons) > 0 {
		goal := tolerance
		if w.compared == highestRate {
			goal = 0 // a goal is an upper limit
		}
		w.comparisons = append(w.comparisons, comparison{ottlaDefault, ottlaDefault.before(), goal})
	}
	return w
}

// work is what a run did.
type work struct {
	bytes, requests int64
	counted         span // the part of the run that counts; zero: all of it
	figures         []figure
}

// figure is something else that a run has found.
type figure struct {
	Name  string  `json:"name"`
	Value float64 `json:"value"`
}

var bothDurabilities = []variant{kafkaDefault, ottlaDefault, ottlaMemory, kafkaDurable}

func atBothDurabilities(goal float64) []comparison {
	return []comparison{{ottlaMemory, kafkaDefault, goal}, {ottlaDefault, kafkaDurable, goal}, {ottlaDefault, kafkaDefault, goal}}
}

// by is v with producers of another kind.
func (v variant) by(k kind) variant {
	v.as, v.name = k, v.name+[]string{"", "", ", idempotent", ", transactional"}[k]
	return v
}

func kindsOf(variants ...variant) (all []variant) {
	for _, k := range []kind{plain, idempotent, transactional} {
		for _, v := range variants {
			all = append(all, v.by(k))
		}
	}
	return all
}

func exactlyOnceGoals(ours, theirs variant) []comparison {
	return []comparison{
		{ours.by(idempotent), ours, 1.1}, {ours.by(transactional), ours, 1.3},
		{ours.by(idempotent), theirs.by(idempotent), 0.4}, {ours.by(transactional), theirs.by(transactional), 0.4},
	}
}

// measured is one run's figures.
type measured struct {
	CPUPerUnit float64  `json:"cpuSecondsPerUnit"`
	Seconds    float64  `json:"seconds"`
	MBPerS     float64  `json:"mbPerSecond,omitempty"`
	RSSMB      float64  `json:"rssMB"`
	Figures    []figure `json:"figures,omitempty"`
	Unsteady   bool     `json:"unsteady,omitempty"` // the workload is in report.unsteady
}

// measure runs w once on b, over a topic of its own that is gone afterwards.
func measure(ctx context.Context, b broker, w workload, v variant) (_ measured, err error) {
	topic := fmt.Sprintf("bench-%d", time.Now().UnixNano())
	if b.nats || b.sqs {
		return counted(ctx, b, w, topic)
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(b.address))
	if err != nil {
		return measured{}, err
	}
	defer client.Close()
	admin := kadm.NewClient(client)
	if w.produces.conns > 0 {
		w.produces.as = v.as
		w.run = w.produces.run
	}
	if w.internal != "" {
		restore, err := configure(ctx, admin, b, w.internal, v.config)
		if err != nil {
			return measured{}, err
		}
		defer restore(&err)
	}
	if w.partitions > 0 {
		if _, err := admin.CreateTopic(ctx, w.partitions, 1, v.config, topic); err != nil {
			return measured{}, err
		}
		// Apache Kafka answers CreateTopics before its broker knows the topic, and raw requests are not retried.
		if _, err := partitionsOf(ctx, b, topic); err != nil {
			return measured{}, err
		}
	}
	if w.fill > 0 {
		if _, err := (produce{batch: 128 << 10, conns: 1, depth: 5, bytes: float64(w.fill)}).run(ctx, b, topic); err != nil {
			return measured{}, err
		}
	}
	flushPageCache() // so that this run does not pay for what the previous one left unwritten
	m, err := counted(ctx, b, w, topic)
	if err != nil || w.partitions == 0 {
		return m, err
	}
	_, err = admin.DeleteTopic(ctx, topic)
	return m, err
}

// configure sets what a variant wants of an internal topic; restore takes it back.
func configure(ctx context.Context, admin *kadm.Client, b broker, topic string, config map[string]*string) (restore func(*error), err error) {
	alter := func(op kadm.IncrementalOp) error {
		var changes []kadm.AlterConfig
		for name, value := range config {
			changes = append(changes, kadm.AlterConfig{Op: op, Name: name, Value: value})
		}
		if len(changes) == 0 {
			return nil
		}
		altered, err := admin.AlterTopicConfigs(ctx, changes, topic)
		if err != nil {
			return err
		}
		_, err = altered.On(topic, func(r *kadm.AlterConfigsResponse) error { return r.Err })
		return err
	}
	if err := awaitCoordinator(ctx, b.address, topic); err != nil {
		return nil, err
	}
	return func(to *error) { *to = errors.Join(*to, alter(kadm.DeleteConfig)) }, alter(kadm.SetConfig)
}

// counted runs w and makes figures of it.
func counted(ctx context.Context, b broker, w workload, topic string) (measured, error) {
	var did work
	all, err := spent(b, func() (err error) {
		did, err = w.run(ctx, b, topic)
		return err
	})
	if err != nil {
		return measured{}, err
	}
	if did.counted == (span{}) {
		did.counted = all
	}
	return did.measured(w), nil
}

// measured divides the cost of a run by its size.
func (did work) measured(w workload) measured {
	if w.unit == "" {
		return measured{Figures: did.figures}
	}
	units := float64(did.bytes) / 1e9
	if did.bytes == 0 {
		units = float64(did.requests) / float64(max(w.per, 1))
	}
	s := did.counted
	return measured{
		CPUPerUnit: s.cpuS / units, Seconds: s.seconds, MBPerS: float64(did.bytes) / 1e6 / s.seconds,
		RSSMB: s.rssMB, Figures: did.figures,
	}
}
