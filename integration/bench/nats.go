package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"ottla/integration/process"
)

// natsVersion is the newest server that builds with the Go version of go.mod.
const natsVersion = "v2.15.4"

// fetchNATS builds the NATS server into the user's cache, unless it is there, and returns its path.
func fetchNATS(ctx context.Context) (string, error) {
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", err
	}
	dir := filepath.Join(cache, "ottla-clients", "nats-"+natsVersion)
	path := filepath.Join(dir, "nats-server")
	if _, err := os.Stat(path); err == nil {
		return path, nil
	}
	cmd := exec.CommandContext(ctx, "go", "install", "github.com/nats-io/nats-server/v2@"+natsVersion)
	cmd.Env = append(os.Environ(), "GOBIN="+dir)
	if out, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("build the NATS server: %w\n%s", err, out)
	}
	return path, nil
}

func serveNATS(ctx context.Context, dir string, synced bool) (broker, error) {
	path, err := fetchNATS(ctx)
	if err != nil {
		return broker{}, err
	}
	address, err := process.FreeAddress()
	if err != nil {
		return broker{}, err
	}
	interval := "2m"
	if synced {
		interval = "always"
	}
	file := filepath.Join(dir, "nats.conf")
	config := fmt.Sprintf("listen: %q\njetstream { store_dir: %q, sync_interval: %q }\n", address, dir, interval)
	if err := os.WriteFile(file, []byte(config), 0o644); err != nil {
		return broker{}, err
	}
	started, err := process.Start(ctx, exec.Command(path, "-c", file), address)
	return broker{Process: started, address: address, dir: dir, nats: true}, err
}

// workQueue is a JetStream stream in files, with work-queue retention and one pull consumer that has
// the limits of a share partition.
type workQueue struct {
	address, name string
}

func (q workQueue) connect() (jetstream.JetStream, error) {
	conn, err := nats.Connect("nats://" + q.address)
	if err != nil {
		return nil, err
	}
	return jetstream.New(conn)
}

// runNATS is drainQueue on a JetStream work queue.
func (d drainQueue) runNATS(ctx context.Context, b broker, name string) (_ work, err error) {
	q := workQueue{b.address, name}
	js, err := q.connect()
	if err != nil {
		return work{}, err
	}
	defer js.Conn().Close()
	stream, err := js.CreateStream(ctx, jetstream.StreamConfig{
		Name: name, Retention: jetstream.WorkQueuePolicy, Storage: jetstream.FileStorage,
	})
	if err != nil {
		return work{}, fmt.Errorf("create the stream: %w", err)
	}
	defer func() { err = errors.Join(err, js.DeleteStream(ctx, name)) }()
	filled, err := q.fill(ctx, js, scaledCount(d.records))
	if err != nil {
		return work{}, err
	}
	if _, err := stream.CreateConsumer(ctx, jetstream.ConsumerConfig{
		Durable: name, AckPolicy: jetstream.AckExplicitPolicy, MaxAckPending: 2000,
	}); err != nil {
		return work{}, fmt.Errorf("create the consumer: %w", err)
	}
	flushPageCache()
	return newRace(d.consumers, filled).run(ctx, b, q.consume)
}

// fill publishes up to n messages, but no longer than a race lasts, and returns how many.
func (q workQueue) fill(ctx context.Context, js jetstream.JetStream, n int) (filled int, err error) {
	payload := make([]byte, queueRecordBytes)
	for began := time.Now(); filled < n && time.Since(began) < raceTime; {
		var futures []jetstream.PubAckFuture
		for range min(queueFetchRecords, n-filled) {
			f, err := js.PublishAsync(q.name, payload)
			if err != nil {
				return 0, err
			}
			futures = append(futures, f)
		}
		for _, f := range futures {
			select {
			case <-f.Ok():
				filled++
			case err := <-f.Err():
				return 0, fmt.Errorf("publish: %w", err)
			case <-ctx.Done():
				return 0, ctx.Err()
			}
		}
	}
	return filled, nil
}

// consume acknowledges each message, and waits for the server to confirm the last of each fetch.
func (q workQueue) consume(ctx context.Context, r *race) error {
	js, err := q.connect()
	if err != nil {
		return err
	}
	defer js.Conn().Close()
	consumer, err := js.Consumer(ctx, q.name, q.name)
	if err != nil {
		return err
	}
	for r.awaitStart(ctx); !r.over() && ctx.Err() == nil; {
		batch, err := consumer.Fetch(queueFetchRecords, jetstream.FetchMaxWait(queueFetchWait))
		if err != nil {
			return err
		}
		var messages []jetstream.Msg
		for m := range batch.Messages() {
			messages = append(messages, m)
		}
		for i, m := range messages {
			if i < len(messages)-1 {
				err = errors.Join(err, m.Ack())
			} else {
				err = errors.Join(err, m.DoubleAck(ctx))
			}
		}
		if err = errors.Join(err, batch.Error()); err != nil {
			return err
		}
		r.add(len(messages))
	}
	return ctx.Err()
}
