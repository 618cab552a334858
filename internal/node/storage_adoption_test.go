package node

import (
	"errors"
	"io/fs"
	"log/slog"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/recovery"
	"ottla/internal/storage/prefix"
	"ottla/internal/storage/status"
	"ottla/protocol/config"
	"ottla/protocol/memnet"
)

func (c storageTestCluster) client(opts ...kgo.Opt) *kgo.Client {
	cl, err := kgo.NewClient(append(opts, kgo.SeedBrokers(lagHost(0)+":9092"), kgo.Dialer(c.network.Dial))...)
	c.check(err)
	c.Cleanup(cl.Close)
	return cl
}

// alterStorageID sets ottla.storage.id, or with nil unsets it.
func (c storageTestCluster) alterStorageID(value *string) error {
	change := kadm.AlterConfig{Name: config.StorageID, Value: value}
	if value == nil {
		change.Op = kadm.DeleteConfig
	}
	resp, err := kadm.NewClient(c.client()).AlterBrokerConfigs(c.Context(), []kadm.AlterConfig{change})
	c.check(err)
	return resp[0].Err
}

// createBoth creates a plain and a tiered topic with one request, and returns their errors by name.
func (c storageTestCluster) createBoth(validateOnly bool) map[string]string {
	req := kmsg.NewPtrCreateTopicsRequest()
	req.ValidateOnly = validateOnly
	req.Topics = []kmsg.CreateTopicsRequestTopic{
		{Topic: "tiered", NumPartitions: 1, ReplicationFactor: 1,
			Configs: []kmsg.CreateTopicsRequestTopicConfig{{Name: "remote.storage.enable", Value: new("true")}}},
		{Topic: "plain", NumPartitions: 1, ReplicationFactor: 1},
	}
	resp, err := req.RequestWith(c.Context(), c.client())
	c.check(err)
	if len(resp.Topics) != 2 {
		c.Fatalf("the response has %+v", resp.Topics)
	}
	refusals := map[string]string{}
	for _, t := range resp.Topics {
		if t.ErrorCode != 0 {
			refusals[t.Topic] = *t.ErrorMessage
		}
	}
	return refusals
}

// allowOnly leaves the clients one operation on the cluster. The node must have withACLs.
func (c storageTestCluster) allowOnly(op kadm.ACLOperation) {
	acl := kadm.NewACLs().Clusters().Allow("User:ANONYMOUS").Operations(op).ResourcePatternType(kadm.ACLPatternLiteral)
	resp, err := kadm.NewClient(c.client()).CreateACLs(c.Context(), acl)
	c.check(err)
	c.check(resp[0].Err)
}

var withACLs = map[string]string{"authorizer.class.name": config.StandardAuthorizer, config.AllowIfNoACL: "true"}

func TestAFailedAdoptionFailsOnlyTheTieredTopics(t *testing.T) {
	inStorageCluster(t, func(c storageTestCluster) {
		n := c.start(0, "")
		c.start(1, "")
		for _, validateOnly := range []bool{true, false} {
			refusals := c.createBoth(validateOnly)
			c.wantCause(refusals["tiered"], "--storage URL")
			if created := n.metadata.Image().Topic("plain") != nil; refusals["plain"] != "" || created == validateOnly {
				c.Errorf("validate only: %v, created: %v, refusals: %v", validateOnly, created, refusals)
			}
		}

		req := kmsg.NewPtrIncrementalAlterConfigsRequest()
		req.Resources = []kmsg.IncrementalAlterConfigsRequestResource{
			{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "plain",
				Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "remote.storage.enable", Value: new("true")}}},
			{ResourceType: kmsg.ConfigResourceTypeBroker,
				Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "log.retention.ms", Value: new("9999999")}}},
		}
		resp, err := c.client().SeedBrokers()[0].Request(c.Context(), req)
		c.check(err)
		codes := map[string]int16{}
		for _, r := range resp.(*kmsg.IncrementalAlterConfigsResponse).Resources {
			codes[r.ResourceName] = r.ErrorCode
		}
		if !maps.Equal(codes, map[string]int16{"plain": kerr.InvalidConfig.Code, "": 0}) {
			c.Errorf("the error codes are %v", codes)
		}
	})
}

func TestValidatingATieredTopicAdoptsNoStore(t *testing.T) {
	inStorageCluster(t, func(c storageTestCluster) {
		n := c.start(0, "")
		if refusals := c.createBoth(true); len(refusals) > 0 {
			c.Error(refusals)
		}
		if _, err := c.fs.Stat("/data0/ottla.objects"); !errors.Is(err, fs.ErrNotExist) {
			c.Errorf("the store was created: %v", err)
		}
		if id := n.metadata.Image().StorageID(); id != "" {
			c.Errorf("the cluster has adopted the store %s", id)
		}
	})
}

func TestOnlyWhoMayDescribeTheClusterLearnsWhereTheStoreIs(t *testing.T) {
	inStorageCluster(t, func(c storageTestCluster) {
		c.replaceFiles("/private", map[string]string{".tmp": "a file in place of a directory"})
		c.properties = withACLs
		c.start(0, "file:///private")
		c.wantCause(c.createTiered(), "file:///private")
		c.allowOnly(kadm.OpCreate)
		refusal := c.createTiered()
		if c.wantCause(refusal, "broker 1 cannot use the object store"); strings.Contains(refusal, "private") {
			c.Errorf("the refusal names the store: %s", refusal)
		}
	})
}

func TestClientsMayOnlyUnsetTheStorageIDAndNeedAlter(t *testing.T) {
	inStorageCluster(t, func(c storageTestCluster) {
		c.properties = withACLs
		n := c.start(0, liveStore)
		time.Sleep(5 * time.Second)
		id := n.metadata.Image().StorageID()
		if err := c.alterStorageID(new("other")); !errors.Is(err, kerr.InvalidRequest) {
			c.Errorf("setting the id: %v", err)
		}
		c.check(c.alterStorageID(nil))
		time.Sleep(5 * time.Second)
		if got := n.metadata.Image().StorageID(); got != id || id == "" {
			c.Errorf("the store in ottla.storage.url was adopted as %q, and then as %q", id, got)
		}

		c.allowOnly(kadm.OpAlterConfigs)
		for _, value := range []*string{nil, new("")} {
			if err := c.alterStorageID(value); !errors.Is(err, kerr.ClusterAuthorizationFailed) {
				c.Errorf("unsetting the id: %v", err)
			}
		}
		admin := kadm.NewClient(c.client())
		for value, want := range map[string]error{id: nil, "other": kerr.InvalidRequest} {
			resp, err := admin.AlterBrokerConfigsState(c.Context(), []kadm.AlterConfig{
				{Name: config.StorageID, Value: &value}, {Name: "min.insync.replicas", Value: new("1")},
			})
			if c.check(err); !errors.Is(resp[0].Err, want) {
				c.Errorf("replacing the configs, with the id %s: %v", value, resp[0].Err)
			}
		}
	})
}

// turnTrashOff returns when the trash is empty.
func (c storageTestCluster) turnTrashOff(admin *kadm.Client) {
	resp, err := admin.AlterBrokerConfigs(c.Context(), []kadm.AlterConfig{{Name: "ottla.trash.ms", Value: new("0")}})
	c.check(err)
	c.check(resp[0].Err)
	time.Sleep(2 * time.Second)
}

func TestAClusterThatOutgrowsTheDefaultDirectoryCanGiveItUp(t *testing.T) {
	inStorageCluster(t, func(c storageTestCluster) {
		first := c.start(0, "")
		if refusal := c.createTiered(); refusal != "" {
			c.Fatal(refusal)
		}
		c.wantUpload(first)
		_, err := c.try(1, "")
		c.wantCause(err, "copy the directory to a bucket")
		_, err = kadm.NewClient(c.client()).DeleteTopic(c.Context(), "t")
		c.check(err)
		_, err = c.try(1, "")
		c.wantCause(err, "ottla trash list")
		c.turnTrashOff(kadm.NewClient(c.client()))
		second := c.start(1, "")
		time.Sleep(5 * time.Second)
		c.wantCause(c.ask(second, status.Describe).Broker.Store.Error, "ottla config unset cluster ottla.storage.id")

		c.check(c.alterStorageID(nil))
		time.Sleep(5 * time.Second)
		for _, n := range []*Node{first, second} {
			before := c.ask(n, status.Describe).Broker.Store.Requests
			time.Sleep(12 * time.Minute)
			if store := c.ask(n, status.Describe).Broker.Store; store.Error != "" || !maps.Equal(store.Requests, before) {
				c.Errorf("node %d still uses its store: %v, and then %+v", n.id, before, store)
			}
		}
	})
}

func TestTheJournalResumesWithTheNextTieredTopic(t *testing.T) {
	inStorageCluster(t, func(c storageTestCluster) {
		n := c.start(0, "")
		c.turnTrashOff(kadm.NewClient(c.client()))
		for range 2 {
			if refusal := c.createTiered(); refusal != "" {
				c.Fatal(refusal)
			}
			c.wantUpload(n)
			before := c.files("/data0/ottla.objects/journal")
			c.wantUpload(n)
			j := c.ask(n, status.Describe).Broker.Journal
			if j.Error != "" || maps.Equal(c.files("/data0/ottla.objects/journal"), before) {
				c.Errorf("the journal is %+v", j)
			}
			_, err := kadm.NewClient(c.client()).DeleteTopic(c.Context(), "t")
			c.check(errors.Join(err, c.alterStorageID(nil)))
			time.Sleep(time.Minute)
		}
	})
}

func TestARehearsedRecoveryLeavesTheStoreToItsRunningParent(t *testing.T) {
	inStorageCluster(t, func(c storageTestCluster) {
		nodes := []*Node{c.startTiered(), c.start(1, liveStore), c.start(2, liveStore)}
		time.Sleep(5 * time.Second)
		twin := c
		twin.root, twin.network = "/twin", memnet.New()
		c.replaceFiles("/twin/data0", c.files("/data0"))
		_, err := recovery.Recover(recovery.Options{
			FS: c.fs, Dirs: []string{"/twin/data0"}, Logger: slog.New(slog.DiscardHandler), Dial: twin.network.Dial,
			Confirm: func(*recovery.Report) (bool, error) { return true, nil },
		})
		c.check(err)
		recovered := twin.start(0, liveStore)
		wantOwner := func(want *Node) {
			c.Helper()
			if _, owner, err := prefix.Latest(c.Context(), recovered.storage.Store.Bucket); owner != want.clusterID {
				c.Errorf("the store belongs to %s, not to %s: %v", owner, want.clusterID, err)
			}
		}
		time.Sleep(90 * time.Second)
		c.wantCause(twin.ask(recovered, status.Describe).Broker.Store.Error, "If this is a rehearsal")
		twin.wantCause(twin.upload(recovered), "the old cluster still uses the store") // but the record is accepted
		c.wantUpload(nodes[0])
		running := c.files("/live/journal")
		for _, n := range nodes {
			c.stop(n)
		}
		time.Sleep(time.Minute)
		wantOwner(nodes[0])

		c.stop(recovered)
		c.replaceFiles("/live/journal", running) // as if the old nodes had crashed
		recovered = twin.start(0, liveStore)
		time.Sleep(25 * time.Second)
		wantOwner(recovered)
		twin.wantUpload(recovered)
	})
}

func TestTheWarningAboutAStoragePluginSaysWhereRecordsGo(t *testing.T) {
	plugin := map[string]string{"remote.log.storage.manager.class.name": "a.Plugin", "rsm.config.bucket": "b"}
	for url, want := range map[string]string{"": "the directory ottla.objects", liveStore: "ottla.storage.url names"} {
		_, logged, err := resolveLogged(Config{Properties: plugin, Storage: url})
		if err != nil || !strings.Contains(logged, want) ||
			strings.Count(logged, "rsm.config.bucket") != 1 || strings.Count(logged, "manager.class.name") != 1 {
			t.Errorf("with the store %q: %v, %s", url, err, logged)
		}
	}
}
