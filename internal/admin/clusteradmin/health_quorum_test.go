package clusteradmin

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/admin"
)

type fakeState int

const (
	fakeHealthy    fakeState = iota
	fakeLeaderless           // answers everything but DescribeQuorum
	fakeFrozen               // accepts connections and answers nothing
	fakeDead                 // refuses connections
)

// fakeCluster is nodes 1 to 3 at node1:9092 to node3:9092. All three are voters and count as live
// brokers, and there are no topics.
type fakeCluster [3]fakeState

func (c fakeCluster) dial(_ context.Context, _, address string) (net.Conn, error) {
	var id int
	if _, err := fmt.Sscanf(address, "node%d:9092", &id); err != nil {
		return nil, err
	}
	if c[id-1] == fakeDead {
		return nil, errors.New("connection refused")
	}
	client, server := net.Pipe()
	go c[id-1].serve(server)
	return client, nil
}

// serve answers requests until the client closes the connection.
func (s fakeState) serve(conn net.Conn) {
	defer conn.Close()
	for {
		var size uint32
		if binary.Read(conn, binary.BigEndian, &size) != nil {
			return
		}
		header := make([]byte, size)
		if _, err := io.ReadFull(conn, header); err != nil {
			return
		}
		key, version := int16(binary.BigEndian.Uint16(header)), int16(binary.BigEndian.Uint16(header[2:]))
		if s == fakeFrozen || s == fakeLeaderless && key == kmsg.DescribeQuorum.Int16() {
			continue
		}
		resp := fakeResponse(key)
		resp.SetVersion(version)
		frame := slices.Clone(header[4:8]) // the correlation id
		if resp.IsFlexible() && key != kmsg.ApiVersions.Int16() {
			frame = append(frame, 0)
		}
		frame = resp.AppendTo(frame)
		if _, err := conn.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(frame))), frame...)); err != nil {
			return
		}
	}
}

func fakeResponse(key int16) kmsg.Response {
	resp := kmsg.ResponseForKey(key)
	quorum := kmsg.DescribeQuorumResponseTopicPartition{LeaderID: 2}
	for id := int32(1); id <= 3; id++ {
		host := fmt.Sprint("node", id)
		switch r := resp.(type) {
		case *kmsg.DescribeClusterResponse:
			r.Brokers = append(r.Brokers, kmsg.DescribeClusterResponseBroker{NodeID: id, Host: host, Port: 9092})
		case *kmsg.MetadataResponse:
			r.Brokers = append(r.Brokers, kmsg.MetadataResponseBroker{NodeID: id, Host: host, Port: 9092})
		}
		voter := kmsg.DescribeQuorumResponseTopicPartitionReplicaState{ReplicaID: id}
		quorum.CurrentVoters = append(quorum.CurrentVoters, voter)
	}
	switch r := resp.(type) {
	case *kmsg.ApiVersionsResponse:
		for _, k := range []kmsg.Key{
			kmsg.ApiVersions, kmsg.Metadata, kmsg.DescribeCluster, kmsg.DescribeQuorum, kmsg.DescribeConfigs,
			kmsg.DescribeLogDirs,
		} {
			api := kmsg.ApiVersionsResponseApiKey{ApiKey: k.Int16(), MaxVersion: k.Request().MaxVersion()}
			r.ApiKeys = append(r.ApiKeys, api)
		}
	case *kmsg.DescribeConfigsResponse:
		r.Resources = make([]kmsg.DescribeConfigsResponseResource, 1)
	case *kmsg.DescribeQuorumResponse:
		r.Topics = []kmsg.DescribeQuorumResponseTopic{{Partitions: []kmsg.DescribeQuorumResponseTopicPartition{quorum}}}
	}
	return resp
}

func TestHealthTellsALostQuorumFromAnIsolatedNode(t *testing.T) {
	for _, c := range []struct {
		name    string
		cluster fakeCluster
		seeds   []string
		want    []string // kind and node of each finding
	}{
		{"healthy", fakeCluster{}, []string{"node1:9092"}, nil},
		{"lost", fakeCluster{fakeLeaderless, fakeFrozen, fakeDead}, []string{"node1:9092"}, []string{"no_quorum -1"}},
		{"isolated", fakeCluster{fakeLeaderless}, []string{"node1:9092"}, []string{"isolated 1"}},
		{"frozen seed", fakeCluster{fakeFrozen}, []string{"node1:9092", "node2:9092"}, []string{"unreachable 1"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				findings, err := CheckHealth(t.Context(),
					admin.Seeds{Addresses: c.seeds, Options: []kgo.Opt{kgo.Dialer(c.cluster.dial)}})
				var got []string
				for _, f := range findings {
					got = append(got, fmt.Sprint(f.Kind, " ", f.Node))
				}
				if err != nil || !slices.Equal(got, c.want) {
					t.Errorf("findings %v, error %v; want %v", findings, err, c.want)
				}
			})
		})
	}
}
