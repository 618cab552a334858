//go:build clients

package clients

import (
	"context"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"ottla/integration/access"
	"ottla/integration/kafka"
	"ottla/integration/process"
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
		{"0.10.2.2", "TooOldConsumer", "offset 0\nUnexpected error code 35 while fetching data"},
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
	doctor := run(exec.CommandContext(withPatience(t), process.Binary, "doctor", "--brokers", own.address), "")
	if !strings.Contains(doctor, `client "java-0.10.2.2"`) {
		t.Errorf("doctor does not name the consumer that is too old, or names a later client:\n%s", doctor)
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
		"pinned": "read 12\nUnsupportedVersionError",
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

// These releases send their Kerberos token without SaslHandshake.
func TestGoClientsLogInWithKerberos(t *testing.T) {
	module := installPackages(t, `cd "$0" && echo 'module clients' >go.mod
		go get github.com/IBM/sarama@v1.45.2 github.com/twmb/franz-go/pkg/kgo@v1.19.5 \
			github.com/twmb/franz-go/pkg/sasl/kerberos@v1.1.0`)
	source, err := filepath.Abs("testdata/kerberos/go_clients.go")
	need(t, err)
	program := filepath.Join(t.TempDir(), "go_clients")
	standardOutput(t, exec.CommandContext(t.Context(), "go", "build", "-C", module, "-o", program, source))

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
