package access

import (
	"cmp"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Admin is the super user.
const Admin = "admin"

// The resources of the matrix. No name contains another.
const (
	orders    = "acl_orders" // a topic with two partitions
	absent    = "acl_absent" // never exists, as a topic, a group or a transactional id
	doomed    = "acl_doomed" // a topic that is created again whenever a case has deleted it
	colliding = "acl.orders" // a topic that cannot be created, because it collides with orders
	readers   = "acl_readers"
	payments  = "acl_payments" // a transactional id with an open transaction
	owner     = "User:acl_owner"
	stranger  = "User:acl_stranger"
)

// Properties returns the settings of a broker for the matrix, whose listener for clients is named
// SASL_PLAINTEXT. more are further users.
func Properties(more ...string) map[string]string {
	var jaas strings.Builder
	fmt.Fprintf(&jaas, `org.apache.kafka.common.security.plain.PlainLoginModule required username=%q password=%q`,
		Admin, Password)
	for _, g := range grants() {
		more = append(more, g.user)
	}
	for _, name := range append(more, Admin) {
		fmt.Fprintf(&jaas, " user_%s=%q", name, Password)
	}
	return map[string]string{
		"authorizer.class.name":                "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
		"super.users":                          "User:" + Admin,
		"sasl.enabled.mechanisms":              "PLAIN",
		"sasl.mechanism.inter.broker.protocol": "PLAIN",
		"inter.broker.listener.name":           "SASL_PLAINTEXT",
		"delegation.token.secret.key":          "acl-token-key",
		"offsets.topic.num.partitions":         "1",
		"transaction.state.log.num.partitions": "1",

		"listener.name.sasl_plaintext.plain.sasl.jaas.config": jaas.String() + ";",
	}
}

var resourceTypes = []kmsg.ACLResourceType{topic, group, cluster, txn, token, user}

// grant is a user of the matrix, who is allowed or denied one operation on one resource type.
type grant struct {
	user       string
	of         kmsg.ACLResourceType
	op         kmsg.ACLOperation
	permission kmsg.ACLPermissionType
	background []kmsg.ACLResourceType // the types on which the user is allowed everything
}

// grants returns a user without ACLs, and three for each resource type and operation: one who has
// only that, one who also has everything on the other types, and one who has everything but that.
func grants() []grant {
	list := []grant{{user: "nobody"}}
	for _, of := range resourceTypes {
		others := slices.DeleteFunc(slices.Clone(resourceTypes), func(t kmsg.ACLResourceType) bool { return t == of })
		for op := all; op <= twoPhaseCommit; op++ {
			name := fmt.Sprintf("%s_%d", strings.ToLower(of.String()), op)
			list = append(list, grant{"only_" + name, of, op, allow, nil},
				grant{"others_and_" + name, of, op, allow, others}, grant{"all_but_" + name, of, op, deny, resourceTypes})
		}
	}
	return list
}

// acls returns the user's ACLs. style chooses between literal, prefixed and wildcard patterns.
func (g grant) acls(f *fixture, style int) (list []ACL) {
	if g.of == 0 {
		return nil
	}
	add := func(of kmsg.ACLResourceType, pattern kmsg.ACLResourcePatternType, name string, op kmsg.ACLOperation,
		permission kmsg.ACLPermissionType) {
		if of == cluster {
			name = clusterName // the only valid name
		}
		list = append(list, ACL{ResourceType: of, ResourcePatternType: pattern, ResourceName: name,
			Principal: "User:" + g.user, Host: "*", Operation: op, PermissionType: permission})
	}
	for _, of := range g.background {
		add(of, literal, "*", all, allow)
	}
	names := map[kmsg.ACLResourceType][]string{
		topic: {orders, absent, doomed, colliding}, group: {readers, absent}, cluster: {clusterName},
		txn: {payments, absent}, token: {f.tokenID}, user: {owner, stranger},
	}[g.of]
	switch style % 3 {
	case 0:
		for _, name := range names {
			add(g.of, literal, name, g.op, g.permission)
		}
	case 1:
		add(g.of, prefixed, names[0][:3], g.op, g.permission)
	default:
		add(g.of, literal, "*", g.op, g.permission)
	}
	return list
}

// denials are the error codes that deny a request.
var denials = []int16{
	kerr.TopicAuthorizationFailed.Code, kerr.GroupAuthorizationFailed.Code, kerr.ClusterAuthorizationFailed.Code,
	kerr.TransactionalIDAuthorizationFailed.Code, kerr.DelegationTokenAuthorizationFailed.Code,
}

// Result is what a run of the matrix saw.
type Result struct {
	Requests int
	// Denied holds all error codes of each denied request, by case, version and user.
	Denied map[string][]int16
	// Uncovered names the versions that the broker lists and no case has.
	Uncovered []string
}

// Run plays the matrix against a broker with Properties, whose ACLs it replaces. It fails the test wherever the broker
// and the model disagree. The user without ACLs sends every version of each case, the others take
// turns.
func Run(t *testing.T, dial func() net.Conn) Result { return run(t, dial, grants(), allCases) }

// Kafka4MinVersions has the lowest version that Apache Kafka 4 serves of each key for which ottla answers older ones.
var Kafka4MinVersions = map[int16]int16{
	0: 3, 1: 4, 2: 1, 8: 2, 9: 1, 19: 2, 20: 1, 23: 2, 27: 1, 29: 1, 30: 1, 31: 1, 32: 1, 34: 1, 35: 1, 38: 1, 39: 1,
	40: 1, 41: 1,
}

// RunOnKafka is Run without what Apache Kafka 4 lacks: ottla's extensions of the protocol, and the old versions.
func RunOnKafka(t *testing.T, dial func() net.Conn) Result {
	return run(t, dial, grants(), func(f *fixture) []testCase {
		for key, served := range f.versions {
			served.MinVersion = max(served.MinVersion, Kafka4MinVersions[key])
			f.versions[key] = served
		}
		return slices.DeleteFunc(allCases(f), func(c testCase) bool { return c.extension })
	})
}

// RunOldVersions is Run with only the versions that Apache Kafka 4 has removed, and only what Apache Kafka 3.9 knows.
func RunOldVersions(t *testing.T, dial func() net.Conn) Result {
	users := slices.DeleteFunc(grants(), func(g grant) bool { return g.op == twoPhaseCommit })
	return run(t, dial, users, func(f *fixture) []testCase {
		for key, served := range f.versions {
			served.MaxVersion = Kafka4MinVersions[key] - 1
			f.versions[key] = served
		}
		return slices.DeleteFunc(allCases(f), func(c testCase) bool { return c.extension || c.sinceKafka4 })
	})
}

func run(t *testing.T, dial func() net.Conn, users []grant, casesOf func(*fixture) []testCase) Result {
	f := newFixture(Login(t, dial(), Admin))
	var acls []ACL
	for i, g := range users {
		acls = append(acls, g.acls(f, i+i/3)...)
	}
	f.admin.MustSucceed(3, &kmsg.DeleteACLsRequest{Filters: []kmsg.DeleteACLsRequestFilter{
		{ResourceType: 1, ResourcePatternType: 1, Operation: 1, PermissionType: 1},
	}})
	f.admin.MustSucceed(3, &kmsg.CreateACLsRequest{Creations: acls})
	f.admin.Eventually(3, describeAllACLs(), func(resp kmsg.Response) bool { return countACLs(resp) == len(acls) })

	cases, result := casesOf(f), Result{Denied: map[string][]int16{}}
	result.Uncovered = uncovered(f, cases)
	for i, g := range users {
		conn, model := Login(t, dial(), g.user), Model{ACLs: g.acls(f, i+i/3), Principal: "User:" + g.user}
		for _, c := range cases {
			versions := c.versions(f.versions[c.request().Key()])
			if i > 0 && len(versions) > 0 {
				versions = versions[i%len(versions):][:1]
			}
			for _, version := range versions {
				c.play(t, conn, version, g, model, &result)
			}
		}
		_ = conn.Close()
	}
	return result
}

func uncovered(f *fixture, cases []testCase) (names []string) {
	covered := map[int16][]int16{}
	for _, c := range cases {
		key := c.request().Key()
		covered[key] = append(covered[key], c.versions(f.versions[key])...)
	}
	for _, key := range slices.Sorted(maps.Keys(f.versions)) {
		for v := f.versions[key].MinVersion; v <= f.versions[key].MaxVersion; v++ {
			if !slices.Contains(covered[key], v) && !slices.Contains(unauthorizedKeys, kmsg.Key(key)) {
				names = append(names, fmt.Sprintf("%s v%d", kmsg.NameForKey(key), v))
			}
		}
	}
	return names
}

// testCase is one request, and what the model expects of its response. A request that is allowed
// changes nothing that another case depends on; most fail for another reason.
type testCase struct {
	name     string
	from, to int16 // the versions; a to of 0 is the highest
	request  func() kmsg.Request
	// needs are checked in order. The first that is missing decides the error code.
	needs []need
	// shows lists names that the response contains if and only if the condition holds.
	shows map[string]func(Model) bool
	// operations returns the expected bit fields of authorized operations; nil: they are not checked.
	operations func(Model) []int32
	// restore undoes an allowed request.
	restore func()
	// extension marks a request that means something else to Apache Kafka, mostly because of its tagged fields.
	extension bool
	// sinceKafka4 marks a request about a kind of resource that Apache Kafka 3.9 does not know.
	sinceKafka4 bool
}

// need is a condition, and the error without it.
type need struct {
	holds  func(Model) bool
	denial *kerr.Error
}

func (c *testCase) versions(served kmsg.ApiVersionsResponseApiKey) (list []int16) {
	if served.ApiKey != c.request().Key() {
		return nil // the broker does not serve the key
	}
	highest := min(served.MaxVersion, c.request().MaxVersion())
	for v := max(c.from, served.MinVersion); v <= min(cmp.Or(c.to, highest), highest); v++ {
		list = append(list, v)
	}
	return list
}

func (c *testCase) play(t *testing.T, conn *Conn, version int16, g grant, m Model, result *Result) {
	var want int16
	if i := slices.IndexFunc(c.needs, func(n need) bool { return !n.holds(m) }); i >= 0 {
		want = c.needs[i].denial.Code
	}
	if want == 0 && c.restore != nil && g.of != topic && g.of != cluster {
		return // restoring is slow, and this user's grant has no bearing on topics
	}
	req := c.request()
	got := Inspect(conn.Ask(version, req))
	result.Requests++
	name := fmt.Sprintf("%s %s v%d by %s", kmsg.NameForKey(req.Key()), c.name, version, g.user)
	var denial int16
	if i := slices.IndexFunc(got.Codes, func(code int16) bool { return slices.Contains(denials, code) }); i >= 0 {
		denial, result.Denied[name] = got.Codes[i], got.Codes
	}
	if denial != want || denial != 0 && got.Tags > 0 {
		t.Errorf("%s: error codes %v and %d tagged fields, want the denial %d", name, got.Codes, got.Tags, want)
	}
	for text, visible := range c.shows {
		shown := slices.ContainsFunc(got.Strings, func(s string) bool { return strings.Contains(s, text) })
		if shown != (want == 0 && visible(m)) {
			t.Errorf("%s: %q is in the response: %t; error codes %v", name, text, shown, got.Codes)
		}
	}
	if c.operations != nil && want == 0 && !slices.Equal(got.Operations, c.operations(m)) {
		t.Errorf("%s: authorized operations %b, want %b", name, got.Operations, c.operations(m))
	}
	if c.restore != nil && denial == 0 {
		c.restore()
	}
}
