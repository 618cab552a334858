package node

import (
	"encoding/binary"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/log/batch"
	"ottla/log/vfs"
)

// Each refusal is logged before its client is answered or disconnected.
func TestTheLogDescribesRefusedBatches(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	var log heard
	n, err := Start(t.Context(), Config{
		FS: vfs.NewMem(), Data: "data", Listen: "127.0.0.1:0", HTTP: "127.0.0.1:0",
		Logger:     slog.New(slog.NewTextHandler(&log, nil)),
		Properties: map[string]string{"socket.request.max.bytes": "2000000", "ottla.rest": "on", "ottla.sqs": "on"},
	})
	must(err)
	defer mustClose(t, n)
	expect := func(format string, args ...any) {
		t.Helper()
		pattern := `"batch refused" audit=refused principal=User:ANONYMOUS client=127.0.0.1:\d+ .*` + format
		if pattern = fmt.Sprintf(pattern, args...); !regexp.MustCompile(pattern).MatchString(log.String()) {
			t.Errorf("no line matches %s:\n%s", pattern, log.String())
		}
	}
	cl, err := kgo.NewClient(kgo.SeedBrokers(n.Addr().String()))
	must(err)
	defer cl.Close()
	configs := map[string]*string{"max.message.bytes": new("1000"), "cleanup.policy": new("compact")}
	created, err := kadm.NewClient(cl).CreateTopic(t.Context(), 1, 1, configs, "t")
	must(err)

	produce := func(clientID, topic string, version, acks int16, valueBytes int) (batchBytes, frameBytes int) {
		b := batch.NewBuilder()
		b.Add(1, nil, make([]byte, valueBytes))
		records := b.Build(nil)
		req := &kmsg.ProduceRequest{Version: version, Acks: acks, Topics: []kmsg.ProduceRequestTopic{{
			Topic: topic, TopicID: created.ID, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: records}},
		}}}
		frame := kmsg.NewRequestFormatter(kmsg.FormatterClientID(clientID)).AppendRequest(nil, req, 1)
		conn, err := net.Dial("tcp", n.Addr().String())
		must(err)
		defer conn.Close()
		_, err = conn.Write(frame[:min(len(frame), 4000)])
		must(err)
		_, _ = conn.Read(make([]byte, 1)) // a response and a closed connection do equally
		return len(records), int(binary.BigEndian.Uint32(frame))
	}
	size, _ := produce("large", "t", 9, -1, 2000)
	expect("client_id=large request=Produce topic=t bytes=%d error=MESSAGE_TOO_LARGE reason=.*1000", size)
	size, _ = produce("keyless", "t", 13, 0, 10)
	expect("client_id=keyless .*topic=t bytes=%d error=INVALID_RECORD reason=.*without key", size)
	produce("retries", "absent", 9, -1, 10)
	produce("forgets", "absent", 9, 0, 10)
	expect("client_id=forgets .*topic=absent bytes=%d error=UNKNOWN_TOPIC_OR_PARTITION", size)
	if strings.Contains(log.String(), "client_id=retries") {
		t.Errorf("a batch that is retried is logged:\n%s", log.String())
	}
	for _, version := range []int16{2, 7, 13} {
		_, size = produce(fmt.Sprint("v", version), "t", version, 1, 3_000_000)
		expect("client_id=v%d .*topic=t bytes=%d error=MESSAGE_TOO_LARGE .*socket.request.max.bytes", version, size)
	}

	post := func(path, mediaType, action, body string) {
		req, err := http.NewRequest(http.MethodPost, "http://"+n.HTTPAddr().String()+path, strings.NewReader(body))
		must(err)
		req.Close = true
		req.Header.Set("Content-Type", mediaType)
		if action != "" {
			req.Header.Set("X-Amz-Target", "AmazonSQS."+action)
		}
		resp, err := http.DefaultClient.Do(req)
		must(err)
		_, err = io.Copy(io.Discard, resp.Body)
		must(err)
		must(resp.Body.Close())
	}
	const v2, sqs = "application/vnd.kafka.json.v2+json", "application/x-amz-json-1.0"
	post("/rest/topics/t", v2, "", `{"records":[{"value":1}]}`)
	expect(`request=Produce topic=t bytes=69 error=INVALID_RECORD`)
	post("/rest/topics/t", v2, "", `{"records":[{"key":1,"value":1},{"value":1}]}`)
	expect(`request="POST .* topic=t bytes=69 error=422 reason=.*without key`)
	post("/rest/topics/t", v2, "", `{"records"`)
	expect(`request="POST .* topic=t bytes=10 error=4`)
	post("/rest/v3/clusters/"+n.ClusterID()+"/topics/t/records", "application/json", "", `null`)
	expect(`request="POST /rest/v3.* topic=t bytes=4 error=400`)
	post("/", sqs, "CreateQueue", `{"QueueName":"q"}`)
	post("/", sqs, "SendMessage", `{"QueueUrl":"http://localhost/000000000000/q","MessageBody":"a\u0000"}`)
	expect(`request=SendMessage topic=q bytes=2 error=InvalidMessageContents`)

	post("/rest/topics/t", "application/vnd.kafka.binary.v2+json", "", `{"records":[{"value":"PRIVATE!"}]}`)
	expect(`request="POST .* topic=t bytes=34 error=400`)
	post("/", sqs, "SendMessage",
		`{"QueueUrl":"http://localhost/000000000000/q","MessageBody":"abc","MessageGroupId":"PRIVATE key"}`)
	expect(`request=SendMessage topic=q bytes=3 error=InvalidParameterValue`)
	if strings.Contains(log.String(), "PRIVATE") {
		t.Errorf("the log quotes a record:\n%s", log.String())
	}
}
