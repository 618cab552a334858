package ottla_test

import (
	"context"
	"fmt"
	"log"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla"
)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

// Start a node on a free port, then produce and consume a record with an ordinary Kafka client.
func Example() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	dir, err := os.MkdirTemp("", "ottla")
	check(err)
	defer os.RemoveAll(dir)

	node, err := ottla.Start(ctx, ottla.Config{Data: dir, Listen: "127.0.0.1:0", Logger: slog.New(slog.DiscardHandler)})
	check(err)
	defer func() { check(node.Close(ctx)) }()

	client, err := kgo.NewClient(kgo.SeedBrokers(node.Addr().String()))
	check(err)
	defer client.Close()
	_, err = kadm.NewClient(client).CreateTopic(ctx, 1, 1, nil, "greetings")
	check(err)
	check(client.ProduceSync(ctx, &kgo.Record{Topic: "greetings", Value: []byte("hello")}).FirstErr())

	client.AddConsumeTopics("greetings")
	fetches := client.PollFetches(ctx)
	check(fetches.Err())
	for _, r := range fetches.Records() {
		fmt.Printf("%s at offset %d: %s\n", r.Topic, r.Offset, r.Value)
	}
	// Output: greetings at offset 0: hello
}

// Run three nodes in one process. The first bootstraps the cluster, and the others join it.
func Example_cluster() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	dir, err := os.MkdirTemp("", "ottla")
	check(err)
	defer os.RemoveAll(dir)

	config := ottla.Config{Listen: "127.0.0.1:0", Logger: slog.New(slog.DiscardHandler)}
	for i := range 3 {
		config.Data = filepath.Join(dir, strconv.Itoa(i))
		node, err := ottla.Start(ctx, config)
		check(err)
		defer func() { check(node.Close(ctx)) }()
		if i == 0 {
			config.Join, config.Secret = []string{node.Addr().String()}, node.Secret
		}
	}

	client, err := kgo.NewClient(kgo.SeedBrokers(config.Join...))
	check(err)
	defer client.Close()
	admin := kadm.NewClient(client)
	brokers, err := admin.ListBrokers(ctx)
	check(err)
	topic, err := admin.CreateTopic(ctx, 6, 3, nil, "orders")
	check(err)
	fmt.Println("brokers:", brokers.NodeIDs())
	fmt.Println("replication factor:", topic.ReplicationFactor)
	// Output:
	// brokers: [1 2 3]
	// replication factor: 3
}
