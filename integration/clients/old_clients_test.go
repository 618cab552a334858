//go:build clients

package clients

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"ottla/integration/access"
	"ottla/integration/kafka"
)

// withPatience returns a context that turns a client's endless retries into a failure.
func withPatience(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	t.Cleanup(cancel)
	return ctx
}

func TestOldJavaClients(t *testing.T) {
	own := startOttla(t, "--set", "group.initial.rebalance.delay.ms=0")
	const works = "retention 9000000\nread [first, last], committed 5"
	for _, c := range []struct{ version, class, want string }{
		{"0.10.2.2", "MessageConsumer", "offset 0\nread value"},
		{"0.11.0.3", "OldClient", works}, {"1.1.1", "OldClient", works}, {"2.0.1", "OldClient", works},
	} {
		t.Run(c.version, func(t *testing.T) {
			libs, err := kafka.FetchArtifacts(t.Context(), "kafka-clients-"+c.version,
				"org.apache.kafka:kafka-clients:"+c.version)
			need(t, err)
			classes := t.TempDir()
			need(t, libs.Compile(t.Context(), classes, "testdata/old/"+c.class+".java"))
			cmd := libs.Program(withPatience(t), classes, c.class, own.address, "java-"+c.version)
			if got := standardOutput(t, cmd); got != c.want {
				t.Errorf("got:\n%s\nwant:\n%s", got, c.want)
			}
		})
	}
}

func TestOldPythonClients(t *testing.T) {
	// kafka-python 2.0.2 cannot be imported from Python 3.12 on, so these clients run on Debian's 3.11.
	dir := installPackages(t, `/usr/bin/python3 -m venv "$0"
		"$0/bin/pip" install --quiet faust-streaming==0.15.3 mode-streaming==0.7.1 aiokafka==0.12.0 \
			kafka-python==2.0.2 python-snappy==0.7.3 lz4==4.4.5 xxhash==4.1.0`)
	own := startOttla(t, "--set", "group.initial.rebalance.delay.ms=0")
	for client, want := range map[string]string{
		"faust":  "[('a', 2), ('b', 1), ('end', 1)]",
		"pinned": "read 12\nread 12\nread 12\nread 12",
		"guess":  "(2, 5, 0) (2, 6, 0)", // the newest that kafka-python and aiokafka can tell
	} {
		t.Run(client, func(t *testing.T) {
			cmd := exec.CommandContext(withPatience(t), dir+"/bin/python", "-B", "testdata/old/python_clients.py",
				client, own.address)
			cmd.Env = isolatedEnvironment(t)
			if got := standardOutput(t, cmd); got != want {
				t.Errorf("got:\n%s\nwant:\n%s", got, want)
			}
		})
	}
}

func TestOldVersionsDoNotChangeTheGuessOfFranzGo(t *testing.T) {
	listed, err := kmsg.NewPtrApiVersionsRequest().RequestWith(t.Context(), client(t, startOttla(t).address))
	need(t, err)
	guess := kversion.FromApiVersionsResponse(listed).VersionGuess()
	for i, k := range listed.ApiKeys {
		listed.ApiKeys[i].MinVersion = max(k.MinVersion, access.Kafka4MinVersions[k.ApiKey])
	}
	if without := kversion.FromApiVersionsResponse(listed).VersionGuess(); guess != without {
		t.Errorf("the guess is %q, and %q without the old versions", guess, without)
	}
}

// Each consumer runs twice, and the second run must go on where the first has committed.
func TestConsumersOfOldFormatsReadInAGroup(t *testing.T) {
	modules := installPackages(t, `npm install --no-audit --no-fund --ignore-scripts --prefix "$0" kafka-node@5.0.0`)
	own := startOttla(t, "--set", "group.initial.rebalance.delay.ms=0")
	codecs := []kgo.CompressionCodec{kgo.NoCompression(), kgo.GzipCompression(), kgo.Lz4Compression()}
	for topic, c := range map[string]struct {
		command []string
		codecs  []kgo.CompressionCodec
	}{
		"kafka-node": {[]string{"node", "testdata/old/kafka_node.js"}, codecs}, // its snappy is a native add-on
		"sarama":     {[]string{buildGoClient(t, "testdata/old/sarama.go")}, append(codecs, kgo.SnappyCompression())},
	} {
		t.Run(topic, func(t *testing.T) {
			for range 2 {
				var want []string
				for _, codec := range c.codecs {
					want = append(want, commitThree(t, own.address, topic, codec)...)
				}
				args := slices.Concat(c.command[1:], []string{own.address, topic, fmt.Sprint(len(want))})
				cmd := exec.CommandContext(withPatience(t), c.command[0], args...)
				cmd.Env = append(os.Environ(), "NODE_PATH="+modules+"/node_modules")
				if got := standardOutput(t, cmd); got != strings.Join(want, "\n") {
					t.Fatalf("got:\n%s\nwant:\n%s", got, strings.Join(want, "\n"))
				}
			}
		})
	}
}

// commitThree writes a transaction of three records with a header, and returns their offsets and values.
func commitThree(t *testing.T, address, topic string, codec kgo.CompressionCodec) (lines []string) {
	cl := client(t, address, kgo.TransactionalID(topic), kgo.AllowAutoTopicCreation(),
		kgo.ProducerBatchCompression(codec))
	need(t, cl.BeginTransaction())
	var records []*kgo.Record
	for i := range 3 {
		value := bytes.Repeat([]byte{'a' + byte(i)}, 100)
		records = append(records, &kgo.Record{Topic: topic, Value: value, Headers: []kgo.RecordHeader{{Key: "h"}}})
	}
	need(t, cl.ProduceSync(t.Context(), records...).FirstErr())
	need(t, cl.EndTransaction(t.Context(), kgo.TryCommit))
	for _, r := range records {
		lines = append(lines, fmt.Sprintf("%d %s", r.Offset, r.Value))
	}
	return lines
}

// buildGoClient builds a program that uses sarama or an older franz-go, and returns its path.
func buildGoClient(t *testing.T, file string) string {
	module := installPackages(t, `cd "$0" && echo 'module clients' >go.mod
		go get github.com/IBM/sarama@v1.45.2 github.com/twmb/franz-go/pkg/kgo@v1.19.5 \
			github.com/twmb/franz-go/pkg/sasl/kerberos@v1.1.0`)
	source, err := filepath.Abs(file)
	need(t, err)
	program := filepath.Join(t.TempDir(), "client")
	standardOutput(t, exec.CommandContext(t.Context(), "go", "build", "-C", module, "-o", program, source))
	return program
}

// These releases send their Kerberos token without SaslHandshake.
func TestGoClientsLogInWithKerberos(t *testing.T) {
	program := buildGoClient(t, "testdata/kerberos/go_clients.go")
	r := startRealm(t)
	own := r.startBroker(t, "", "ottla")
	write := func(user string) string {
		return standardOutput(t, r.command(withPatience(t), program, own.address, string(r), user))
	}
	if got := write("alice"); got != "sarama: <nil>\nfranz-go: <nil>" {
		t.Errorf("alice may write, but got:\n%s", got)
	}
	if got := write("bob"); strings.Count(strings.ToLower(got), "not authorized") != 2 {
		t.Errorf("bob may not write, but got:\n%s", got)
	}
}
