package decide

import (
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/image"
	"ottla/controller/placement"
	"ottla/controller/record"
	"ottla/protocol"
)

// known is the sessions that a script speaks of.
type known struct{ *cluster }

func (k known) Alive(_ time.Time, id protocol.BrokerID) bool { return k.alive[id] }
func (k known) PresumesAnyAlive(time.Time) bool              { return k.guessing }
func (k known) HandoverApplied(id protocol.BrokerID) bool    { return !k.behind[id] }
func (k known) Loads(id protocol.TopicID) []Load             { return k.loads[id] }
func (k known) Free(protocol.BrokerID) int64                 { return -1 }

// brokers is a set of the words of a line.
func brokers(l line) map[protocol.BrokerID]bool {
	set := map[protocol.BrokerID]bool{}
	for _, word := range l.keys {
		set[protocol.BrokerID(numbers(word)[0])] = true
	}
	return set
}

func (c *cluster) setAlive(l line, _ []line) string {
	c.alive, c.guessing = brokers(l), false
	return ""
}

func (c *cluster) setUnheard(l line, _ []line) string {
	c.alive, c.guessing = brokers(l), true
	return ""
}

func (c *cluster) setBehind(l line, _ []line) string {
	c.behind = brokers(l)
	return ""
}

func (c *cluster) setVoters(l line, _ []line) string {
	c.voters = brokers(l)
	return ""
}

func (c *cluster) setController(l line, _ []line) string {
	c.write([]*record.Record{record.Of(&record.ControllerChange{NodeId: numbers(l.keys[0])[0]})})
	return ""
}

func (c *cluster) heartbeat(l line, _ []line) string {
	req := kmsg.NewPtrBrokerHeartbeatRequest()
	req.Version, req.BrokerID, req.BrokerEpoch = 1, numbers(l.keys[0])[0], l.number("epoch", -1)
	req.CurrentMetadataOffset = l.number("offset", 1000)
	req.WantFence, req.WantShutdown = l.has("fence"), l.has("stop")
	for d := range strings.FieldsFuncSeq(l.args["offline"], func(r rune) bool { return r == ',' }) {
		req.OfflineLogDirs = append(req.OfflineLogDirs, id(d))
	}
	return c.decide(req)
}

// setLoads has brokers tell how large their partitions are.
func (c *cluster) setLoads(_ line, items []line) string {
	c.loads = map[protocol.TopicID][]Load{}
	for _, item := range items {
		for _, mib := range numbers(item.args["sizes"]) {
			c.loads[id(item.name)] = append(c.loads[id(item.name)], Load{Size: placement.Step(int64(mib) << 20)})
		}
	}
	return ""
}

// assign says in which directory replicas are.
func (c *cluster) assign(l line, items []line) string {
	req := kmsg.NewPtrAssignReplicasToDirsRequest()
	req.BrokerID = numbers(l.keys[0])[0]
	req.BrokerEpoch = l.number("epoch", c.epochOf(req.BrokerID))
	d := kmsg.NewAssignReplicasToDirsRequestDirectory()
	d.ID = id(l.args["dir"])
	for _, item := range items {
		t := kmsg.NewAssignReplicasToDirsRequestDirectoryTopic()
		t.TopicID = id(item.name)
		for _, n := range numbers(item.args["partitions"]) {
			t.Partitions = append(t.Partitions, kmsg.AssignReplicasToDirsRequestDirectoryTopicPartition{Partition: n})
		}
		d.Topics = append(d.Topics, t)
	}
	req.Directories = append(req.Directories, d)
	return c.decide(req)
}

// alterPartition proposes with the epochs that there are, unless a line says how far off they are to be.
func (c *cluster) alterPartition(l line, items []line) string {
	req := kmsg.NewPtrAlterPartitionRequest()
	req.Version, req.BrokerID = int16(l.number("version", 3)), numbers(l.keys[0])[0]
	req.BrokerEpoch = l.number("epoch", c.epochOf(req.BrokerID))
	for _, item := range items {
		t := kmsg.NewAlterPartitionRequestTopic()
		t.TopicID = id(item.name)
		p := kmsg.NewAlterPartitionRequestTopicPartition()
		p.Partition = int32(item.number("partition", 0))
		if now := c.live.Partition(t.TopicID, p.Partition); now != nil {
			p.LeaderEpoch, p.PartitionEpoch = int32(now.LeaderEpoch), int32(now.PartitionEpoch)
		}
		p.LeaderEpoch += int32(item.number("leader-epoch", 0))
		p.PartitionEpoch += int32(item.number("partition-epoch", 0))
		if at := numbers(item.args["at"]); len(at) == 2 {
			p.LeaderEpoch, p.PartitionEpoch = at[0], at[1]
		}
		for word := range strings.FieldsFuncSeq(item.args["isr"], func(r rune) bool { return r == ',' }) {
			m := kmsg.NewAlterPartitionRequestTopicPartitionNewEpochISR()
			who, epoch, told := strings.Cut(word, "@")
			m.BrokerID = numbers(who)[0]
			if m.BrokerEpoch = c.epochOf(m.BrokerID); told {
				m.BrokerEpoch = int64(numbers(epoch)[0])
			}
			p.NewEpochISR = append(p.NewEpochISR, m)
		}
		t.Partitions = append(t.Partitions, p)
		req.Topics = append(req.Topics, t)
	}
	return c.decide(req)
}

func (c *cluster) epochOf(id int32) int64 {
	if b := c.live.Broker(protocol.BrokerID(id)); b != nil {
		return int64(b.Epoch)
	}
	return -1
}

func (c *cluster) electLeaders(l line, items []line) string {
	req := kmsg.NewPtrElectLeadersRequest()
	if req.ElectionType = int8(l.number("kind", preferredElection)); l.has("unclean") {
		req.ElectionType = uncleanElection
	}
	for _, item := range items {
		req.Topics = append(req.Topics, kmsg.ElectLeadersRequestTopic{Topic: item.name, Partitions: numbers(item.args["partitions"])})
	}
	return c.decide(req)
}

// arrange has the leader of the quorum do of its own accord what it does in steps.
func (c *cluster) arrange(l line, step func(Env, *image.Image, int, func(protocol.BrokerID) bool) []*record.Record) string {
	c.env.At = protocol.Offset(len(c.entries))
	resting := brokers(line{keys: l.keys[1:]})
	rs := step(c.env, c.live, int(numbers(l.keys[0])[0]), func(id protocol.BrokerID) bool { return !resting[id] })
	c.write(rs)
	return printRecords(rs)
}

func giveBack(env Env, v *image.Image, most int, rested func(protocol.BrokerID) bool) []*record.Record {
	return ElectPreferred(env, v, most, rested, true)
}

func (c *cluster) expire(l line, _ []line) string {
	c.env.At = protocol.Offset(len(c.entries))
	rs := Fence(c.env, c.live, protocol.BrokerID(numbers(l.keys[0])[0]), protocol.BrokerEpoch(l.number("epoch", -1)))
	c.write(rs)
	return printRecords(rs)
}

func (c *cluster) unregister(l line, _ []line) string {
	req := kmsg.NewPtrUnregisterBrokerRequest()
	req.BrokerID = numbers(l.keys[0])[0]
	return c.decide(req)
}

func (c *cluster) registerController(l line, items []line) string {
	req := kmsg.NewPtrControllerRegistrationRequest()
	req.ControllerID = numbers(l.keys[0])[0]
	listener := kmsg.NewControllerRegistrationRequestListener()
	listener.Name, listener.Host, listener.Port = "PLAINTEXT", "host"+l.keys[0], 9092
	req.Listeners = append(req.Listeners, listener)
	for _, item := range items {
		f := kmsg.NewControllerRegistrationRequestFeature()
		f.Name, f.MinSupportedVersion, f.MaxSupportedVersion = item.name, int16(item.number("min", 0)), int16(item.number("max", 0))
		req.Features = append(req.Features, f)
	}
	if l.has("raft") {
		SetMember(req, uint64(l.number("raft", 0)), id(l.args["dir"]))
	}
	return c.decide(req)
}

func (c *cluster) unregisterController(l line, _ []line) string {
	req := kmsg.NewPtrUnregisterControllerRequest()
	req.ControllerID = numbers(l.keys[0])[0]
	return c.decide(req)
}

func (c *cluster) raiseFormat(line, []line) string {
	rs := raiseFormat(c.live)
	c.write(rs)
	return printRecords(rs)
}

func (c *cluster) updateFeatures(l line, items []line) string {
	req := kmsg.NewPtrUpdateFeaturesRequest()
	req.Version, req.ValidateOnly = int16(l.number("version", 2)), l.has("validate")
	for _, item := range items {
		u := kmsg.NewUpdateFeaturesRequestFeatureUpdate()
		u.Feature, u.MaxVersionLevel, u.UpgradeType, u.AllowDowngrade = item.name, int16(item.number("level", 0)), int8(item.number("kind", 1)), item.has("downgrade")
		req.FeatureUpdates = append(req.FeatureUpdates, u)
	}
	return c.decide(req)
}

func (c *cluster) join(l line, _ []line) string {
	return c.decide(&JoinRequest{protocol.Node{ID: protocol.BrokerID(numbers(l.keys[0])[0]), Directory: id(l.args["dir"])}})
}
