package decide

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/protocol"
	"ottla/protocol/config"
)

// threeReplicas returns three brokers, a controller that is none of them, and a topic t that sets nothing.
func threeReplicas(t *testing.T, level int16) *cluster {
	c := newCluster(t)
	c.run(fmt.Sprintf("feature ottla.metadata level=%d", level))
	c.run("controller 9")
	for id := range int32(3) {
		c.run(fmt.Sprintf("register %d incarnation=1\n  ottla.metadata min=1 max=%d", id+1, record.MaxLevel))
	}
	c.run("create-topics\n  t assign=0:1,2,3")
	return c
}

// beatWith sends the heartbeat of a broker whose properties set min.insync.replicas, unless value is empty.
func (c *cluster) beatWith(id int32, value string) {
	req := kmsg.NewPtrBrokerHeartbeatRequest()
	req.Version, req.BrokerID, req.BrokerEpoch, req.CurrentMetadataOffset = 1, id, c.epochOf(id), 1000
	if value != "" {
		SetStaticMinISR(req, map[string]string{image.MinISRConfig: value})
	}
	c.decide(req)
}

func (c *cluster) expectMinISR(want int, elr string) {
	c.t.Helper()
	p := &c.live.Topic("t").Partitions[0]
	if got := p.MinISR(c.live.ConfiguredMinISR("t")); got != want || fmt.Sprint(p.ELR) != elr {
		c.t.Fatalf("the minimum is %d and the ELR %v, want %d and %s", got, p.ELR, want, elr)
	}
}

func (c *cluster) expireBrokers(ids ...int32) {
	for _, id := range ids {
		c.run(fmt.Sprintf("expire %d epoch=%d", id, c.epochOf(id)))
	}
}

func TestWhateverLowersTheMinimumEmptiesTheELR(t *testing.T) {
	for name, lower := range map[string]func(*cluster){
		"the topic":             func(c *cluster) { c.run("alter-configs\n  topic name=t set:min.insync.replicas=1") },
		"the cluster":           func(c *cluster) { c.run("alter-configs\n  broker name= set:min.insync.replicas=1") },
		"a broker's properties": func(c *cluster) { c.beatWith(1, "1") },
		"a lower factor":        func(c *cluster) { c.run("reassign\n  t to=1,3") },
		"the controller's properties": func(c *cluster) {
			c.run("static min.insync.replicas=1")
			c.write(ReviewStaticMinISR(c.env, c.live))
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := threeReplicas(t, record.LevelOfSafeDefaults)
			c.expireBrokers(2, 3)
			c.expectMinISR(2, "[3]")
			lower(c)
			c.expectMinISR(1, "[]")
		})
	}
}

func TestTheHighestOfThePropertiesCountsWhileItsNodeIsRegistered(t *testing.T) {
	c := threeReplicas(t, record.LevelOfSafeDefaults)
	c.beatWith(1, "1")
	c.beatWith(3, "3")
	c.expireBrokers(3)
	c.write(ReviewStaticMinISR(c.env, c.live))
	c.expectMinISR(3, "[3]")
	c.run("unregister 3")
	c.write(ReviewStaticMinISR(c.env, c.live))
	c.expectMinISR(1, "[]")
	c.beatWith(1, "")
	c.expectMinISR(2, "[]")
	c.run("alter-configs\n  broker name= set:min.insync.replicas=1")
	c.beatWith(1, "3")
	c.expectMinISR(1, "[]")
	c.run("alter-configs\n  broker name= delete:min.insync.replicas")
	c.expectMinISR(3, "[]")
}

func TestFinalizingRemovesOnlyWhatTheFirstStartStored(t *testing.T) {
	finalizers := map[string]func(*cluster){
		"by request": func(c *cluster) { c.run("update-features\n  ottla.metadata level=10") },
		"by the clock": func(c *cluster) {
			rs, _ := ReviewUpgrade(map[string]string{"ottla.finalize.after.ms": "0"}, c.live, time.UnixMilli(0))
			c.write(rs)
		},
	}
	for name, v := range map[string]struct {
		stored, property string
		isSetAgain       bool
		before, after    int
		stays            bool
	}{
		"the default":              {stored: "1", before: 1, after: 2},
		"1 in the properties":      {stored: "1", property: "1", before: 1, after: 1},
		"properties edited later":  {stored: "1", property: "3", before: 1, after: 3},
		"a copy of the properties": {stored: "3", property: "3", before: 3, after: 3},
		"set by a client":          {stored: "3", property: "1", before: 3, after: 3, stays: true},
		"1 set again":              {stored: "1", isSetAgain: true, before: 1, after: 1, stays: true},
	} {
		for how, finalize := range finalizers {
			t.Run(name+" "+how, func(t *testing.T) {
				c := threeReplicas(t, record.LevelOfSafeDefaults-1)
				k := &record.Config{ResourceType: int32(config.Broker), Name: image.MinISRConfig, Value: &v.stored}
				c.write([]*record.Record{record.Of(k)})
				c.beatWith(1, v.property)
				if v.isSetAgain {
					c.run("alter-configs\n  broker name= set:min.insync.replicas=1")
				}
				c.expectMinISR(v.before, "[]")
				finalize(c)
				c.expectMinISR(v.after, "[]")
				if _, stays := c.live.Config(config.Broker, "")[image.MinISRConfig]; stays != v.stays {
					t.Errorf("the cluster's value stays: %v", stays)
				}
			})
		}
	}
}

func TestANewTopicIsDescribedWithTheMinimumInForce(t *testing.T) {
	c := threeReplicas(t, record.LevelOfSafeDefaults)
	req := kmsg.NewPtrCreateTopicsRequest()
	for name, factor := range map[string]int16{"two": 2, "three": 3, "__consumer_offsets": 3} {
		req.Topics = append(req.Topics, kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: 1, ReplicationFactor: factor})
	}
	o, err := Decide(c.env, c.live, time.UnixMilli(0), protocol.Itself, req)
	if err != nil || strings.Contains(printRecords(o.Records), image.MinISRConfig) {
		t.Fatal(err, printRecords(o.Records))
	}
	for _, topic := range o.Reply.(*kmsg.CreateTopicsResponse).Topics {
		got := ""
		for _, k := range topic.Configs {
			if k.Name == image.MinISRConfig && k.Source == int8(config.Default) {
				got = *k.Value
			}
		}
		if got != fmt.Sprint(topic.ReplicationFactor-1) {
			t.Errorf("%s has the default %q", topic.Topic, got)
		}
	}
}

func TestTheClustersMinimumDoesNotReachTheStateOfTransactionsAndShareGroups(t *testing.T) {
	for _, value := range []int{1, 3} {
		c := threeReplicas(t, record.LevelOfSafeDefaults)
		c.beatWith(1, fmt.Sprint(value))
		for topic, want := range map[string]int{
			"__transaction_state": 2, "__share_group_state": 2, "__consumer_offsets": value,
		} {
			c.run("create-topics\n  " + topic + " partitions=1 factor=3")
			if got := c.live.ConfiguredMinISR(topic); got != want {
				t.Errorf("with %d in the properties, %s needs %d, want %d", value, topic, got, want)
			}
		}
	}
}

func TestOnlyAFactorThatShrinkingForcesIsLeftToTheCluster(t *testing.T) {
	for drained, want := range map[string]bool{"": false, "3": false, "2,3": true} {
		c := threeReplicas(t, record.LevelOfSafeDefaults)
		c.run("create-topics\n  default partitions=1")
		c.run("alter-configs\n  broker name= set:ottla.drained=" + drained)
		c.run("reassign\n  t to=1\n  default to=1")
		for _, name := range []string{"t", "default"} {
			if got := c.live.Topic(name).ReplicationChosen; got != want {
				t.Errorf("with %q drained, topic %s grows again: %v", drained, name, got)
			}
		}
	}
}

func TestAFactorThatWasLoweredWithoutADrainIsLeftToTheClusterOnceItHasShrunk(t *testing.T) {
	c := threeReplicas(t, record.LevelOfSafeDefaults)
	c.run("create-topics\n  asked assign=0:1,2\n  one assign=0:1,2,3\n  raised assign=0:1,2\n  gone assign=0:1,2,3")
	c.run("reassign\n  t to=1,2\n  one to=1\n  raised to=1\n  gone to=1")
	c.run("reassign\n  raised to=1,2")
	gone := c.live.Topic("gone")
	c.write(c.live.DeletionRecords(gone))
	if c.live.WasLowered(gone.ID) {
		t.Error("the mark outlasts its topic")
	}
	for n, want := range []string{"t", "t one"} {
		c.run(fmt.Sprintf("unregister %d", 3-n))
		var growing []string
		for _, name := range []string{"t", "one", "asked", "raised"} {
			if c.live.Topic(name).ReplicationChosen {
				growing = append(growing, name)
			}
		}
		if got := strings.Join(growing, " "); got != want {
			t.Errorf("with %d brokers these topics grow again: %q, want %q", 2-n, got, want)
		}
	}
}

func TestASingleVoterIsUnsetOnceItMakesNoDifference(t *testing.T) {
	c := threeReplicas(t, record.LevelOfSafeDefaults)
	for id := 1; id <= 4; id++ {
		c.run(fmt.Sprintf("register-controller %d raft=%[1]d dir=d%[1]d\n  ottla.metadata min=1 max=%[2]d", id, record.MaxLevel))
	}
	c.run("alter-configs\n  broker name= set:ottla.quorum.voters=1")
	for n, want := range []string{"1", ""} {
		c.run(fmt.Sprintf("unregister-controller %d", 4-n))
		if got := c.live.Config(config.Broker, "")["ottla.quorum.voters"]; got != want {
			t.Errorf("with %d controllers the setting is %q", len(c.live.Controllers()), got)
		}
	}
}
