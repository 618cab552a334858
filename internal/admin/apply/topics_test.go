package apply

import (
	"context"
	"encoding/binary"
	"io"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// laggingCluster is two brokers whose topic t has grown from one partition to three.
type laggingCluster struct {
	caughtUp   time.Time    // until then, the metadata has one partition
	reassigned atomic.Int32 // the first so many partitions have a second replica
}

func (c *laggingCluster) dial(context.Context, string, string) (net.Conn, error) {
	client, server := net.Pipe()
	go func() {
		defer server.Close()
		for c.serve(server) == nil {
		}
	}()
	return client, nil
}

func (c *laggingCluster) serve(conn net.Conn) error {
	var header struct {
		Size         int32
		Key, Version int16
		Correlation  [4]byte
		ClientIDSize int16
	}
	if err := binary.Read(conn, binary.BigEndian, &header); err != nil {
		return err
	}
	body := make([]byte, int(header.Size)+4-binary.Size(header))
	if _, err := io.ReadFull(conn, body); err != nil {
		return err
	}
	req := kmsg.RequestForKey(header.Key)
	req.SetVersion(header.Version)
	if req, ok := req.(*kmsg.AlterPartitionAssignmentsRequest); ok {
		if err := req.ReadFrom(body[header.ClientIDSize+1:]); err != nil {
			return err
		}
		c.reassigned.Store(int32(len(req.Topics[0].Partitions)))
	}
	resp, answer := req.ResponseKind(), header.Correlation[:]
	c.fill(resp)
	if resp.IsFlexible() && resp.Key() != kmsg.ApiVersions.Int16() {
		answer = append(answer, 0)
	}
	answer = resp.AppendTo(answer)
	_, err := conn.Write(slices.Concat(binary.BigEndian.AppendUint32(nil, uint32(len(answer))), answer))
	return err
}

func (c *laggingCluster) fill(resp kmsg.Response) {
	switch resp := resp.(type) {
	case *kmsg.ApiVersionsResponse:
		for _, key := range []kmsg.Key{kmsg.Produce, kmsg.Metadata, kmsg.DescribeConfigs,
			kmsg.ListPartitionReassignments, kmsg.AlterPartitionAssignments} {
			resp.ApiKeys = append(resp.ApiKeys, kmsg.ApiVersionsResponseApiKey{ApiKey: key.Int16(), MaxVersion: 1})
		}
	case *kmsg.DescribeConfigsResponse:
		resp.Resources = make([]kmsg.DescribeConfigsResponseResource, 1)
	case *kmsg.MetadataResponse:
		partitions := make([]kmsg.MetadataResponseTopicPartition, 3)
		for p := range int32(3) {
			replicas := []int32{1}
			if p < c.reassigned.Load() {
				replicas = append(replicas, 2)
			}
			partitions[p] = kmsg.MetadataResponseTopicPartition{Partition: p, Leader: 1, Replicas: replicas, ISR: replicas}
		}
		if time.Now().Before(c.caughtUp) {
			partitions = partitions[:1]
		}
		resp.ControllerID = 1
		resp.Brokers = []kmsg.MetadataResponseBroker{{NodeID: 1, Host: "one"}, {NodeID: 2, Host: "two"}}
		resp.Topics = []kmsg.MetadataResponseTopic{{Topic: new("t"), Partitions: partitions}}
	}
}

// raiseFactor plans and runs the change of t to two replicas, and returns how many partitions were reassigned.
func raiseFactor(t *testing.T, lag time.Duration) (int32, error) {
	c := &laggingCluster{caughtUp: time.Now().Add(lag)}
	cl, err := kgo.NewClient(kgo.SeedBrokers("one"), kgo.Dialer(c.dial))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	p := &planner{cluster: &cluster{client: cl}}
	p.planReplicas(t.Context(), &topic{Name: "t", Partitions: 3, Replicas: 2}, liveTopic{partitions: 1, replicas: 1})
	if len(p.changes) != 1 {
		t.Fatalf("planned %d changes, want 1: %+v", len(p.changes), p.findings)
	}
	err = p.changes[0].run(t.Context())
	return c.reassigned.Load(), err
}

func TestANewReplicationFactorWaitsForNewPartitions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		if reassigned, err := raiseFactor(t, 3*time.Second); reassigned != 3 || err != nil {
			t.Errorf("reassigned %d partitions, want 3: %v", reassigned, err)
		}
	})
}

func TestANewReplicationFactorFailsIfNewPartitionsStayUnknown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		reassigned, err := raiseFactor(t, time.Hour)
		if reassigned != 0 || err == nil || !strings.Contains(err.Error(), "does not have its 3 partitions yet") {
			t.Errorf("reassigned %d partitions, want 0 and a refusal: %v", reassigned, err)
		}
	})
}
