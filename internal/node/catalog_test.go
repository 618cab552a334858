package node

import (
	"context"
	"errors"
	"math"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/storage/catalog"
	"ottla/internal/storage/object"
	"ottla/protocol"
	"ottla/protocol/memnet"
)

func TestEveryBrokerReachesTheCatalogAcrossAFailover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network, seed := memnet.New(), []string{lagHost(0) + ":9092"}
		nodes := []*Node{startMemoryNode(t, network, 0, nil)}
		nodes = append(nodes, startMemoryNode(t, network, 1, seed), startMemoryNode(t, network, 2, seed))
		time.Sleep(time.Minute) // every node is a voter
		if nodes[0].metadata.Image().Catalog() != nil {
			t.Fatal("the catalog exists before its first use")
		}
		partition := protocol.TopicIDPartition{ID: protocol.TopicID{7}}
		addOne := func(n *Node, end protocol.Offset) {
			t.Helper()
			client := n.storage.Catalog
			e, err := client.Do(t.Context(), catalog.Request{
				Op: catalog.Claim, Partition: partition, MetadataOffset: math.MaxInt64, // no image drops the entry
			})
			if err != nil || e.End != end || len(e.Ranges) != int(end) {
				t.Fatalf("broker %d claimed %+v, %v", n.id, e, err)
			}
			added := []object.Range{{ID: object.ID{Claim: e.Claim}, Base: end, Next: end + 1}}
			_, err = client.Do(t.Context(), catalog.Request{
				Op: catalog.Add, Partition: partition, Claim: e.Claim, Ranges: added,
			})
			if err != nil {
				t.Fatal(err)
			}
		}
		for i, n := range nodes {
			addOne(n, protocol.Offset(i))
		}
		checkClientsCannotWriteTheCatalog(t, network, seed)

		shards := nodes[0].metadata.Image().Catalog().Partitions
		leader := shards[catalog.ShardOf(partition.ID, len(shards))].Leader
		if err := nodes[leader-1].Close(context.Background()); err != nil {
			t.Fatal(err)
		}
		addOne(nodes[leader%3], 3)
		addOne(nodes[(leader+1)%3], 4)
	})
}

func checkClientsCannotWriteTheCatalog(t *testing.T, network *memnet.Network, seed []string) {
	cl, err := kgo.NewClient(kgo.SeedBrokers(seed...), kgo.Dialer(network.Dial), kgo.ClientID("__admin_client"))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	topics, err := kadm.NewClient(cl).ListTopicsWithInternal(t.Context(), catalog.Topic)
	if got := topics[catalog.Topic]; err != nil || !got.IsInternal || got.Partitions.NumReplicas() != 3 {
		t.Errorf("%+v, %v", got, err)
	}
	err = cl.ProduceSync(t.Context(), &kgo.Record{Topic: catalog.Topic, Key: []byte("k")}).FirstErr()
	if !errors.Is(err, kerr.InvalidTopicException) {
		t.Errorf("producing to the catalog: %v", err)
	}
}
