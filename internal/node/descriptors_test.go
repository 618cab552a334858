package node

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/log/batch"
)

// underFileLimit runs the calling test again in a child process with a limit of open files. It
// returns true in that child.
func underFileLimit(t *testing.T, limit uint64) bool {
	t.Helper()
	const variable = "OTTLA_TEST_FILE_LIMIT"
	if os.Getenv(variable) != "" {
		if err := syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Cur: limit, Max: limit}); err != nil {
			t.Fatal(err)
		}
		return true
	}
	child := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$", "-test.timeout=5m")
	child.Env = append(os.Environ(), variable+"=1")
	if out, err := child.CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
	return false
}

// roundTrip sends a request of a version without tagged fields on a new connection.
func roundTrip[R kmsg.Response](t *testing.T, n *Node, req kmsg.Request) R {
	t.Helper()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatalf("%s: %v", kmsg.NameForKey(req.Key()), err)
		}
	}
	c, err := net.Dial("tcp", n.Addr().String())
	must(err)
	defer c.Close()
	_, err = c.Write(kmsg.NewRequestFormatter().AppendRequest(nil, req, 1))
	must(err)
	var size uint32
	must(binary.Read(c, binary.BigEndian, &size))
	frame := make([]byte, size)
	_, err = io.ReadFull(c, frame)
	must(err)
	resp := req.ResponseKind()
	must(resp.ReadFrom(frame[4:]))
	return resp.(R)
}

func TestHopelessFileLimitIsRefusedAtStart(t *testing.T) {
	if !underFileLimit(t, 64) {
		return
	}
	_, err := Start(t.Context(), quietly(Config{Data: t.TempDir()}))
	if err == nil || !strings.Contains(err.Error(), "is 64, and this node needs at least 128") {
		t.Errorf("start gives %v", err)
	}
}

func TestOneRequestCoversMorePartitionsThanTheFileLimit(t *testing.T) {
	const limit, partitions = 128, 200
	if !underFileLimit(t, limit) {
		return
	}
	c := Config{Data: t.TempDir(), Properties: map[string]string{"ottla.ballast.bytes": "0"}}
	n := mustStart(t, c)
	create := &kmsg.CreateTopicsRequest{Version: 4, TimeoutMillis: 60_000,
		Topics: []kmsg.CreateTopicsRequestTopic{{Topic: "t", NumPartitions: partitions, ReplicationFactor: 1}}}
	if code := roundTrip[*kmsg.CreateTopicsResponse](t, n, create).Topics[0].ErrorCode; code != 0 {
		t.Fatal(kerr.ErrorForCode(code))
	}
	value := func(p int32) []byte { return fmt.Appendf(nil, "record of %d.", p) }
	produce := &kmsg.ProduceRequest{Version: 7, Acks: -1, TimeoutMillis: 120_000,
		Topics: []kmsg.ProduceRequestTopic{{Topic: "t"}}}
	fetch := &kmsg.FetchRequest{Version: 4, ReplicaID: -1, MaxBytes: 1 << 20,
		Topics: []kmsg.FetchRequestTopic{{Topic: "t"}}}
	for p := range int32(partitions) {
		b := batch.NewBuilder()
		b.Add(-1, nil, value(p))
		produce.Topics[0].Partitions = append(produce.Topics[0].Partitions,
			kmsg.ProduceRequestTopicPartition{Partition: p, Records: b.Build(nil)})
		fetch.Topics[0].Partitions = append(fetch.Topics[0].Partitions,
			kmsg.FetchRequestTopicPartition{Partition: p, PartitionMaxBytes: 1 << 20})
	}
	// fetchAll repeats the fetch until the node leads every partition.
	fetchAll := func() []kmsg.FetchResponseTopicPartition {
		for {
			all, led := roundTrip[*kmsg.FetchResponse](t, n, fetch).Topics[0].Partitions, true
			for _, p := range all {
				led = led && p.ErrorCode != kerr.NotLeaderForPartition.Code &&
					p.ErrorCode != kerr.UnknownTopicOrPartition.Code
			}
			if led {
				return all
			}
		}
	}
	fetchAll()
	for round := 1; round <= 2; round++ { // the second after a restart
		for _, p := range roundTrip[*kmsg.ProduceResponse](t, n, produce).Topics[0].Partitions {
			if p.ErrorCode != 0 {
				t.Fatalf("produce to partition %d: %v", p.Partition, kerr.ErrorForCode(p.ErrorCode))
			}
		}
		for _, p := range fetchAll() {
			if got := bytes.Count(p.RecordBatches, value(p.Partition)); got != round {
				t.Fatalf("partition %d: %d records, want %d: %v", p.Partition, got, round,
					kerr.ErrorForCode(p.ErrorCode))
			}
		}
		mustClose(t, n)
		if round == 1 {
			n = mustStart(t, c)
			fetchAll()
		}
	}
}
