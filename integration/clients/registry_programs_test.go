//go:build clients

package clients

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"ottla/integration/process"
)

// installPackages runs a script that installs into the directory $0, which is cached until the script changes.
func installPackages(t *testing.T, script string) string {
	cache, err := os.UserCacheDir()
	need(t, err)
	dir := filepath.Join(cache, "ottla", fmt.Sprintf("serializers-%.8x", sha256.Sum256([]byte(script))))
	if _, err := os.Stat(dir + "/.done"); err != nil {
		need(t, os.MkdirAll(dir, 0o755))
		if out, err := exec.CommandContext(t.Context(), "sh", "-ec", script, dir).CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", script, err, out)
		}
		need(t, os.WriteFile(dir+"/.done", nil, 0o644))
	}
	return dir
}

func startPythonSerializer(t *testing.T) serializer {
	dir := installPackages(t, `python3 -m venv "$0"
		"$0/bin/pip" install --quiet --only-binary :all: 'confluent-kafka[avro,json,protobuf]==2.16.2'`)
	return startSerializer(t, exec.Command(dir+"/bin/python", "testdata/registry/serializers.py"))
}

func startNodeSerializer(t *testing.T, name string) serializer {
	dir := installPackages(t, `npm install --no-audit --no-fund --ignore-scripts --prefix "$0" kafkajs@2.2.4 \
		@confluentinc/schemaregistry@1.10.1 @bufbuild/protobuf@2.17.0 @kafkajs/confluent-schema-registry@4.1.0`)
	cmd := exec.Command("node", "testdata/registry/host.js", name)
	cmd.Env = append(os.Environ(), "NODE_PATH="+dir+"/node_modules")
	return startSerializer(t, cmd)
}

// hostedSerializer is a program that answers each line of JSON with another.
type hostedSerializer struct {
	requests *json.Encoder
	answers  *json.Decoder
	kill     func()
}

func startSerializer(t *testing.T, cmd *exec.Cmd) serializer {
	stdin, err := cmd.StdinPipe()
	need(t, err)
	stdout, err := cmd.StdoutPipe()
	need(t, err)
	var stderr strings.Builder
	cmd.Stderr = &stderr
	need(t, cmd.Start())
	kill := func() { _ = cmd.Process.Kill() } // it may have ended already
	t.Cleanup(func() {
		kill()
		if err := cmd.Wait(); t.Failed() {
			t.Logf("%s: %v\n%s", cmd, err, &stderr)
		}
	})
	return hostedSerializer{json.NewEncoder(stdin), json.NewDecoder(stdout), kill}
}

func (h hostedSerializer) call(t *testing.T, operation string, request any) ([]order, error) {
	defer time.AfterFunc(patience, h.kill).Stop()
	need(t, h.requests.Encode([]any{operation, request}))
	var answer struct {
		Orders []order
		Error  string
	}
	need(t, h.answers.Decode(&answer))
	if answer.Error != "" {
		return nil, errors.New(answer.Error)
	}
	return answer.Orders, nil
}

func (h hostedSerializer) write(t *testing.T, req writeRequest) error {
	_, err := h.call(t, "write", req)
	return err
}

func (h hostedSerializer) read(t *testing.T, req readRequest) ([]order, error) {
	return h.call(t, "read", req)
}

// commandSerializer is ottla's own commands, which reach the registry through the Kafka port.
type commandSerializer struct{}

// commandRefusals are the commands' words for each status.
var commandRefusals = map[string]int{"cannot log in": 401, "needs the permission": 403, "not compatible": 409}

func (commandSerializer) run(t *testing.T, e endpoint, stdin string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	cmd := exec.CommandContext(ctx, process.Binary, append(args, "--brokers", e.Broker)...)
	if e.User != "" {
		cmd.Args = append(cmd.Args, "--sasl-user", e.User, "--tls-ca", e.CA)
		cmd.Env = append(os.Environ(), "OTTLA_CLIENT_PASSWORD="+e.Password)
	}
	var stderr strings.Builder
	cmd.Stdin, cmd.Stderr = strings.NewReader(stdin), &stderr
	out, err := cmd.Output()
	if err == nil {
		return string(out), nil
	}
	for words, status := range commandRefusals {
		if strings.Contains(stderr.String(), words) {
			return "", fmt.Errorf("status %d: %s", status, &stderr)
		}
	}
	return "", fmt.Errorf("%s: %w\n%s", cmd, err, &stderr)
}

func (c commandSerializer) write(t *testing.T, req writeRequest) error {
	s, subject := req.Schema, req.Topic+"-value"
	if _, err := c.run(t, req.endpoint, s.Customer, "schema", "register", s.Reference, "-"); err != nil {
		return err
	}
	out, err := c.run(t, req.endpoint, s.Text, "schema", "register", subject, "-", "-o", "json",
		"--reference", s.Reference+"="+s.Reference)
	if err != nil {
		return err
	}
	var registered [1]struct{ Version int }
	need(t, json.Unmarshal([]byte(out), &registered))
	line, err := json.Marshal(req.Order)
	need(t, err)
	_, err = c.run(t, req.endpoint, string(line), "produce", req.Topic,
		"--schema", subject, "--schema-version", fmt.Sprint(registered[0].Version))
	return err
}

func (c commandSerializer) read(t *testing.T, req readRequest) (orders []order, _ error) {
	for _, topic := range req.Topics {
		out, err := c.run(t, req.endpoint, "", "consume", topic, "--decode", "--exit-at-end")
		if err != nil {
			return nil, err
		}
		for line := range strings.Lines(out) {
			var o order
			if err := json.Unmarshal([]byte(line), &o); err != nil {
				return nil, fmt.Errorf("%s has %q: %w", topic, line, err)
			}
			orders = append(orders, o)
		}
	}
	return orders, nil
}
