package access

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"ottla/integration/txnclient"
)

func rule(permission kmsg.ACLPermissionType, name string, op kmsg.ACLOperation, of kmsg.ACLResourceType, resource string) ACL {
	return ACL{ResourceType: of, ResourcePatternType: literal, ResourceName: resource, Principal: "User:" + name,
		Host: "*", Operation: op, PermissionType: permission}
}

func (c *Conn) add(acls ...ACL) {
	c.t.Helper()
	c.MustSucceed(3, &kmsg.CreateACLsRequest{Creations: acls})
}

func deletionOf(a ACL) *kmsg.DeleteACLsRequest {
	return &kmsg.DeleteACLsRequest{Filters: []kmsg.DeleteACLsRequestFilter{{
		ResourceType: a.ResourceType, ResourcePatternType: a.ResourcePatternType, ResourceName: &a.ResourceName,
		Principal: &a.Principal, Host: &a.Host, Operation: a.Operation, PermissionType: a.PermissionType,
	}}}
}

// wantCodes fails unless the errors in the response are exactly want.
func wantCodes(t *testing.T, what string, resp kmsg.Response, want ...*kerr.Error) {
	t.Helper()
	if got := Inspect(resp).Codes; !slices.EqualFunc(got, want, func(code int16, e *kerr.Error) bool { return code == e.Code }) {
		t.Errorf("%s: error codes %v, want %v", what, got, want)
	}
}

// Not even a super user may act as a replica or a broker, because only a node knows the cluster secret.
func TestRequestsOfNodesAreRefusedToClients(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1)
		admin := c.login(0, Admin)
		id := CreateTopic(admin, orders, 1)
		admin.add(rule(allow, "alice", all, topic, "*"), rule(allow, "alice", all, txn, "*"))
		alice := c.login(0, "alice")
		oldFollower, follower := fetchFrom(orders, id), fetchFrom(orders, id)
		oldFollower.ReplicaID, follower.ReplicaState.ID = 1, 1
		for _, conn := range []*Conn{alice, admin} {
			wantCodes(t, "an old follower's fetch", conn.Ask(12, oldFollower), kerr.TopicAuthorizationFailed)
			wantCodes(t, "a follower's fetch", conn.Ask(17, follower), kerr.TopicAuthorizationFailed)
			for _, req := range []kmsg.Request{
				&kmsg.AlterPartitionRequest{Version: 3, BrokerID: 1}, &kmsg.AssignReplicasToDirsRequest{BrokerID: 1},
				&kmsg.BrokerRegistrationRequest{BrokerID: 1}, &kmsg.BrokerHeartbeatRequest{BrokerID: 1, WantFence: true},
				&kmsg.AllocateProducerIDsRequest{BrokerID: 1}, &kmsg.ControllerRegistrationRequest{ControllerID: 1},
			} {
				wantCodes(t, kmsg.NameForKey(req.Key()), conn.Ask(req.GetVersion(), req), kerr.ClusterAuthorizationFailed)
			}
		}
		wantCodes(t, "a marker", alice.Ask(1, &kmsg.WriteTxnMarkersRequest{Markers: []kmsg.WriteTxnMarkersRequestMarker{
			{Topics: []kmsg.WriteTxnMarkersRequestMarkerTopic{{Topic: orders, Partitions: []int32{0}}}},
		}}), kerr.ClusterAuthorizationFailed)
		wantCodes(t, "a verification", alice.Ask(4, &kmsg.AddPartitionsToTxnRequest{}), kerr.ClusterAuthorizationFailed)
		denied := slices.DeleteFunc(c.audited(), func(e map[string]any) bool { return e["audit"] != "denied" })
		if len(denied) != 2*8+2 {
			t.Errorf("%d denials were audited: %v", len(denied), denied)
		}
	})
}

func TestRevocationReachesFetchSessionsAndWaitingFetches(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1)
		admin := c.login(0, Admin)
		id, grant := CreateTopic(admin, orders, 1), rule(allow, "alice", read, topic, orders)
		admin.add(grant)
		alice := c.login(0, "alice")
		first := fetchFrom(orders, id)
		first.SessionEpoch = 0
		session := alice.MustSucceed(17, first).(*kmsg.FetchResponse).SessionID
		next := func(epoch int32) *kmsg.FetchRequest {
			req := kmsg.NewPtrFetchRequest()
			req.SessionID, req.SessionEpoch, req.MinBytes, req.MaxWaitMillis = session, epoch, 1, 10_000
			return req
		}
		records := func(resp kmsg.Response) int {
			return len(resp.(*kmsg.FetchResponse).Topics[0].Partitions[0].RecordBatches)
		}

		waiting := next(1)
		alice.Send(17, waiting)
		synctest.Wait()
		admin.MustSucceed(3, deletionOf(grant))
		admin.MustSucceed(13, produceTo(orders, id, nil))
		for what, resp := range []kmsg.Response{alice.Receive(waiting), alice.Ask(17, next(2))} {
			if wantCodes(t, fmt.Sprint("fetch ", what), resp, kerr.TopicAuthorizationFailed); records(resp) > 0 {
				t.Errorf("fetch %d has records", what)
			}
		}
		admin.add(grant)
		if records(alice.MustSucceed(17, next(3))) == 0 {
			t.Error("the session has no records after the ACL is back")
		}
	})
}

func TestHostsAndRangesApplyToTheClientsAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1)
		inside, except := rule(allow, "*", describe, cluster, clusterName), rule(deny, "alice", all, cluster, clusterName)
		inside.Host, except.Host = "10.9.0.0/16", "10.9.0.66"
		c.login(0, Admin).add(inside, except)
		for host, want := range map[string]bool{"10.9.3.4": true, "10.9.0.66": false, "10.8.0.1": false} {
			resp := Login(t, c.dial(host, 0), "alice").Ask(3, describeAllACLs())
			if got := len(Inspect(resp).Codes) == 0; got != want {
				t.Errorf("allowed from %s: %t", host, got)
			}
		}
	})
}

// One of many ACLs on a resource is removed while the controller changes. No node may lose sight of
// the others, and a node that was away must not serve by the ACLs that it had then.
func TestAChangeReachesEveryNodeWithinTwoSeconds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 3)
		acls := []ACL{rule(allow, "*", describe, cluster, clusterName), rule(deny, "bob", describe, cluster, clusterName),
			rule(deny, "alice", describe, cluster, clusterName)}
		for i := range 50 {
			acls = append(acls, rule(allow, fmt.Sprint("user", i), all, cluster, clusterName))
		}
		c.login(0, Admin).add(acls...)
		expect := func(when string, nodes []int, aliceMay bool) {
			t.Helper()
			for _, node := range nodes {
				for name, want := range map[string]bool{"alice": aliceMay, "bob": false, "nobody": true} {
					if got := len(Inspect(c.login(node, name).Ask(3, describeAllACLs())).Codes) == 0; got != want {
						t.Errorf("%s: %s is allowed on node %d: %t", when, name, node+1, got)
					}
				}
			}
		}
		time.Sleep(2 * time.Second)
		expect("at first", []int{0, 1, 2}, false)

		leader := int(c.login(0, Admin).MustSucceed(12, &kmsg.MetadataRequest{}).(*kmsg.MetadataResponse).ControllerID) - 1
		others := []int{(leader + 1) % 3, (leader + 2) % 3}
		c.stop(leader)
		c.login(others[0], Admin).MustSucceed(3, deletionOf(acls[2]))
		expect("on the node that answered", others[:1], true)
		time.Sleep(2 * time.Second)
		expect("after the removal", others, true)
		c.start(leader)
		expect("as soon as the old controller serves", []int{leader}, true)
	})
}

// The nodes are no super users and have no ACLs, but replicate and write transaction markers.
func TestTheNodesOwnRequestsNeedNoACLs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 3)
		admin := c.login(0, Admin)
		req := createTopic(orders, 3)
		req.Topics[0].ReplicationFactor = 3
		admin.MustSucceed(7, req)
		admin.add(rule(allow, "alice", write, topic, orders), rule(allow, "alice", write, txn, payments),
			rule(allow, "alice", read, topic, orders))
		time.Sleep(2 * time.Second)
		client := c.client("alice", kgo.TransactionalID(payments), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()),
			kgo.ConsumeTopics(orders), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		defer cancel()
		err := errors.Join(client.BeginTransaction(),
			client.ProduceSync(ctx, &kgo.Record{Topic: orders}, &kgo.Record{Topic: orders}, &kgo.Record{Topic: orders}).FirstErr(),
			txnclient.End(ctx, client, kgo.TryCommit))
		for seen := 0; seen < 3 && err == nil; {
			fetches := client.PollFetches(ctx)
			seen, err = seen+fetches.NumRecords(), fetches.Err()
		}
		if err != nil {
			t.Error(err)
		}
		for _, event := range c.audited() {
			if event["audit"] != "change" {
				t.Errorf("audited: %v", event)
			}
		}
	})
}

func (c *testCluster) client(name string, options ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(address(0)), kgo.Dialer(c.network.Host(clientHost)),
		kgo.SASL(plain.Auth{User: name, Pass: Password}.AsMechanism()))...)
	if err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(client.Close)
	return client
}

func TestQuotasApplyToTheAuthenticatedUser(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1)
		admin := c.login(0, Admin)
		id := CreateTopic(admin, orders, 1)
		admin.add(rule(allow, "*", write, topic, orders))
		admin.MustSucceed(1, &kmsg.AlterClientQuotasRequest{Entries: []kmsg.AlterClientQuotasRequestEntry{{
			Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: "user", Name: new("alice")}},
			Ops:    []kmsg.AlterClientQuotasRequestEntryOp{{Key: "producer_byte_rate", Value: 20}},
		}}})
		for name, want := range map[string]bool{"alice": true, "bob": false} {
			var throttleMs int32
			for range 5 { // on a new connection each time: the quota belongs to the user
				throttleMs += c.login(0, name).MustSucceed(13, produceTo(orders, id, nil)).(*kmsg.ProduceResponse).ThrottleMillis
			}
			if throttleMs > 0 != want {
				t.Errorf("%s was throttled for %d ms", name, throttleMs)
			}
		}
	})
}
