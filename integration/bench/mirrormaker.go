package main

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"strings"

	"ottla/integration/kafka"
	"ottla/integration/process"
)

const makerVersion = "4.4.0"

// makerWorker has large batches and socket buffers in place of the producer's defaults.
const makerWorker = `bootstrap.servers=%s
listeners=http://%s
offset.storage.file.filename=%s
plugin.discovery=service_load
key.converter=org.apache.kafka.connect.converters.ByteArrayConverter
value.converter=org.apache.kafka.connect.converters.ByteArrayConverter
header.converter=org.apache.kafka.connect.converters.ByteArrayConverter
producer.batch.size=524288
producer.linger.ms=20
producer.buffer.memory=67108864
producer.max.request.size=8388608
producer.send.buffer.bytes=-1
producer.enable.idempotence=true
producer.max.in.flight.requests.per.connection=5
`

// makerConnector copies records and does nothing else.
const makerConnector = `{
	"connector.class": "org.apache.kafka.connect.mirror.MirrorSourceConnector",
	"source.cluster.alias": %q, "source.cluster.bootstrap.servers": %q,
	"target.cluster.alias": "target", "target.cluster.bootstrap.servers": %q,
	"topics": %q, "tasks.max": "%d", "replication.factor": "1",
	"emit.offset-syncs.enabled": "false", "sync.topic.acls.enabled": "false",
	"source.consumer.max.poll.records": "5000", "source.consumer.receive.buffer.bytes": "-1"
}`

// mirrorMaker is a standalone Connect worker. Each copy is a new MirrorMaker 2 connector in the same, warm JVM.
type mirrorMaker struct {
	broker         // its address is that of the REST API
	source, target string
	copies         int
}

func startMirrorMaker(ctx context.Context, m *sandbox, source, target string) (*mirrorMaker, error) {
	libs, err := kafka.FetchArtifacts(ctx, "connect-mirror-"+makerVersion, kafka.Logger,
		"org.apache.kafka:connect-mirror:"+makerVersion, "org.apache.kafka:connect-runtime:"+makerVersion)
	if err != nil {
		return nil, err
	}
	address, err := process.FreeAddress()
	if err != nil {
		return nil, err
	}
	file := filepath.Join(m.dir, "worker.properties")
	if err := os.WriteFile(file, fmt.Appendf(nil, makerWorker, target, address, file+".offsets"), 0o644); err != nil {
		return nil, err
	}
	cmd := libs.Server(context.WithoutCancel(ctx), "2g", "org.apache.kafka.connect.cli.ConnectStandalone", file)
	started, err := process.Start(ctx, cmd, address)
	if err != nil {
		return nil, err
	}
	m.onStop(started.Kill)
	maker := &mirrorMaker{broker: broker{Process: started, address: address}, source: source, target: target}
	return maker, poll(ctx, "MirrorMaker", func() error { return maker.call(ctx, http.MethodGet, "/health", "") })
}

func (m *mirrorMaker) alias() string { return fmt.Sprint("copy", m.copies) }

// startCopy starts a task for each core, and returns the name that the topic gets at the target.
func (m *mirrorMaker) startCopy(ctx context.Context, topic string) (string, error) {
	m.copies++
	config := fmt.Sprintf(makerConnector, m.alias(), m.source, m.target, topic, runtime.NumCPU())
	return m.alias() + "." + topic, m.call(ctx, http.MethodPut, "/connectors/"+m.alias()+"/config", config)
}

func (m *mirrorMaker) stopCopy(ctx context.Context) error {
	return m.call(ctx, http.MethodDelete, "/connectors/"+m.alias(), "")
}

func (m *mirrorMaker) call(ctx context.Context, method, path, body string) error {
	req, err := http.NewRequestWithContext(ctx, method, "http://"+m.address+path, strings.NewReader(body))
	if err != nil {
		return err
	}
	req.Header.Set("Content-Type", "application/json")
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	answer, err := io.ReadAll(resp.Body)
	if err == nil && resp.StatusCode >= http.StatusMultipleChoices {
		err = fmt.Errorf("%s %s: %s: %s", method, path, resp.Status, answer)
	}
	return err
}
