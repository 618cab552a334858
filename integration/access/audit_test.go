package access

import (
	"bytes"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/meta/accesskey"
)

// brief returns the events without what all of a test's events have in common.
func brief(events []map[string]any) (lines []string) {
	for _, e := range events {
		if e["audit"] == "denied" {
			lines = append(lines, fmt.Sprint(e["request"], " denied ", e["operation"], " ", e["resource_type"], " ", e["resource"]))
		} else {
			lines = append(lines, fmt.Sprint(e["request"], " ", e["what"], " -> ", e["outcome"]))
		}
	}
	return lines
}

func TestChangesAreAuditedWithoutTheirSecrets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1)
		admin, grant := c.login(0, Admin), rule(allow, "alice", read, topic, orders)
		dryRun, autoCreate := createTopic(absent, 1), metadataOf("auto")
		dryRun.ValidateOnly, autoCreate.AllowAutoTopicCreation = true, true
		configure := func(of kmsg.ConfigResourceType, resource, name, value string) kmsg.Request {
			return &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
				ResourceType: of, ResourceName: resource,
				Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: name, Value: &value}},
			}}}
		}
		for _, step := range []struct {
			req  kmsg.Request
			want string // the start of the only event; empty: there is none
		}{
			{createTopic(orders, 1), "CreateTopics create topic acl_orders -> OK"},
			{createTopic(orders, 1), "CreateTopics create topic acl_orders -> TOPIC_ALREADY_EXISTS"},
			{dryRun, ""},
			{describeAllACLs(), ""},
			{autoCreate, "Metadata create topic auto automatically -> OK"},
			{configure(2, orders, "retention.ms", "5"),
				"IncrementalAlterConfigs alter configs of topic acl_orders: set retention.ms=5 -> OK"},
			{configure(4, "1", "ssl.key.password", "hunter2"), "IncrementalAlterConfigs alter configs of broker 1"},
			{configure(4, "1", "ssl.key.pasword", "hunter2"),
				"IncrementalAlterConfigs alter configs of broker 1: set ssl.key.pasword=*** ->"},
			{&kmsg.CreateACLsRequest{Creations: []ACL{grant}},
				"CreateACLs create ACL ALLOW User:alice Read on Topic:LITERAL:acl_orders from * -> OK"},
			{deletionOf(grant), "DeleteACLs delete ACL ALLOW User:alice Read on Topic:LITERAL:acl_orders from * -> OK"},
			{&kmsg.AlterUserSCRAMCredentialsRequest{Upsertions: []kmsg.AlterUserSCRAMCredentialsRequestUpsertion{{
				Name: "carol", Mechanism: 1, Iterations: 4096, Salt: []byte("hunter2-salt-bytes"),
				SaltedPassword: bytes.Repeat([]byte("hunter2!"), 4),
			}}}, "AlterUserSCRAMCredentials alter credentials of user carol: set SCRAM-SHA-256 -> OK"},
			{keyChange(accesskey.Change{User: "carol", ID: keyID, Secret: strings.Repeat("A", 40)}),
				"AlterUserSCRAMCredentials alter credentials of user carol: create access key " + keyID + " -> OK"},
			{keyChange(accesskey.Change{User: "carol", ID: keyID, Delete: true}),
				"AlterUserSCRAMCredentials alter credentials of user carol: delete access key " + keyID + " -> OK"},
			{&kmsg.RenewDelegationTokenRequest{HMAC: []byte("hunter2"), RenewTimeMillis: 7},
				"RenewDelegationToken RenewTimeMillis=7 -> DELEGATION_TOKEN_NOT_FOUND"},
			{&kmsg.UnregisterBrokerRequest{BrokerID: 7}, "UnregisterBroker BrokerID=7 -> BROKER_ID_NOT_REGISTERED"},
			{&kmsg.DeleteTopicsRequest{TimeoutMillis: timeoutMs, Topics: []kmsg.DeleteTopicsRequestTopic{{Topic: new(orders)}}},
				"DeleteTopics delete topic acl_orders -> OK"},
		} {
			admin.Ask(step.req.MaxVersion(), step.req)
			time.Sleep(time.Second) // nothing waits for an automatic creation
			events := c.audited()
			got := brief(events)
			if step.want == "" && len(got) == 0 {
				continue
			}
			if len(got) != 1 || step.want == "" || !strings.HasPrefix(got[0], step.want) {
				t.Errorf("audited %q, want %q", got, step.want)
				continue
			}
			e := events[0]
			if e["principal"] != "User:admin" || e["listener"] != "SASL_PLAINTEXT" || e["client_id"] != "access" ||
				!strings.HasPrefix(e["client"].(string), clientHost+":") || strings.Contains(fmt.Sprint(e), "hunter2") {
				t.Errorf("the event is %v", e)
			}
		}
	})
}

// Every denied request of the matrix is audited, and a request that is only filtered is not. Every
// allowed request that needs the right to change something is audited too.
func TestEveryDenialAndChangeIsAudited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1)
		f, nobody := newFixture(c.login(0, Admin)), c.login(0, "nobody")
		var changes []string
		for _, tc := range allCases(f) {
			versions := tc.versions(f.versions[tc.request().Key()])
			if len(versions) == 0 {
				continue
			}
			name, version := kmsg.NameForKey(tc.request().Key()), versions[len(versions)-1]
			time.Sleep(time.Second) // stays below the rate limit
			c.audited()
			nobody.Ask(version, tc.request())
			got := brief(slices.DeleteFunc(c.audited(), func(e map[string]any) bool { return e["audit"] != "denied" }))
			if denied := len(tc.needs) > 0 || name == "DescribeLogDirs"; denied && len(got) != 1 || !denied && len(got) > 0 {
				t.Errorf("%s %s: audited %q", name, tc.name, got)
			}
			req := tc.request()
			if dry := reflect.ValueOf(req).Elem().FieldByName("ValidateOnly"); dry.IsValid() && name != "CreateTopics" {
				dry.SetBool(false)
			}
			if f.admin.Ask(version, req); tc.restore != nil {
				tc.restore()
			}
			for _, e := range c.audited() {
				if e["audit"] != "refused" { // a batch that the broker does not store
					changes = append(changes, e["request"].(string))
				}
			}
		}
		slices.Sort(changes)
		want := "AddRaftVoter AlterClientQuotas AlterConfigs AlterPartitionAssignments AlterReplicaLogDirs " +
			"AlterShareGroupOffsets AlterUserSCRAMCredentials CreateACLs CreateDelegationToken CreatePartitions " +
			"CreateTopics DeleteGroups DeleteRecords DeleteShareGroupOffsets DeleteTopics ElectLeaders " +
			"ExpireDelegationToken IncrementalAlterConfigs OffsetCommit OffsetDelete " +
			"RemoveRaftVoter RenewDelegationToken UnregisterBroker UnregisterController UpdateFeatures WriteTxnMarkers"
		if got := strings.Join(slices.Compact(changes), " "); got != want {
			t.Errorf("audited as changes:\n%s\nwant:\n%s", got, want)
		}
	})
}

func TestNamesCannotForgeLogLines(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1)
		const forged = "x\nlevel=INFO msg=forged\x1b[2J"
		alice, admin := c.login(0, "alice"), c.login(0, Admin)
		alice.clientID, admin.clientID = forged, forged
		alice.Ask(12, metadataOf(forged))
		alice.Ask(4, &kmsg.HeartbeatRequest{Group: forged + strings.Repeat("x", 20_000)})
		admin.add(rule(allow, forged, read, group, forged))
		events := c.audited()
		if len(events) != 3 {
			t.Fatalf("audited %v", events)
		}
		for _, e := range events {
			if text := fmt.Sprint(e); strings.ContainsAny(text, "\n\x1b") || len(text) > 2000 || !strings.Contains(text, `x\nlevel`) {
				t.Errorf("the event is %q", text)
			}
		}
	})
}

const keyID = "OTLAEXAMPLE234567ABC"

func keyChange(change accesskey.Change) kmsg.Request {
	req := kmsg.NewPtrAlterUserSCRAMCredentialsRequest()
	accesskey.Write(&req.UnknownTags, change)
	return req
}
