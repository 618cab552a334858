package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/integration/kafka"
	"ottla/integration/process"
	"ottla/log/batch"
)

// costWorkloads complete the picture of one node's cost: other shapes of load, Kafka's own tools, and latency.
var costWorkloads = []workload{
	{
		name: "limits", what: "what the disk and the loopback network allow, without a broker",
		variants: ottlaOnly, cold: true, run: measureLimits,
	},
	{
		name: "produce-16k-wide", what: "produce-16k over 500 partitions",
		unit: "GB", partitions: 500, variants: bothDefaults, comparisons: atDefaults(0.3), run: produceToExistingLogs,
	},
	{
		name: "produce-zstd", what: "produce-128k with zstd, per compressed GB",
		unit: "GB", partitions: 1, variants: []variant{kafkaDefault, ottlaDefault, ottlaHeaderOnly},
		comparisons: atDefaults(0),
		run:         produce{batch: 128 << 10, conns: 1, depth: inFlight, bytes: 128e6, codec: batch.Zstd}.run,
	},
	{
		name: "fetch-behind", what: "read 512 MB once, seconds after they were written",
		unit: "GB", partitions: 1, fill: 512e6, variants: bothDefaults, comparisons: atDefaults(1),
		run: fetch{passes: 1}.run,
	},
	{
		name: "fetch-tail", what: "produce-128k with a consumer at the end of the log, per GB produced",
		unit: "GB", partitions: 1, variants: bothDefaults, comparisons: atDefaults(0), run: besideProducer{}.run,
	},
	{
		name: "fetch-lagging", what: "produce-128k with a consumer that stays 512 MB behind, per GB produced",
		unit: "GB", partitions: 1, fill: 512e6, variants: bothDefaults, comparisons: atDefaults(0),
		run: besideProducer{lagging: true}.run,
	},
	{
		name: "producer-perf-test", what: "kafka-producer-perf-test with its defaults, 1 KB records",
		unit: "GB", partitions: 1, variants: bothDefaults, comparisons: atDefaults(0), run: producerPerfTest,
	},
	{
		name: "consumer-perf-test", what: "kafka-consumer-perf-test with its defaults, 1 KB records",
		unit: "GB", partitions: 1, fill: 512e6, variants: bothDefaults, comparisons: atDefaults(0), run: consumerPerfTest,
	},
	{
		name: "latency-curve", what: "time until a record of 1 KB is acknowledged, at rising rates",
		partitions: steadyPartitions, variants: bothDefaults, run: latencyCurve,
	},
	{
		name: "backfill", what: "a consumer reads 5 GB from disk beside a producer of 1,000 records/s",
		partitions: steadyPartitions, variants: bothDefaults, cold: true, run: backfill,
	},
	{
		name: "partition-memory", what: "memory of a node after one write to each of 50,000 partitions",
		variants: ottlaOnly, cold: true, run: partitionMemory,
	},
}

// produceToExistingLogs leaves the creation of the partitions' files out of the cost. It writes enough for several
// generations of ottla's redo log, so that the syncs at the end of a generation are part of the cost.
func produceToExistingLogs(ctx context.Context, b broker, topic string) (did work, err error) {
	if err := writeToEach(ctx, b, topic); err != nil {
		return work{}, err
	}
	flushPageCache()
	counted, err := spent(b, func() (err error) {
		load := produce16k
		load.bytes = 512e6
		did, err = load.run(ctx, b, topic)
		return err
	})
	did.counted = counted
	return did, err
}

// writeToEach writes one small batch to every partition of a topic.
func writeToEach(ctx context.Context, b broker, topic string) error {
	partitions, err := partitionsOf(ctx, b, topic)
	if err != nil {
		return err
	}
	conn, err := b.connect(ctx)
	if err != nil {
		return err
	}
	defer conn.Close()
	raw, l := encodeBatch(recordBytes), &line{conn: conn, r: bufio.NewReader(conn), depth: 64}
	return l.send(ctx, func() []byte {
		if partitions--; partitions < 0 {
			return nil
		}
		return encodeProduce(topic, partitions, raw, "")
	})
}

const toolRate = "MB/s that the tool reports"

// runPerfTool runs one of Kafka's tools for so many records. rate finds the MiB/s in its output.
func runPerfTool(ctx context.Context, b broker, class, rate string, records int64, args ...string) (work, error) {
	libs, err := kafka.Fetch(ctx)
	if err != nil {
		return work{}, err
	}
	args = append(args, "--bootstrap-server", b.address, "--num-records", fmt.Sprint(records))
	out, err := libs.Tool(ctx, "512m", "org.apache.kafka.tools."+class, args...).CombinedOutput()
	found := regexp.MustCompile(rate).FindAllSubmatch(out, -1)
	if err != nil || len(found) == 0 {
		return work{}, fmt.Errorf("%s has reported no rate (%v):\n%s", class, err, out)
	}
	mib, err := strconv.ParseFloat(string(found[len(found)-1][1]), 64)
	return work{bytes: records * recordBytes, figures: []figure{{toolRate, mib * (1 << 20) / 1e6}}}, err
}

func producerPerfTest(ctx context.Context, b broker, topic string) (work, error) {
	return runPerfTool(ctx, b, "ProducerPerformance", `\(([\d.]+) MB/sec\)`, int64(max(200_000**scale, 1)),
		"--topic", topic, "--record-size", fmt.Sprint(recordBytes), "--throughput", "-1")
}

func consumerPerfTest(ctx context.Context, b broker, topic string) (work, error) {
	records, err := endOffset(ctx, b, topic)
	if err != nil {
		return work{}, err
	}
	// The last but one column is the rate without the time to join the group.
	return runPerfTool(ctx, b, "ConsumerPerformance", `(?m), ([\d.]+), [\d.]+$`, records, "--topic", topic)
}

// curveRates are in records a second.
var curveRates = []int{1000, 5000, 10_000, 20_000, 40_000}

func curveFigure(perMille, rate int) string {
	return fmt.Sprintf("p%d at %d records/s, ms", perMille/10, rate)
}

func (b broker) steadyLoad(topic string, rate int) steadyLoad {
	return steadyLoad{
		seeds: []string{b.address}, topic: topic, recordBytes: recordBytes, every: time.Second / time.Duration(rate),
		options: []kgo.Opt{kgo.ProducerBatchCompression(kgo.NoCompression())},
	}
}

func scaled(d time.Duration) time.Duration { return time.Duration(float64(d) * *scale) }

func latencyCurve(ctx context.Context, b broker, topic string) (did work, _ error) {
	for _, rate := range curveRates {
		l, err := b.steadyLoad(topic, rate).while(ctx, func() error { return pause(ctx, scaled(2*time.Second)) })
		if err != nil {
			return work{}, err
		}
		for _, perMille := range []int{500, 990} {
			did.figures = append(did.figures, figure{curveFigure(perMille, rate), milliseconds(percentile(l.all, perMille))})
		}
	}
	return did, nil
}

const (
	backfillRate  = "backfill, MB/s"
	backfillP99   = "the producer's p99 meanwhile, ms"
	backfillRatio = "the producer's p99 meanwhile / undisturbed"
)

// backfillTopic is filled by the first round and read by all of them.
const backfillTopic = "bench-backfill"

func fillBackfillTopic(ctx context.Context, b broker) error {
	client, err := kgo.NewClient(kgo.SeedBrokers(b.address))
	if err != nil {
		return err
	}
	defer client.Close()
	_, err = kadm.NewClient(client).CreateTopic(ctx, 1, 1, nil, backfillTopic)
	if errors.Is(err, kerr.TopicAlreadyExists) {
		return nil
	}
	if err == nil {
		_, err = produce{batch: 128 << 10, conns: 1, depth: 16, bytes: 5e9}.run(ctx, b, backfillTopic)
	}
	return err
}

func backfill(ctx context.Context, b broker, topic string) (work, error) {
	if err := fillBackfillTopic(ctx, b); err != nil {
		return work{}, err
	}
	if err := errors.Join(forgetPages(b.dir), awaitCalm(filepath.Dir(b.dir))); err != nil {
		return work{}, err
	}
	live := b.steadyLoad(topic, 1000)
	alone, err := live.while(ctx, func() error { return pause(ctx, scaled(undisturbedFor)) })
	if err != nil {
		return work{}, err
	}
	var rate float64
	meanwhile, err := live.while(ctx, func() error {
		began := time.Now()
		read, err := fetch{passes: 1}.run(ctx, b, backfillTopic)
		rate = float64(read.bytes) / 1e6 / time.Since(began).Seconds()
		return err
	})
	if err != nil {
		return work{}, err
	}
	return work{figures: []figure{
		{backfillRate, rate}, {"the producer's p99 undisturbed, ms", alone.p99()},
		{backfillP99, meanwhile.p99()}, {backfillRatio, meanwhile.p99() / alone.p99()},
	}}, nil
}

const memoryPerPartition = "KB for each partition"

// partitionMemory starts a node of its own, because a node that has served other workloads has memory to spare.
func partitionMemory(ctx context.Context, like broker, name string) (_ work, err error) {
	const partitions = 1000
	dir, err := os.MkdirTemp("", "ottla-bench")
	if err != nil {
		return work{}, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	address, err := process.FreeAddress()
	if err != nil {
		return work{}, err
	}
	b, err := like.program.serve(ctx, dir, address, "")
	if err != nil {
		return work{}, err
	}
	defer b.Kill()
	client, err := kgo.NewClient(kgo.SeedBrokers(b.address))
	if err != nil {
		return work{}, err
	}
	defer client.Close()
	idle, err := usageOf(b)
	topics := max(int(50**scale), 1)
	for i := 0; i < topics && err == nil; i++ {
		topic := fmt.Sprint(name, "-", i)
		if _, err = kadm.NewClient(client).CreateTopic(ctx, partitions, 1, nil, topic); err == nil {
			err = writeToEach(ctx, b, topic)
		}
	}
	if err != nil {
		return work{}, err
	}
	used, err := usageOf(b)
	return work{figures: []figure{{memoryPerPartition, (used.rssMB - idle.rssMB) * 1024 / float64(topics*partitions)}}}, err
}
