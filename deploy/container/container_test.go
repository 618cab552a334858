package main

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/fstest"
	"testing/synctest"
)

func TestTheEntryPointAddsDefaultsOnlyWhereNothingElseIsSaid(t *testing.T) {
	const serve, published = "ottla serve --http :9080 --print-kafka-ready", " --advertise localhost:9092"
	for _, c := range []struct {
		args, environ string
		found         mounts
		want          string
	}{
		{"", "PATH=/usr/bin KAFKA_NUM_PARTITIONS=3 OTTLA_SECRET=listen", mounts{}, serve + published},
		{"--log-json", "", mounts{}, serve + published + " --log-json"},
		{"serve --http :80", "", mounts{}, serve + published + " --http :80"},
		{"serve --join a:1", "", mounts{}, serve + " --join a:1"},
		{"--set=advertised.listeners=A://a:1", "", mounts{}, serve + " --set=advertised.listeners=A://a:1"},
		{"", "KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://a:1", mounts{}, serve},
		{"", "KAFKA_CFG_CONTROLLER_QUORUM_VOTERS=1@a:1", mounts{}, serve},
		{"", "HOSTNAME=controller", mounts{}, serve + published},
		{"", "", mounts{config: mountedConfig}, serve + " --config " + mountedConfig},
		{"", "", mounts{data: "/d"}, serve + " --data /d" + published},
		{"topic list", "", mounts{config: mountedConfig}, "ottla topic list"},
		{"--version", "", mounts{}, "ottla --version"},
	} {
		got := strings.Join(ottlaCommand(strings.Fields(c.args), strings.Fields(c.environ), c.found), " ")
		if got != c.want {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}

func TestAnotherImagesVolumeHoldsTheData(t *testing.T) {
	const bitnami, apache, combined = "/bitnami/kafka/data", "/tmp/kafka-logs", "/tmp/kraft-combined-logs"
	for _, c := range []struct{ points, workDir, file, text, args, environ, want, warning string }{
		{points: ownData},
		{workDir: "/tmp", want: ownData},
		{workDir: "/tmp", points: apache, file: "/tmp/ottla-data/meta.properties"},
		{workDir: "/data/node", points: "/data"},
		{points: "/bitnami", want: bitnami},
		{points: "/bitnami/kafka", want: bitnami},
		{points: bitnami, want: bitnami},
		{points: "/bitnami/kafka/config"},
		{points: apache, want: apache},
		{points: combined, want: combined},
		{points: bitnami, environ: "KAFKA_CFG_LOG_DIRS=/d"},
		{points: bitnami, environ: "KAFKA_LOG_DIRS= KAFKA_OPTS=-Dkafka.log.dir=/d", want: bitnami},
		{points: bitnami, args: "--set log.dirs=/d"},
		{points: apache, file: mountedConfig, text: "a=b\n log.dirs = /d"},
		{points: apache, file: mountedConfig, text: "#log.dirs=/d", want: apache},
		{points: bitnami, file: ownData + "/meta.properties", warning: bitnami + " is not used"},
		{points: apache + " " + combined, file: combined + "/meta.properties", want: combined, warning: apache},
		{file: "/opt/kafka/config/server.properties", warning: "is not read"},
		{file: "/etc/kafka/server.properties", args: "--config /etc/kafka/server.properties"},
	} {
		table := "overlay / overlay rw\n"
		for point := range strings.FieldsSeq(c.points) {
			table += "/dev/vda " + point + " ext4 rw\n"
		}
		root := fstest.MapFS{"proc/self/mounts": {Data: []byte(table)}}
		if c.file != "" {
			root[c.file[1:]] = &fstest.MapFile{Data: []byte(c.text)}
		}
		got := findMounts(root, cmp.Or(c.workDir, "/var/lib/kafka"), strings.Fields(c.args), strings.Fields(c.environ))
		warnings := strings.Join(got.warnings, "\n")
		if got.data != c.want || !strings.Contains(warnings, c.warning) || (warnings == "") != (c.warning == "") {
			t.Errorf("%+v: got %+v", c, got)
		}
	}
}

func TestAScriptFailsIfAKafkaToolDidNothing(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	for script, fails := range map[string]bool{
		"kafka-acls --add; true": true, "true | /missing/kafka-configs.sh || true": true, "curl || true": false,
	} {
		if err := shell([]string{"-c", "{ " + script + "; } 2>/dev/null"}); errors.Is(err, errUnsupported) != fails {
			t.Errorf("%s: got %v", script, err)
		}
	}
}

func TestSeqCounts(t *testing.T) {
	for args, want := range map[string]string{"2": "1\n2\n", "0 1": "0\n1\n", "x": "", "1 2 3": ""} {
		var out strings.Builder
		if err := seq(strings.Fields(args), &out); out.String() != want || (err != nil) != (want == "") {
			t.Errorf("seq %s: got %q, %v", args, &out, err)
		}
	}
}

func TestPropertiesFileOfBitnamisImageIsRead(t *testing.T) {
	for _, file := range []string{
		"/bitnami/kafka/config/server.properties", "/opt/bitnami/kafka/config/server.properties",
	} {
		root := fstest.MapFS{file[1:]: {Data: []byte("log.dirs=/d")}}
		command := func() string {
			return strings.Join(ottlaCommand(nil, nil, findMounts(root, "/var/lib/kafka", nil, nil)), " ")
		}
		if got := command(); !strings.HasSuffix(got, "-ready --config "+file) {
			t.Errorf("got %s", got)
		}
		root["var/lib/kafka/data/meta.properties"] = &fstest.MapFile{}
		if got := command(); !strings.HasSuffix(got, "--data "+ownData+" --config "+file) {
			t.Errorf("with existing data: got %s", got)
		}
		got := findMounts(root, "/var/lib/kafka", nil, nil).warnings
		if !strings.Contains(fmt.Sprint(got), "log.dirs") {
			t.Errorf("no warning about the unused log.dirs: %q", got)
		}
	}
}

func TestKafkasScriptsAreCarriedOutOrRefused(t *testing.T) {
	answers := map[string]string{
		"topic list --internal=true --brokers a:1 --output json": `[{"name":"t","partitions":1,"replication_factor":2},
			{"name":"t2"}]`,
		"topic describe t --brokers a:1 --output json": `[
			{"partition":0,"leader":-1,"replicas":[1,2],"isr":[2]}]`,
		"topic create u --partitions=3 --replication-factor=-1 --config a=b,c --brokers a:1": "",

		"topic delete t --brokers a:1": "",
		"cluster describe --brokers a:1 --output json": `{"id":"X","quorum":null,"nodes":[
			{"id":1,"roles":"broker","address":"a:1"}, {"id":2,"roles":"broker","fenced":true},
			{"id":3,"roles":"controller"}]}`,
	}
	for _, c := range []struct {
		script     script
		args, want string
	}{
		{topicsCommand, "--list --bootstrap-server=PLAINTEXT://a:1", "t\nt2\nok"},
		{topicsCommand, "--list --topic t -b a:1", "t\nok"},
		{topicsCommand, "--list -b b:1 --command-config f",
			"unexpected topic list --internal=true --brokers b:1 --command-config f"},
		{topicsCommand, "--create --topic u --partitions 3 --config a=b,c -b a:1", "Created topic u.\nok"},
		{topicsCommand, "--describe --topic t -b a:1", "Topic: t\tPartitionCount: 1\tReplicationFactor: 2\n" +
			"\tTopic: t\tPartition: 0\tLeader: none\tReplicas: 1,2\tIsr: 2\nok"},
		{topicsCommand, "--describe --topic u -b a:1", `topic "u" does not exist`},
		{topicsCommand, "--delete --topic t -b a:1", "ok"},
		{topicsCommand, "--delete --topic u --if-exists -b a:1", "ok"},
		{topicsCommand, "--delete -b a:1", "expected --list"},
		{topicsCommand, "--list --create --topic u -b a:1", "expected --list"},
		{topicsCommand, "--create --topic t --topic u -b a:1", `invalid argument "u" for "--topic" flag`},
		{topicsCommand, "--alter -b a:1", "unknown flag: --alter"},
		{topicsCommand, "--list", "--bootstrap-server is required"},
		{clusterCommand, "cluster-id -b a:1", "Cluster ID: X\nok"},
		{apiVersionsCommand, "-b a:1", "a:1 (id: 1 rack: null isFenced: false) -> ("},
		{quorumCommand, "-b a:1 describe --status", "the metadata quorum has no leader"},
		{kafkaReadyCommand, "kafka-ready -b a:1 1 20", "ok"},
		{kafkaReadyCommand, "kafka-ready 2 20 -b a:1", "expected 2 brokers, but found only 1"},
	} {
		synctest.Test(t, func(t *testing.T) {
			var out strings.Builder
			s := session{out: &out, ottla: func(args ...string) ([]byte, error) {
				if answer, ok := answers[strings.Join(args, " ")]; ok {
					return []byte(answer), nil
				}
				return nil, errors.New("unexpected " + strings.Join(args, " "))
			}}
			if err := s.call(c.script, strings.Fields(c.args)); err != nil {
				fmt.Fprint(&out, err)
			} else {
				fmt.Fprint(&out, "ok")
			}
			if !strings.HasPrefix(out.String(), c.want) {
				t.Errorf("%s: got %q, want %q", c.args, &out, c.want)
			}
		})
	}
}

func TestGrepSelectsLines(t *testing.T) {
	const text = "orders\norders-dlq\nb (id: 1)\nreorders\n"
	for args, want := range map[string]string{
		"^orders$": "orders\n", "-x orders": "orders\n", "-w orders": "orders\norders-dlq\n", "-ci ORDERS": "3\n",
		"(id:": "b (id: 1)\n", `dlq\|^re`: "orders-dlq\nreorders\n", "-E dlq|^re": "orders-dlq\nreorders\n",
		"[(]": "b (id: 1)\n", "-v orders": "b (id: 1)\n", "-F .": "", "-q orders": "",
	} {
		var out strings.Builder
		if _, err := search(strings.Fields(args), strings.NewReader(text), &out); err != nil || out.String() != want {
			t.Errorf("grep %s: got %q, %v, want %q", args, &out, err, want)
		}
	}
}

func TestAnySecretGivesANodePasswordThatFitsIntoJAAS(t *testing.T) {
	for secret, want := range map[string]string{"abc": "abc", "abc\r\n": "abc", `a\b`: `a\b`} {
		if got := nodePassword(secret); got != want {
			t.Errorf("%q: got %q, want %q", secret, got, want)
		}
	}
	seen := map[string]bool{}
	for _, secret := range []string{`a"b`, `ab\`, "a\nb", "a\\\nb"} {
		got := nodePassword(secret)
		if seen[got] || strings.ContainsAny(got, "\"\\\n") {
			t.Errorf("%q: got %q", secret, got)
		}
		seen[got] = true
	}
}
