//go:build mirror

package mirror

// This file runs the commands below "Moving back" in docs/start/migrating.md.

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"ottla/integration/kafka"
	"ottla/integration/process"
)

const (
	movedGroup     = "billing" // as in the manual
	connectVersion = "4.4.0"
)

func (e endpoint) commit(offset int64) {
	e.t.Helper()
	await(e.t, func() error {
		offsets := kadm.Offsets{upgraded: {0: {Topic: upgraded, At: offset, LeaderEpoch: -1}}}
		return e.admin.CommitAllOffsets(patient(e.t), movedGroup, offsets)
	})
}

func (e endpoint) expectCommitted(want int64) {
	e.t.Helper()
	offsets, err := e.admin.FetchOffsets(patient(e.t), movedGroup)
	got := offsets[upgraded][0].At
	need(e.t, err, unless(got == want, "the group is at offset %d on %s, want %d", got, e.brokers(), want))
}

// runManual runs the code block of the manual that has a text. connect is the address of a Connect worker.
func (s *oldSource) runManual(c *cluster, text, connect string) {
	s.t.Helper()
	page, err := os.ReadFile("../../docs/start/migrating.md")
	need(s.t, err)
	blocks := regexp.MustCompile("(?s)```sh\n(.*?)```").FindAllStringSubmatch(string(page), -1)
	i := slices.IndexFunc(blocks, func(block []string) bool { return strings.Contains(block[1], text) })
	need(s.t, unless(i >= 0, "no code block of the manual has %q", text))
	groups := s.kafka.Tool(s.t.Context(), "kafka.admin.ConsumerGroupCommand")
	script := strings.NewReplacer("kafka-1:9092", s.brokers(), "ottla-1:9092", c.brokers(), "connect:8083", connect,
		"kafka-consumer-groups.sh", "'"+strings.Join(groups.Args, "' '")+"'").Replace(blocks[i][1])
	other := regexp.MustCompile(`[a-z][a-z0-9-]*:[0-9]{4}`).FindString(script)
	need(s.t, unless(other == "", "the manual names the address %s, which this test does not replace", other))

	path, err := filepath.Abs(filepath.Dir(process.Binary))
	need(s.t, err)
	cmd := exec.CommandContext(patient(s.t), "bash", "-e", "-o", "pipefail", "-c", script)
	cmd.Dir = c.dir
	cmd.Env = append(c.CommandEnv(), "PATH="+path+":"+os.Getenv("PATH"))
	out, err := cmd.CombinedOutput()
	need(s.t, unless(err == nil, "%s\nfailed with %v:\n%s", script, err, out))
}

func (s *oldSource) moveBackBeforeThePromotion(c *cluster) {
	consumed := c.ends(upgraded)[0] - 3
	c.commit(consumed)
	c.mirror("forward", "--undo")
	s.runManual(c, "--from-file", "")
	s.expectCommitted(consumed)
	c.mirror("delete", "--delete-topics")
	end := s.ends(upgraded)[0]
	need(s.t, unless(end == int64(len(s.history[upgraded])), "Kafka ends at %d, and lacks forwarded records", end))
}

func (s *oldSource) moveBackAfterThePromotion(c *cluster) {
	const later = 5
	promotedAt := map[string]int64{}
	for _, topic := range oldTopics {
		promotedAt[topic] = c.ends(topic)[0]
		c.write(topic, later)
	}
	s.runManual(c, "> old.json", "")
	connect := s.startConnect()
	s.runManual(c, "MirrorSourceConnector", connect)
	for _, topic := range oldTopics {
		last := fmt.Sprintf(`"topic":%q},"offset":{"offset":%d}`, topic, promotedAt[topic]+later-1)
		await(s.t, func() error {
			offsets, err := s.curl("http://" + connect + "/connectors/back/offsets")
			return unless(err == nil && strings.Contains(offsets, last), "the offsets are %s; error %v", offsets, err)
		})
	}
	_, err := s.curl("-X", "DELETE", "http://"+connect+"/connectors/back")
	need(s.t, err)
	c.mirror("delete", "--force")
	_, err = c.run("group", "reset-offsets", movedGroup, "--to", "end", "--brokers", s.brokers())
	need(s.t, err)
	s.expectCommitted(promotedAt[upgraded] + later)

	for _, topic := range oldTopics {
		want, got := c.consume(topic, promotedAt[topic]), s.consume(topic, promotedAt[topic])
		need(s.t, unless(len(got) == later, "Kafka has %d new records in %s, want %d", len(got), topic, later))
		for i, r := range got {
			w := writtenOf(want[i])
			if topic == format0 {
				w.timestampMs = -1
			}
			need(s.t, unless(writtenOf(r) == w, "Kafka has %+v in %s, want %+v", writtenOf(r), topic, w))
			s.history[topic][r.Offset] = w
		}
	}
}

func (s *oldSource) curl(args ...string) (string, error) {
	cmd := exec.CommandContext(patient(s.t), "curl", append([]string{"--silent", "--fail"}, args...)...)
	cmd.Env = []string{} // no proxy
	out, err := cmd.Output()
	return string(out), err
}

// startConnect starts a Connect worker of the old cluster, and returns the address of its REST API.
func (s *oldSource) startConnect() string {
	libs, err := kafka.FetchArtifacts(s.t.Context(), "connect-mirror-"+connectVersion, kafka.Logger,
		"org.apache.kafka:connect-mirror:"+connectVersion, "org.apache.kafka:connect-runtime:"+connectVersion)
	need(s.t, err)
	address, err := process.FreeAddress()
	need(s.t, err)
	file := filepath.Join(s.t.TempDir(), "worker.properties")
	need(s.t, os.WriteFile(file, fmt.Appendf(nil, `bootstrap.servers=%s
listeners=http://%s
offset.storage.file.filename=%s.offsets
offset.flush.interval.ms=500
plugin.discovery=service_load
key.converter=org.apache.kafka.connect.json.JsonConverter
value.converter=org.apache.kafka.connect.json.JsonConverter
`, s.brokers(), address, file), 0o644))
	cmd := libs.Tool(context.Background(), "384m", "org.apache.kafka.connect.cli.ConnectStandalone", file)
	worker, err := process.Start(patient(s.t), cmd, address)
	need(s.t, err)
	s.t.Cleanup(func() {
		worker.Kill()
		if s.t.Failed() {
			s.t.Logf("the log of Connect ends:\n%s", worker.Tail(logNoise))
		}
	})
	await(s.t, func() error {
		_, err := s.curl("http://" + address + "/health")
		return err
	})
	return address
}
