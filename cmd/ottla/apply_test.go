package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
	"unicode/utf16"

	"github.com/twmb/franz-go/pkg/kgo"
)

func yamlFile(t *testing.T, text string) string {
	t.Helper()
	dir := t.TempDir()
	for name, content := range map[string]string{"c.yaml": text, "first": "first-secret\n", "second": "second-secret"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return filepath.Join(dir, "c.yaml")
}

// applying returns the command line that applies a text.
func applying(t *testing.T, text string) string { return "apply -f " + yamlFile(t, text) }

func expectInOrder(t *testing.T, got string, parts ...string) {
	t.Helper()
	rest := got
	for _, part := range parts {
		var found bool
		if _, rest, found = strings.Cut(rest, part); !found {
			t.Fatalf("missing or out of order: %q in\n%s", part, got)
		}
	}
}

const fileWithoutACLs = `
cluster: {log.retention.ms: 30d}
topics:
  - {name: orders, partitions: 3, configs: {retention.ms: 6.048e+08, cleanup.policy: [compact, delete]}}
  - {name: no}
queues:
  - {name: jobs, configs: {share.delivery.count.limit: 3}}
  - {name: billing, topic: [orders, no], no-dead-letters: true}
  - {name: steps.fifo, dead-letter-topic: dlq.shared}
users:
  - {name: alice, password-file: first}
  - {name: bob, password-file: second, mechanisms: SCRAM-SHA-512}
quotas:
  - {entity: user=alice, limits: {producer_byte_rate: 1.048576e+06}}
  - {entity: client-id, limits: {request_percentage: 150.5}}
schema-compatibility: full
schemas:
  - subject: orders-value
    versions:
      - schema: '{"type":"record","name":"Order","fields":[{"name":"p","type":"Price"}]}'
        references: [{name: Price, subject: price, version: 2}]
  - subject: price
    compatibility: backward
    versions:
      - schema: '{"type":"record","name":"Price","fields":[{"name":"n","type":"int"}]}'
      - schema: '{"type":"record","name":"Price","fields":[{"name":"n","type":"long"}]}'
      - schema: '{"type":"record","name":"Price","fields":[{"name":"n","type":"string"}]}'
        unchecked: true
  - subject: ping
    versions: [{schema: 'syntax = "proto3"; message Ping { int32 n = 1; }', metadata: '{"properties":{"a":"b"}}'}]
`

const wholeFile = fileWithoutACLs + `
acls:
  - {principal: alice, allow: [read, write], resources: [topic/orders, group/billing-*]}
  - {principal: "User:*", deny: write, resources: topic/no, host: 10.0.0.0/8}
`

func TestAnExportRebuildsTheCluster(t *testing.T) {
	t.Setenv("PASSWORD_ALICE", "first-secret")
	t.Setenv("PASSWORD_BOB", "second-secret")
	old, empty := startSecuredBroker(t), startSecuredBroker(t)
	login, err := readClientProperties(filepath.Join(empty.dir, "admin.properties"))
	if err != nil {
		t.Fatal(err)
	}
	t.Setenv("PASSWORD_ADMIN", login.Password)
	before := old.admin("export")
	expectInOrder(t, old.admin(applying(t, wholeFile)+" --dry-run"), "create topic orders", "would make")
	expectInOrder(t, old.admin("export"), before)
	old.admin(applying(t, wholeFile))
	expectInOrder(t, old.admin(applying(t, wholeFile)+" --prune"), "nothing to change")
	old.admin("schema delete price --version 1")
	old.admin("config set cluster leader.replication.throttled.rate=5000000")
	old.admin("topic create archive --tiered -c local.retention.ms=20d")
	old.admin("config set cluster log.diskless.enable=true")

	exported := old.must(old.asAdmin("export")...)
	if strings.Contains(exported, "secret") || strings.Contains(exported, "throttled") {
		t.Errorf("the export has a secret or state:\n%s", exported)
	}
	empty.admin(applying(t, exported))
	if again := empty.must(empty.asAdmin("export")...); again != exported {
		t.Errorf("first:\n%s\nsecond:\n%s", exported, again)
	}
	expectInOrder(t, empty.admin(applying(t, exported)+" --prune"), "nothing to change")
	empty.must(empty.as("alice", "first-secret", "topic describe orders")...)
	empty.fails("truncated", empty.asAdmin(applying(t, exported[:strings.Index(exported, "queues:")]))...)
}

func TestApplyReportsAMistakeAndChangesNothing(t *testing.T) {
	t.Parallel()
	b := startBroker(t)
	b.prints(t, applying(t,
		`{topics: [{name: old, partitions: 2}], schemas: [{subject: s, versions: [schema: '"int"']}]}`))
	before := b.ottla(t, "", "export")
	for text, want := range map[string]string{
		"- {name: a, partition: 1}":                               `unknown key "partition"`,
		"- {name: a, name: b}":                                    "already on line 3",
		"- {name: fine}":                                          "already on line 2",
		"- {name: a, partitions: 010}":                            "octal",
		"- {name: a, partitions: 0}":                              "whole number",
		"- {name: old, partitions: 1}":                            "cannot shrink",
		"- {name: a, replication-factor: 2}":                      "INVALID_REPLICATION_FACTOR",
		"- {name: a b}":                                           "INVALID_TOPIC",
		"- {name: __consumer_offsets}":                            "internal",
		"- {name: a, configs: {retention.ms: 1day}}":              "retention.ms",
		"- {name: a, configs: {preallocate: no}}":                 "preallocate",
		"- {name: a, configs: {cleanup.policy: compact,delete}}":  "delete has no value",
		"- &a {name: a, <<: *a}":                                  "merges itself",
		"\t- {name: a}":                                           "tab",
		" partitions: 3\n- {name: b}":                             "invalid YAML",
		"- {name: *b}\n- {name: c}":                               "unknown anchor",
		"queues: [name: __q]":                                     "internal",
		"queues: [{name: q, topic: [q, dlq.q]}]":                  "its own dead-letter topic",
		`schemas: [{subject: "\t", versions: [schema: '"int"']}]`: "control character",
		"- {name: *}":                                             "needs quotes",
		`schemas: [{subject: n, versions: [{schema: '"int"', unchecked: true}]}]`: "must name",
		"users:":             "no value",
		"users: [{name: a}]": "give password-file",
		"users: [{name: a, password-file: absent}]":                               "no such file",
		"users: [{name: a, password-env: ABSENT_PASSWORD}]":                       "not set",
		"cluster: {ottla.drained: 1}":                                             "state of an operation",
		"acls: [{principal: a, allow: read, resources: topic/a}]":                 "no authorizer",
		"quotas: [{entity: ip, limits: {producer_byte_rate: 1}}]":                 "cannot change the quotas",
		"queues: [{name: q, dead-letter-topic: letters}]":                         "must start with",
		`schemas: [{subject: s, versions: [schema: '"bytes"']}]`:                  "not BACKWARD compatible",
		`schemas: [{subject: n, versions: [schema: '"int"', schema: '"bytes"']}]`: "not BACKWARD compatible",
	} {
		in := strings.NewReader("topics:\n- {name: fine}\n" + text)
		_, err := run(t.Context(), in, "apply", "-f", "-", "-b", b.address)
		if err == nil || !strings.HasPrefix(err.Error(), "stdin:3: ") || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want line 3 and %q", text, err, want)
		}
	}
	expectInOrder(t, b.ottla(t, "", "export"), before)
}

func TestApplyReadsFilesAsPeopleSaveThem(t *testing.T) {
	t.Parallel()
	b := startBroker(t)
	const plain = "topics:\n- {name: no, configs: {retention.ms: 7d}}\n- {name: 010, configs: {retention.ms: 7d}}\n"
	b.prints(t, applying(t, plain), "topic 010", "topic no")
	var wide []byte
	for _, unit := range utf16.Encode([]rune("\ufeff" + plain)) {
		wide = append(wide, byte(unit), byte(unit>>8))
	}
	for _, text := range []string{
		"\ufeff" + strings.ReplaceAll(plain, "\n", "\r\n"), string(wide),
		"---\n" + strings.Replace(plain, "}}\n", "}}\n---\ntopics:\n", 1) + "---\n",
		"x-week: &week {configs: {retention.ms: 6.048e+08}}\n" +
			"topics: [{<<: *week, name: no}, {name: '010', <<: [*week]}]",
	} {
		b.prints(t, applying(t, text)+" --prune", "nothing to change")
	}
}

func TestApplyLosesRecordsOnlyWhenAllowed(t *testing.T) {
	t.Parallel()
	b := startBrokerWith(t, map[string]string{"log.retention.hours": "48"})
	const file = `
cluster: {log.retention.ms: 5d, message.max.bytes: 2000000}
topics:
- {name: long, configs: {retention.ms: 30d}}
- {name: tiered, configs: {remote.storage.enable: true}}
- {name: plain}
queues: [{name: a}, {name: b, topic: a}]`
	b.prints(t, applying(t, file))
	for _, edit := range [][2]string{
		{"30d", "29d"}, {"retention.ms: 30d", ""}, {"5d", "4d"}, {"log.retention.ms: 5d,", ""}, {"- {name: plain}", ""},
		{"30d", "30d, cleanup.policy: compact"}, {"30d", "30d, retention.bytes: 5000000"}, {", {name: b, topic: a}", ""},
		{"true", "false, remote.log.delete.on.disable: true"}, {"{name: a}", "{name: a, no-dead-letters: true}"},
	} {
		b.failsWith(t, applying(t, strings.Replace(file, edit[0], edit[1], 1))+" --prune", "--allow-data-loss")
	}
	const force = " --prune --allow-data-loss"
	b.failsWith(t, applying(t, "# nothing\n")+force, "empty")
	b.prints(t, applying(t, "{topics: [], queues: [], cluster: {}}")+force, "nothing to change")
	b.prints(t, applying(t, "topics: [{name: long}]"), "nothing to change")
	b.prints(t, applying(t, file)+force, "nothing to change")
	b.prints(t, applying(t, "topics: [{name: long}]")+force, "unset retention.ms", "delete topic plain", "3 changes")
	b.prints(t, applying(t, "{topics: [name: long], queues: [name: a]}")+force, "delete queue b", "delete topic dlq.b")
	b.prints(t, "topic create t1 t2 t3 t4 t5 t6")
	b.failsWith(t, applying(t, "topics: [{name: long}]")+force, "may be truncated")
	b.prints(t, applying(t, "topics: [{name: long}]\n...\n")+force, "made 6 changes")
}

func TestApplyProtectsATopicBeforeItShortensTheDefault(t *testing.T) {
	t.Parallel()
	b := startBroker(t)
	b.prints(t, "topic create a")
	shorter := "{cluster: {log.retention.ms: 1d}, topics: [{name: a, configs: {retention.ms: 7d}}]}"
	expectInOrder(t, b.ottla(t, shorter, "apply", "-f", "-"), "change topic a", "change cluster")
	longer := "{cluster: {log.retention.ms: 7d}, topics: [{name: a}]}"
	expectInOrder(t, b.ottla(t, longer, "apply", "-f", "-", "--prune"), "change cluster", "change topic a")
}

func TestPruneSparesMirroredTopicsAndReferencedSchemas(t *testing.T) {
	t.Parallel()
	source, b := startBroker(t), startBroker(t)
	source.prints(t, "topic create copied")
	b.prints(t, "mirror create old --from "+source.address)
	b.prints(t, "mirror status old --wait 1m")
	b.prints(t, applying(t, fileWithoutACLs)+" --prune --allow-data-loss")
	b.prints(t, "export", "topic copied, which belongs to mirror old")
	orders := fileWithoutACLs[:strings.Index(fileWithoutACLs, "  - subject: price")]
	b.prints(t, applying(t, orders)+" --prune", `keeps subject "price"`, "delete schema ping")
	other := `schemas: [{subject: s, versions: [schema: '"int"']}]`
	b.prints(t, applying(t, other)+" --prune", "delete schema orders-value", "delete schema price")
	b.prints(t, applying(t, strings.Replace(other, ": s,", ": ':.:s',", 1))+" --prune", "nothing to change")
}

func TestApplyNeverWidensAccessNorLocksOutItsCaller(t *testing.T) {
	t.Parallel()
	b := startSecuredBroker(t)
	b.admin(applying(t, `
users: [{name: ci, password-file: first}, {name: gone, password-file: first}, {name: app, password-file: first}]
acls:
- {principal: ci, allow: all, resources: [cluster, topic/ci-*]}
- {principal: app, allow: all, resources: topic/a*}
- {principal: app, deny: read, resources: topic/ab}`))
	b.must(b.as("app", "first-secret", applying(t, "topics: [{name: a1}]"))...)
	b.must(b.as("app", "first-secret", applying(t, "topics: [{name: a1, configs: {retention.ms: 8d}}]"))...)
	b.admin("acl allow gone describe cluster")
	b.fails("no ACL allows you",
		b.as("gone", "first-secret", applying(t, "users: [{name: ci, password-file: first}]"))...)
	ci := func(line string) []string { return b.as("ci", "first-secret", line) }
	b.fails("could be incomplete", ci("export")...)
	b.fails("may not see", ci(applying(t, "cluster: {log.retention.ms: 1d}"))...)
	b.fails("lock you out", ci(applying(t, `acls: [{principal: "*", deny: all, resources: cluster}]`))...)

	out := b.must(ci(applying(t, `
users: [{name: app, password-file: second}, {name: fresh, password-file: first}]
acls:
- {principal: app, allow: read, resources: topic/b*}
- {principal: app, deny: read, resources: topic/bc}`) + " --prune")...)
	const acl = "%s acl User:app: %s"
	expectInOrder(t, out, "keeps user admin", "keeps user ci", "change user app", "delete user gone",
		fmt.Sprintf(acl, "create", "deny"), fmt.Sprintf(acl, "create", "allow"),
		fmt.Sprintf(acl, "delete", "allow"), fmt.Sprintf(acl, "delete", "deny"), "create user fresh")
	b.must(b.as("app", "second-secret", "topic list")...)
	b.fails("rejected the credentials", b.as("app", "first-secret", "topic list")...)
	b.must(ci(applying(t, "{users: [{name: ci, password-file: second}], topics: [name: ci-1]}"))...)
	b.admin("acl allow ci describe,describe-configs topic/*")
	b.must(b.as("ci", "second-secret", "export")...)
}

func TestApplyChangesMorePasswordsThanABrokerComparesAtOnce(t *testing.T) {
	t.Parallel()
	b := startBroker(t)
	var file strings.Builder
	for i := range 25 {
		fmt.Fprintf(&file, "---\nusers: [{name: u%d, password-file: first}]\n", i)
	}
	b.prints(t, applying(t, file.String()))
	b.prints(t, applying(t, strings.ReplaceAll(file.String(), "first", "second")), "made 25 changes")
}

func TestPrunedConfigsCostTablesAndQueuesNoRecords(t *testing.T) {
	t.Parallel()
	b := startBroker(t)
	const accepts, target = "ottla.sqs.redrive.enable: true", "ottla.sqs.redrive.target: 'dead:dead'"
	const file = `
topics: [{name: t, configs: {ottla.iceberg.mode: key_value}}, {name: dead, configs: {` + accepts + `}}]
queues:
- {name: a, dead-letter-topic: dead, configs: {` + target + `}}
- name: b
  no-dead-letters: true
  configs: {ottla.share.order: key, ottla.share.ttl.ms: 1d,
    share.delivery.count.limit: 9, ottla.share.ttl.enable: true, ottla.share.order.on.failure: block}`
	b.prints(t, applying(t, file))
	for old, edited := range map[string]string{
		"ottla.iceberg.mode: key_value": "", "share.delivery.count.limit: 9,": "",
		"ottla.share.ttl.enable: true,": "ottla.share.ttl.enable: false,",
		"block":                         "continue", target: "errors.deadletterqueue.copy.record.enable: false",
	} {
		b.failsWith(t, applying(t, strings.Replace(file, old, edited, 1))+" --prune", "--allow-data-loss")
	}
	b.prints(t, applying(t, strings.NewReplacer(accepts, "", target, "").Replace(file))+" --prune", "nothing to change")
}

func TestApplyKeepsRecordsThatWaitForTheirFirstQueue(t *testing.T) {
	t.Parallel()
	b := startBroker(t)
	b.prints(t, "topic create jobs -c ottla.retention=until-finished")
	late := applying(t, "queues: [{name: late, topic: jobs, configs: {share.auto.offset.reset: latest}}]")
	b.prints(t, late+" --dry-run", "create queue late")
	b.produceRecord(t, &kgo.Record{Topic: "jobs", Timestamp: time.Now().AddDate(200, 0, 0)})
	b.failsWith(t, late, "--allow-data-loss")
	b.prints(t, applying(t, "queues: [name: jobs]"))
	b.prints(t, late, "create queue late")
}
