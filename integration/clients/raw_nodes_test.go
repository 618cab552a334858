//go:build clients

package clients

import (
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// nodesCases are asked of a cluster of three nodes. What concerns the whole of it is asked of node 1, which leads the quorum, and of node 3, which has to pass it on.
func nodesCases() []rawCase {
	var cases []rawCase
	for _, id := range []int{1, 3} {
		for _, c := range slices.Concat(describeClusterCases(), quorumCases(), clusterCases(), levelCases(), knownVoterCases()) {
			cases = append(cases, rawCase{fmt.Sprintf("node %d: %s", id, c.name), func(x *exchange) {
				x.to(id)
				c.talk(x)
			}})
		}
	}
	return slices.Concat(cases, elsewhereCases(), followerCases(), shardCases(), reassignCases())
}

// levelCases try to change metadata.version.
func levelCases() []rawCase {
	return each(57, 0, "update the metadata's level", func(x *exchange, v int16) {
		own := x.metadataFeature()
		for _, level := range []int16{own.MaxVersion, own.MaxVersion + 1, own.MinVersion, own.MinVersion - 1, -1} {
			for _, kind := range []int8{1, 2, 3} {
				req := kmsg.NewPtrUpdateFeaturesRequest()
				req.TimeoutMillis, req.ValidateOnly = 10_000, true
				f := kmsg.NewUpdateFeaturesRequestFeatureUpdate()
				f.Feature, f.MaxVersionLevel, f.UpgradeType, f.AllowDowngrade = own.Name, level, kind, kind > 1
				req.FeatureUpdates = append(req.FeatureUpdates, f)
				if v > 0 || level == own.MaxVersion { // version 0 cannot only ask
					x.ask(v, req)
				}
			}
		}
	})
}

func (x *exchange) metadataFeature() kmsg.ApiVersionsResponseSupportedFeature {
	for _, f := range must[*kmsg.ApiVersionsResponse](x, 4, versionsOf("raw")).SupportedFeatures {
		if f.Name == "metadata.version" {
			return f
		}
	}
	panic(setupError{errors.New("metadata.version is not among the supported features")})
}

func versionsOf(software string) *kmsg.ApiVersionsRequest {
	req := kmsg.NewPtrApiVersionsRequest()
	req.ClientSoftwareName, req.ClientSoftwareVersion = software, "1.0"
	return req
}

// knownVoterCases name the voters that there are, in ways that change nothing.
func knownVoterCases() []rawCase {
	return slices.Concat(
		each(80, 0, "add who votes", func(x *exchange, v int16) {
			for _, voter := range x.quorum().CurrentVoters {
				req := kmsg.NewPtrAddRaftVoterRequest()
				req.TimeoutMillis, req.VoterID, req.VoterDirectoryID = 1_000, voter.ReplicaID, voter.ReplicaDirectoryID
				req.Listeners = []kmsg.AddRaftVoterRequestListener{{Name: "CONTROLLER", Host: "localhost", Port: 1}}
				x.ask(v, req)
				req.VoterDirectoryID = nowhere
				x.ask(v, req)
			}
		}),
		each(81, 0, "remove a voter by the folder of another", func(x *exchange, v int16) {
			voters := x.quorum().CurrentVoters
			for i, voter := range voters {
				req := kmsg.NewPtrRemoveRaftVoterRequest()
				req.VoterID, req.VoterDirectoryID = voter.ReplicaID, voters[(i+1)%len(voters)].ReplicaDirectoryID
				x.ask(v, req)
			}
		}),
		each(94, 0, "unregister a controller", func(x *exchange, v int16) {
			for _, id := range []int32{1, 99, -1} { // Kafka would unregister a voter that is not the leader
				req := kmsg.NewPtrUnregisterControllerRequest()
				req.ControllerID = id
				x.ask(v, req)
			}
		}),
	)
}

// spread makes a topic whose partition 0 is on node 1, 1 on node 2 and so on, and waits until every node knows it.
func (x *exchange) spread(name string, partitions int, configs ...string) [16]byte {
	var on [][]int32
	for p := range partitions {
		on = append(on, []int32{int32(p%len(x.known.nodes) + 1)})
	}
	r := must[*kmsg.CreateTopicsResponse](x, 7, placedOn(createOf(name, -1, configs...), on...)).Topics[0]
	mustCode("create "+name, r.ErrorCode)
	x.known.topic(r.TopicID, name)
	for id := range x.known.nodes {
		x.to(id + 1)
		for p := range on {
			req, led := listOf(name, -1), on[p][0] == int32(id+1)
			req.Topics[0].Partitions[0].Partition = int32(p)
			x.patiently(fmt.Sprintf("%s-%d is known to node %d", name, p, id+1), func() error {
				code := must[*kmsg.ListOffsetsResponse](x, 1, req).Topics[0].Partitions[0].ErrorCode
				if code == kerr.NotLeaderForPartition.Code && !led {
					return nil
				}
				return kerr.ErrorForCode(code)
			})
		}
	}
	x.to(1)
	return r.TopicID
}

// elsewhereCases ask node 1 for partitions that others lead as well.
func elsewhereCases() []rawCase {
	all := []int32{0, 1, 2}
	return slices.Concat(
		each(0, 3, "elsewhere: produce", func(x *exchange, v int16) {
			name := fmt.Sprintf("elsewhere-produce-%d", v)
			req := produceOf(name, x.spread(name, 3), 0, batchOf("a").bytes())
			for _, p := range all[1:] {
				req.Topics[0].Partitions = append(req.Topics[0].Partitions, kmsg.ProduceRequestTopicPartition{Partition: p, Records: batchOf("a").bytes()})
			}
			x.ask(v, req)
		}),
		each(1, 4, "elsewhere: fetch", func(x *exchange, v int16) {
			name := fmt.Sprintf("elsewhere-fetch-%d", v)
			id := x.spread(name, 3)
			req := fetchOf(name, id, 0)
			for _, p := range all[1:] {
				req.Topics[0].Partitions = append(req.Topics[0].Partitions, fetchOf(name, id, p).Topics[0].Partitions[0])
			}
			x.ask(v, req)
		}),
		[]rawCase{{"elsewhere: other keys", func(x *exchange) {
			x.spread("elsewhere", 3)
			for _, p := range all {
				list := listOf("elsewhere", -1)
				list.Topics[0].Partitions[0].Partition = p
				x.ask(8, list)
				x.ask(4, epochOf("elsewhere", p, -1, 0))
				x.ask(2, deleteOf("elsewhere", p, 0))
			}
			producers := kmsg.NewPtrDescribeProducersRequest()
			producers.Topics = []kmsg.DescribeProducersRequestTopic{{Topic: "elsewhere", Partitions: all}}
			x.ask(0, producers)
			for id := range x.known.nodes {
				x.to(id + 1)
				x.ask(0, partitionsOf(10, "elsewhere"))
				x.ask(12, metadataOf("elsewhere"))
				dirs := kmsg.NewPtrDescribeLogDirsRequest()
				dirs.Topics = []kmsg.DescribeLogDirsRequestTopic{{Topic: "elsewhere", Partitions: all}}
				x.ask(4, dirs)
			}
		}}},
	)
}

// shardCases are about groups whose coordinators are several nodes: "a" has node 3, "b" node 1, "c" node 2. They come last, as they spread the topic of the offsets by hand.
func shardCases() []rawCase {
	cases := []rawCase{{"shards: spread", func(x *exchange) { x.spread("__consumer_offsets", 50, "cleanup.policy=compact") }}}
	ask := func(key int16, name string, of func(group string) kmsg.Request) {
		cases = append(cases, each(key, 0, "shards: "+name, func(x *exchange, v int16) {
			for _, group := range []string{"a", "c", "b"} {
				if group == "b" && key == 11 {
					continue // it would join
				}
				x.ask(v, of(group))
			}
		})...)
	}
	ask(10, "find", func(group string) kmsg.Request {
		req := kmsg.NewPtrFindCoordinatorRequest()
		req.CoordinatorKey, req.CoordinatorKeys = group, []string{group, "a", "b", "c"}
		return req
	})
	ask(11, "join", func(group string) kmsg.Request { return joinOf(group) })
	ask(12, "heartbeat", func(group string) kmsg.Request { return heartbeatOf(group, "nobody", 1) })
	ask(14, "sync", func(group string) kmsg.Request { return syncOf(group, "nobody", 1) })
	ask(13, "leave", func(group string) kmsg.Request {
		return leaveOf(group, kmsg.LeaveGroupRequestMember{MemberID: "nobody"})
	})
	ask(15, "describe", func(group string) kmsg.Request { return describeGroup(group) })
	ask(42, "delete", func(group string) kmsg.Request { return deleteGroup(group) })
	return cases
}
