package main

import (
	"context"
	"fmt"
	"time"
)

const (
	readShare       = "consumer's rate over the download's"
	readDisturbance = "producer's p99 beside the consumer, over its usual"

	// defaultFetchBytes is the default of max.partition.fetch.bytes.
	defaultFetchBytes = 1 << 20
	quietFor          = 5 * time.Second
)

// tieredRead compares one consumer of one partition with a parallel download of the partition's objects.
// A steady producer runs beside both. Its latency beside the download, in which the broker has no part,
// shows how much of the disturbance comes from sharing the machine with the store.
type tieredRead struct {
	bytes float64 // at scale 1
}

func (r tieredRead) load(ctx context.Context, s *objectStore) (tieredRound, error) {
	const prefix = "read"
	c, err := startTieredNode(ctx, storeArgs(&s.Direct, prefix))
	if err != nil {
		return nil, err
	}
	s.onStop(c.close)
	n := c.nodes[0]
	producer := steadyLoad{seeds: []string{n.address}, topic: "steady", recordBytes: steadyBytes, every: steadyEvery}
	if err := c.create(ctx, producer.topic, steadyPartitions, nil); err != nil {
		return nil, err
	}
	if err := c.loadBucket(ctx, 1, int64(r.bytes**scale)); err != nil {
		return nil, err
	}
	n.args = storeArgs(&s.Delayed, prefix)
	return func(ctx context.Context) ([]figure, error) {
		partitions, err := c.restart(ctx) // empties the cache
		if err != nil {
			return nil, err
		}
		usual, err := producer.while(ctx, func() error { return pause(ctx, quietFor) })
		if err != nil {
			return nil, err
		}
		var consumed int64
		var reading span
		besideConsumer, idleReading, err := beside(ctx, producer, func() (err error) {
			reading, err = spent(n.broker, func() (err error) {
				consumed, err = consumeTiered(ctx, n.broker, partitions[0].TieredEnd)
				return err
			})
			return err
		})
		if err != nil {
			return nil, err
		}
		var downloadRate float64
		besideDownload, idleDownloading, err := beside(ctx, producer, func() (err error) {
			downloadRate, err = s.download(ctx, prefix)
			return err
		})
		if err != nil {
			return nil, err
		}
		loaded, err := n.number(ctx, "/metrics", "ottla_storage_read_bytes_total")
		if err != nil {
			return nil, err
		}
		if loaded < float64(consumed) {
			return nil, fmt.Errorf("only %.0f of the consumer's %d bytes came from the bucket", loaded, consumed)
		}
		rate := float64(consumed) / 1e6 / reading.seconds
		return []figure{
			{"consumer, MB/s", rate},
			{"parallel download, MB/s", downloadRate},
			{readShare, rate / downloadRate},
			{"idle share of the cores beside the consumer", idleReading},
			{"idle share of the cores beside the download", idleDownloading},
			{"bytes read from the bucket per byte consumed", loaded / float64(consumed)},
			{"broker's CPU s per GB consumed, with the producer's load", reading.cpuS / (float64(consumed) / 1e9)},
			{"broker's memory afterwards, MB", reading.rssMB},
			{"producer's usual p99, ms", usual.p99()},
			{"producer's p99 beside the consumer, ms", besideConsumer.p99()},
			{readDisturbance, besideConsumer.p99() / usual.p99()},
			{"producer's p99 beside the download, over its usual", besideDownload.p99() / usual.p99()},
		}, nil
	}, nil
}

// beside runs f beside a producer. It returns the producer's latencies, and the idle share of the cores.
func beside(ctx context.Context, producer steadyLoad, f func() error) (l *latencies, idle float64, err error) {
	l, err = producer.while(ctx, func() (err error) {
		idle, err = idleShare(f)
		return err
	})
	return l, idle, err
}

// consumeTiered fetches partition 0 of tieredTopic up to an offset, with one request in flight.
func consumeTiered(ctx context.Context, b broker, end int64) (bytes int64, err error) {
	conn, err := b.connect(ctx)
	if err != nil {
		return 0, err
	}
	defer conn.Close()
	var buf []byte
	for at := int64(0); at < end && ctx.Err() == nil; {
		if _, err := conn.Write(encodeFetch(tieredTopic, 0, at, defaultFetchBytes)); err != nil {
			return 0, err
		}
		if buf, err = readFrame(conn, buf); err != nil {
			return 0, err
		}
		records, err := fetched(buf)
		if err == nil && len(records) > 0 { // none if a load has outlasted the fetch's wait
			at, err = behind(records, at)
		}
		if err != nil {
			return 0, fmt.Errorf("fetch from the bucket: %w", err)
		}
		bytes += int64(len(records))
	}
	return bytes, ctx.Err()
}
