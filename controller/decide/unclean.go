package decide

import (
	"maps"
	"slices"
	"strconv"

	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/protocol"
	"ottla/protocol/config"
)

// UncleanElection is a partition whose new leader may lack acknowledged records.
type UncleanElection struct {
	Partition protocol.TopicPartition
	Leader    protocol.BrokerID
}

// ElectUnclean gives a leader to each partition that has none, where unclean.leader.election.enable
// allows it and a replica is in service. The records may be split into several entries.
func ElectUnclean(env Env, v *image.Image) (records []*record.Record, elections []UncleanElection) {
	d := &decision{Env: env, view: v}
	for t := range v.Topics() {
		for n := range t.Partitions {
			p := &t.Partitions[n]
			if p.Leader != protocol.NoBroker {
				continue
			}
			at := d.survivorAmong(p, func(id protocol.BrokerID) bool { return d.allowsUnclean(t, id) })
			// A copy that was never in sync may be nearly empty, and the cluster may have started it by
			// itself. Only an operator's ElectLeaders makes it the leader.
			if at < 0 || p.Directories[at] == image.Copying {
				continue
			}
			d.changeLeader(t, int32(n), p.Replicas[at])
			elections = append(elections, UncleanElection{
				Partition: protocol.TopicPartition{Topic: t.Name, Partition: int32(n)}, Leader: p.Replicas[at],
			})
		}
	}
	return d.records, elections
}

// allowsUnclean tells whether a broker may lead a partition of t without being in sync. Apache Kafka
// asks only the active controller's configs. The candidate's own count here as well, and come first
// in each layer, so that the setting does not depend on which node is the controller.
func (d *decision) allowsUnclean(t *image.Topic, candidate protocol.BrokerID) bool {
	v := d.settings(t)
	v.DynamicBroker = map[string]string{}
	for _, id := range []protocol.BrokerID{d.view.ControllerID(), candidate} {
		maps.Copy(v.DynamicBroker, d.view.Config(config.Broker, strconv.Itoa(int(id))))
	}
	if d.StaticUnclean != nil && d.StaticUnclean(candidate) {
		v.Static = uncleanSettings
	}
	return v.Bool("unclean.leader.election.enable")
}

var uncleanSettings = map[string]string{"unclean.leader.election.enable": "true"}

// survivorAmong is the index of the replica that leads after an unclean election, or -1 if no allowed
// replica is in service. A replica that was in sync once has more than one that is still being copied.
func (d *decision) survivorAmong(p *image.Partition, allowed func(protocol.BrokerID) bool) int {
	up := func(id protocol.BrokerID) bool { return d.serves(p, id) && allowed(id) }
	if at := slices.IndexFunc(p.Replicas, func(id protocol.BrokerID) bool {
		return up(id) && p.Directories[slices.Index(p.Replicas, id)] != image.Copying
	}); at >= 0 {
		return at
	}
	return slices.IndexFunc(p.Replicas, up)
}
