package main

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// Each command is run by a user without ACLs, and works once the suggested ones have been added.
func TestARefusalSuggestsTheACLThatHelps(t *testing.T) {
	t.Parallel()
	b := startSecuredBroker(t)
	b.admin("topic create orders")
	b.admin("produce orders")
	u := newQueueUser(b, "alice")
	suggestion := regexp.MustCompile(`"ottla acl allow (alice [^"]*)"`)
	for _, c := range [][2]string{
		{"produce orders", "topic orders"},
		{"produce absent", "topic absent"},
		{"consume orders --group billing --count 1", "topic orders"},
		{"group describe billing", "group billing"},
		{"group reset-offsets billing --topic orders --to start", "group billing"},
		{"group delete billing", "group billing"},
		{"topic create new", "topic new"},
		{"topic describe new", "topic new"},
		{"topic describe new --configs", "topic new"},
		{"topic alter new --set retention.ms=7d --partitions 2", "topic new"},
		{"topic alter new --replication-factor 1", "the cluster"},
		{"topic delete new", "topic new"},
		{"config set group/g consumer.session.timeout.ms=1m", "group g"},
		{"config list broker/1", "the cluster"},
		{"quota set user=bob producer_byte_rate=1", "the cluster"},
		{"queue create jobs", "group jobs"},
		{"acl list", "the cluster"},
		{"user create bob", "the cluster"},
		{"cluster describe", "the cluster"},
		{"cluster balance --dry-run", "the cluster"},
		{"cluster drain --end 1", "the cluster"},
	} {
		added := map[string]bool{}
		for {
			_, err := run(t.Context(), strings.NewReader("x\n"), b.as(u.name, u.password, c[0])...)
			if len(added) == 0 && (err == nil || !strings.Contains(err.Error(), "that on "+c[1]+",")) {
				t.Errorf("ottla %s: got %v, want a refusal that names %s", c[0], err, c[1])
			}
			if err == nil {
				break
			}
			m := suggestion.FindStringSubmatch(err.Error())
			if m == nil || added[m[1]] {
				t.Errorf("ottla %s suggests nothing new after %v: %v", c[0], added, err)
				break
			}
			added[m[1]] = true
			b.admin("acl allow " + m[1])
		}
		for acl := range added {
			b.admin("acl delete " + acl)
		}
	}
	b.fails("ottla acl allow alice describe txn/shop", b.as(u.name, u.password, "txn describe shop")...)
	for line, want := range map[string]string{
		"cluster balance --dry-run": `alice describe,describe-configs cluster" (`,
		"user create carol":         "also lets you change all ACLs",
		"group describe *":          `describe group/NAME"`,
		"group describe $(a);'b":    `describe 'group/$(a);'\''b'"`,
	} {
		b.fails(want, b.as(u.name, u.password, line)...)
	}
	b.fails(`delete 'group/a, b'"`, append(b.as(u.name, u.password, "group delete"), "a, b")...)
	b.fails(`alter-configs 'group/a, b'"`,
		append(b.as(u.name, u.password, "config set"), "group/a, b", "consumer.session.timeout.ms=1m")...)
}

func TestARefusalDoesNotBlameARightThatTheUserHas(t *testing.T) {
	t.Parallel()
	b := startSecuredBroker(t)
	b.admin("topic create hidden")
	u := newQueueUser(b, "app", "read,write topic/pay.*", "alter cluster")
	refused := func(line, want string) {
		t.Helper()
		b.fails(want, b.as(u.name, u.password, line)...)
	}
	refused("produce pay.typo", "the topic does not exist")
	refused("produce pay.typo", `"ottla acl allow app create topic/pay.typo"`)
	refused("produce hidden", `"ottla acl allow app write topic/hidden"`)
	refused("consume pay.typo --exit-at-end", "the topic does not exist")
	refused("cluster dismiss x", `"ottla acl allow app alter,alter-configs cluster"`)
	u.allow("alter-configs cluster")
	refused("cluster dismiss x", "no kind of finding")
	refused("topic accept-loss hidden", `"ottla acl allow app describe topic/hidden"`)
}

func TestACLsThatMatchNothingAreRefusedOrWarnedOf(t *testing.T) {
	t.Parallel()
	b := startSecuredBroker(t)
	b.admin("user create alice")
	for line, want := range map[string]string{
		"acl deny user:alice read topic/a":                   "write User:alice",
		"acl deny USER:* read topic/a":                       "write User:*",
		"acl deny User:User:alice read topic/a":              "write User:alice",
		"acl deny User: read topic/a":                        "name a user",
		"acl deny group:ops read topic/a":                    "write Group:NAME",
		"acl deny spiffe://a/b read topic/a":                 "also if the name has a colon",
		"acl deny alice read topic/a --host localhost":       "host names are not resolved",
		"acl deny alice read topic/a --host 10.0.0.*":        "matches no client",
		"acl deny alice read topic/a --host 10.0.0.1:9092":   "matches no client",
		"acl deny alice read topic/a,b":                      "matches no topic",
		"acl deny alice write group/g":                       "write does not apply to group/g",
		"acl deny alice read,write cluster":                  "all topics are topic/*",
		"acl allow alice create-tokens user/bob":             "user/User:NAME",
		"quota set user=User:alice producer_byte_rate=1":     "without a type",
		"quota set client-id=* producer_byte_rate=1":         "leave out the name",
		"quota set user=alice,user=bob producer_byte_rate=1": "one user at a time",
	} {
		b.fails(want, b.asAdmin(line)...)
	}
	if got := b.admin("acl list"); strings.Contains(got, "User:") {
		t.Errorf("added: %s", got)
	}
	for _, c := range [][2]string{
		{"acl deny alice read topic/sal* --host 10.0.0.0/8", ""},
		{"acl deny CN=a,O=b read topic/a --host ::1", ""},
		{"acl deny alice read topic/sal*", ""},
		{"acl allow alice read topic/salaries", "stays denied"},
		{"acl allow alice read,write topic/a group/g", "write does not apply to group/g"},
		{"acl deny admin read,write topic/a", "no effect while User:admin is in super.users"},
		{"acl allow admin read topic/b", ""},
		{"acl allow Role:ops read topic/b", "matches no client"},
		{"acl allow Group:ops read topic/b", ""},
		{"acl deny alice read topic/c topic/d,e", "matches no topic"},
		{"acl deny alice read group/a,b", "one name with a comma"},
		{"acl deny alice read topic/.*", "begin with a dot"},
		{"acl deny Alice read topic/a", "case-sensitive"},
		{"acl deny anonymous read topic/a", "in capitals"},
		{"acl deny app-* read topic/a", "not a pattern"},
		{"acl deny alice,bob read topic/a", "not a list"},
		{"acl deny cn=a read topic/a", "keys in capitals"},
		{"acl list --principal user:alice", "write User:alice"},
	} {
		if got := b.admin(c[0]); !strings.Contains(got, c[1]) || strings.Contains(got, "warning:") != (c[1] != "") {
			t.Errorf("ottla %s: got %q, want the warning %q", c[0], got, c[1])
		}
	}
}

func TestARefusalNamesTheSubjectOfACertificate(t *testing.T) {
	t.Parallel()
	b := startSecuredBrokerWith(t, map[string]string{"listener.security.protocol.map": "CLIENT:SSL,NODES:SSL",
		"listener.name.client.ssl.client.auth": "required", "super.users": "User:CN=root"})
	as := func(name string) func(line string) []string {
		file := strings.TrimSpace(b.must("security", "issue", name, "--dir", b.dir))
		return func(line string) []string {
			return append(strings.Fields(line), "-b", b.address, "--tls-ca", filepath.Join(b.dir, "ca.pem"),
				"--tls-cert", file)
		}
	}
	root, billing := as("root"), as("billing")
	b.fails(`"ottla acl allow CN=billing create topic/orders"`, billing("topic create orders")...)
	b.fails("ssl.principal.mapping.rules", billing("topic create orders")...)
	b.must(root("acl allow CN=billing create topic/orders")...)
	b.must(billing("topic create orders")...)
}
