package main

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"runtime/debug"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"
)

const (
	productionName = "production"
	offeredRate    = "records/s"
)

var productionWorkloads = []workload{
	{
		name: rateSearchName, what: "the highest rate of production with three live groups and a p99 under 50 ms",
		partitions: productionPartitions, secured: true, cold: true,
		variants:    []variant{kafkaDefault, ottlaDefault},
		comparisons: []comparison{{ottlaDefault, kafkaDefault, 0}}, compared: highestRate,
		replicated: searchRate,
	},
	{
		name: productionName, what: "three nodes, TLS, SCRAM, 300 partitions, 30 producers, 3 groups, one of them late",
		unit: "GB", partitions: productionPartitions, secured: true, cold: true,
		variants:    []variant{kafkaDefault, ottlaDefault},
		comparisons: []comparison{{ottlaDefault, kafkaDefault, 0.25}},
		replicated:  runProduction,
	},
}

// prepareProduction warms Apache Kafka up, once for both workloads, and gives all testbeds the same rate.
func (b *brokers) prepareProduction(ctx context.Context, w workload, counted *report) error {
	for _, t := range b.testbeds {
		t.rate = counted.productionRate()
	}
	t := b.testbeds[apacheKafka]
	if t == nil {
		return nil
	}
	if !t.warmed {
		t.warmed = true
		w.replicated, w.unit = warmProduction, ""
		if _, err := t.measure(ctx, w); err != nil {
			return fmt.Errorf("warm Apache Kafka up for %s: %w", w.name, err)
		}
	}
	if !t.steady {
		fmt.Printf("%s: the warm-up of Apache Kafka ended before it was steady, which favours ottla\n", w.name)
		counted.unsteady = append(counted.unsteady, w.name)
	}
	return nil
}

// productionRate is -rate, or else half of Apache Kafka's highest rate, or with -alone half of ottla's.
// If no rate has passed, it is half of the lowest that was tried.
func (r *report) productionRate() float64 {
	if *fixedRate > 0 {
		return *fixedRate
	}
	reference := kafkaDefault
	if *alone {
		reference = ottlaDefault
	}
	return max(r.middle(rateSearchName, reference, figureNamed(highestRate)), lowestRate) / 2
}

func always() bool { return true }

// runProduction runs two live groups, and after a minute a third, which reads from the start.
func runProduction(ctx context.Context, t *testbed, topic string) (did work, err error) {
	err = withApplications(ctx, t, topic, 2, func(ctx context.Context, a *applications) error {
		if err := a.connect(ctx); err != nil {
			return err
		}
		length := scaled(80 * time.Second)
		late := &lateGroup{startAt: time.Now().Add(scaled(time.Minute))}
		var o outcome
		err := t.profiled(ctx, length, func() (err error) {
			o, err = a.trial(ctx, t.rate, length, func() bool { return late.step(ctx, a) }, late.finish)
			return err
		})
		fmt.Printf("%s: %v\n", t.name, o)
		did = o.work(figure{"the late group catches up, s", late.caughtUp.Seconds()})
		return err
	})
	return did, err
}

// lateGroup has caught up when it lacks at most the records of the last 100 ms.
type lateGroup struct {
	group    *readingGroup // nil before startAt
	startAt  time.Time
	caughtUp time.Duration // since startAt
}

// step starts the group when it is due, and notes when it has caught up. It returns false on an error.
func (l *lateGroup) step(ctx context.Context, a *applications) bool {
	switch {
	case l.caughtUp > 0 || time.Now().Before(l.startAt):
	case l.group == nil:
		var err error
		if l.group, err = a.startGroup(ctx); err != nil {
			a.fail(err)
			return false
		}
	case l.group.progress().count+uint64(a.testbed.rate/10) >= a.sent.count:
		l.caughtUp = time.Since(l.startAt)
	}
	return true
}

// finish waits until the group has every record, so that each broker pays for the same reads.
func (l *lateGroup) finish(ctx context.Context, a *applications) error {
	if !l.step(ctx, a) {
		return context.Cause(ctx)
	}
	err := a.drain(ctx, l.group)
	l.step(ctx, a)
	return err
}

// connect does what a trial should not pay for. Untracked records with keys make each producer log in to
// each node, and the clusters get up to 20 s to finish creating and deleting topics.
func (a *applications) connect(ctx context.Context) error {
	var producers errgroup.Group
	for _, producer := range a.producers {
		var records []*kgo.Record
		for key := range byte(30) {
			records = append(records, &kgo.Record{Topic: a.topic, Key: []byte{key}, Value: make([]byte, idBytes)})
		}
		producers.Go(func() error { return producer.ProduceSync(ctx, records...).FirstErr() })
	}
	err := producers.Wait()
	for idle, began := 0.0, time.Now(); err == nil && idle < 0.75 && time.Since(began) < scaled(20*time.Second); {
		idle, err = idleShare(func() error { return pause(ctx, scaled(2*time.Second)) })
	}
	if err == nil {
		_, err = a.trial(ctx, lowestRate, 500*time.Millisecond, always) // proves that the groups read
	}
	return err
}

// outcome is what a trial has measured. The delays are those of the live groups.
type outcome struct {
	rate             float64
	p50, p99         time.Duration
	brokers, clients span
	idle             float64
	bytes, batches   int64
}

// trial measures a call of send, the wait for the live groups, and the steps of then.
func (a *applications) trial(
	ctx context.Context, rate float64, length time.Duration, more func() bool,
	then ...func(context.Context, *applications) error,
) (o outcome, err error) {
	defer debug.SetGCPercent(debug.SetGCPercent(400)) // 36 clients share one collector, which delays them all
	load := func() error {
		a.send(ctx, rate, length, more)
		err := a.drain(ctx, a.live...)
		for i := 0; err == nil && i < len(then); i++ {
			err = then[i](ctx, a)
		}
		return err
	}
	o.idle, err = idleShare(func() (err error) {
		o.clients, err = spentBy(ownUsage, func() (err error) {
			o.brokers, err = a.testbed.spent(load)
			return err
		})
		return err
	})
	if err = cmp.Or(err, ctx.Err()); err != nil {
		return outcome{}, err
	}
	var delays []time.Duration
	for _, g := range a.live {
		delays = append(delays, g.takeDelays()...)
	}
	o.rate, o.bytes, o.batches = rate, a.bytes.Swap(0), a.batches.Swap(0)
	o.p50, o.p99 = percentile(delays, 500), percentile(delays, 990)
	return o, nil
}

func ownUsage() (usage, error) { return usageOfProcess(os.Getpid()) }

func (o outcome) cpuPerGB() float64 { return o.brokers.cpuS / float64(o.bytes) * 1e9 }

func (o outcome) String() string {
	return fmt.Sprintf("%.0f records/s for %.0f s: p50 %.1f ms, p99 %.1f ms, %.0f CPU s/GB, "+
		"brokers %.2f cores, clients %.2f, idle %.0f %%",
		o.rate, o.brokers.seconds, milliseconds(o.p50), milliseconds(o.p99), o.cpuPerGB(),
		o.brokers.cores(), o.clients.cores(), 100*o.idle)
}

func (o outcome) work(more figure) work {
	return work{bytes: o.bytes, counted: o.brokers, figures: []figure{
		{offeredRate, o.rate},
		{"end-to-end p50, ms", milliseconds(o.p50)},
		{latencyP99, milliseconds(o.p99)},
		{"mean compressed batch, bytes", float64(o.bytes) / float64(o.batches)},
		{"CPU of the brokers, cores", o.brokers.cores()},
		{"CPU of the clients, cores", o.clients.cores()},
		{"idle share of the machine", o.idle},
		more,
	}}
}
