package access

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/log/batch"
	"ottla/protocol"
	"ottla/protocol/queueheader"
)

const (
	timeoutMs = 60_000
	// unknownID is the id of no broker, producer or partition.
	unknownID = 99_999
	// ottlaTag asks ottla for its own additions to DescribeGroups, DescribeLogDirs and OffsetCommit.
	ottlaTag = 10_000
	// seriesTag asks DescribeCluster for the last hour of topics.
	seriesTag = 10_006
)

// unauthorizedKeys need no permission, and have no case because they change the connection's state.
var unauthorizedKeys = []kmsg.Key{kmsg.SASLHandshake, kmsg.SASLAuthenticate}

func allCases(f *fixture) []testCase {
	return slices.Concat(recordCases(orders, f.ordersID), recordCases(absent, [16]byte{}), metadataCases(f),
		topicCases(f), groupCases(), shareGroupCases(), shareDeliveryCases(f), offsetCases(f),
		transactionCases(f), configCases(), clusterCases(), securityCases(f), redriveCases(f))
}

// on is the need of one permission.
func on(of kmsg.ACLResourceType, name string, op kmsg.ACLOperation) need {
	return need{func(m Model) bool { return m.May(op, of, name) }, map[kmsg.ACLResourceType]*kerr.Error{
		topic: kerr.TopicAuthorizationFailed, group: kerr.GroupAuthorizationFailed,
		cluster: kerr.ClusterAuthorizationFailed, txn: kerr.TransactionalIDAuthorizationFailed,
		user: kerr.DelegationTokenAuthorizationFailed,
	}[of]}
}

func onCluster(op kmsg.ACLOperation) need { return on(cluster, clusterName, op) }

// owning is the need of a team that has a name. With "", any team will do.
func owning(name string) need {
	return need{func(m Model) bool { return m.Team != "" && (name == "" || strings.HasPrefix(name, m.Team)) },
		kerr.ClusterAuthorizationFailed}
}

// or is a need that another permission satisfies too.
func (n need) or(other need) need {
	return need{func(m Model) bool { return n.holds(m) || other.holds(m) }, n.denial}
}

// send makes a case of a request that is the same every time.
func send(name string, req kmsg.Request, needs ...need) testCase {
	return testCase{name: name, request: func() kmsg.Request { return req }, needs: needs}
}

func (c testCase) in(from, to int16) testCase {
	c.from, c.to = from, to
	return c
}

func (c testCase) asExtension() testCase {
	c.extension = true
	return c
}

func (c testCase) showing(text string, when need) testCase {
	if c.shows == nil {
		c.shows = map[string]func(Model) bool{}
	}
	c.shows[text] = when.holds
	return c
}

// withOperations expects the response to list the operations that are allowed on one resource.
func (c testCase) withOperations(of kmsg.ACLResourceType, name string) testCase {
	ops := map[kmsg.ACLResourceType][]kmsg.ACLOperation{
		topic:   {read, write, create, remove, alter, describe, describeConfigs, alterConfigs},
		group:   {read, remove, describe, describeConfigs, alterConfigs},
		cluster: {create, alter, describe, clusterAction, describeConfigs, alterConfigs, idempotentWrite},
	}[of]
	c.operations = func(m Model) []int32 {
		var bits int32
		for _, op := range ops {
			if m.May(op, of, name) && m.May(describe, of, name) {
				bits |= 1 << op
			}
		}
		return []int32{bits}
	}
	return c
}

func produceTo(name string, id [16]byte, transactionalID *string) *kmsg.ProduceRequest {
	b := batch.NewBuilder()
	if transactionalID != nil {
		b.Transactional, b.ProducerID, b.ProducerEpoch, b.BaseSequence = true, unknownID, 0, 0
	}
	b.Add(1, nil, []byte("value"))
	return &kmsg.ProduceRequest{TransactionID: transactionalID, Acks: 1, TimeoutMillis: timeoutMs,
		Topics: []kmsg.ProduceRequestTopic{{Topic: name, TopicID: id,
			Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: 0, Records: b.Build(nil)}}}}}
}

// redriveTo is a batch with the producer id of a queue's redrive.
func redriveTo(name string, id [16]byte, queue string) *kmsg.ProduceRequest {
	b := batch.NewBuilder()
	b.ProducerID, b.ProducerEpoch, b.BaseSequence = protocol.RedriveProducer(queue, 1, true), 0, 0
	b.Add(1, nil, []byte("value"), batch.RecordHeader{Key: queueheader.RedriveGroup, Value: []byte(queue)})
	req := produceTo(name, id, nil)
	req.Topics[0].Partitions[0].Records = b.Build(nil)
	return req
}

func fetchFrom(name string, id [16]byte) *kmsg.FetchRequest {
	req, p := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
	p.PartitionMaxBytes = 1
	req.Topics = []kmsg.FetchRequestTopic{{Topic: name, TopicID: id, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	return req
}

// recordCases run for a topic that exists and for one that does not, with the same denials.
func recordCases(name string, id [16]byte) []testCase {
	var lastByName int16 // a topic that does not exist has no id to ask for
	if name == absent {
		lastByName = 12
	}
	return []testCase{
		send(name, produceTo(name, id, nil), on(topic, name, write)).in(0, lastByName),
		send(name, fetchFrom(name, id), on(topic, name, read)).in(0, lastByName),
		send(name, &kmsg.ListOffsetsRequest{ReplicaID: -1, Topics: []kmsg.ListOffsetsRequestTopic{{Topic: name,
			Partitions: []kmsg.ListOffsetsRequestTopicPartition{{CurrentLeaderEpoch: -1, Timestamp: -2}}}}},
			on(topic, name, describe)),
		send(name, &kmsg.DeleteRecordsRequest{TimeoutMillis: timeoutMs, Topics: []kmsg.DeleteRecordsRequestTopic{
			{Topic: name, Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Partition: unknownID}}}}},
			on(topic, name, remove)),
		send(name, &kmsg.OffsetForLeaderEpochRequest{ReplicaID: -1, Topics: []kmsg.OffsetForLeaderEpochRequestTopic{
			{Topic: name, Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{{CurrentLeaderEpoch: -1}}}}},
			on(topic, name, describe).or(onCluster(clusterAction))),
		send(name, &kmsg.DescribeProducersRequest{Topics: []kmsg.DescribeProducersRequestTopic{
			{Topic: name, Partitions: []int32{0}}}}, on(topic, name, read)),
		send(name, metadataOf(name), on(topic, name, describe)).in(4, 0),
		send(name, &kmsg.DescribeTopicPartitionsRequest{ResponsePartitionLimit: 10,
			Topics: []kmsg.DescribeTopicPartitionsRequestTopic{{Topic: name}}},
			on(topic, name, describe)).withOperations(topic, name),
		send(name, &kmsg.CreatePartitionsRequest{ValidateOnly: true, TimeoutMillis: timeoutMs,
			Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: name, Count: 3}}}, on(topic, name, alter)),
		send(name, &kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{
			{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: name, ConfigNames: []string{"retention.ms"}}}},
			on(topic, name, describeConfigs)),
	}
}

func redriveCases(f *fixture) []testCase {
	return []testCase{
		send("of a redrive", redriveTo(orders, f.ordersID, readers),
			on(topic, orders, write), on(group, "ottla.redrive."+readers, read)).in(3, 0).asExtension(),
	}
}

func metadataCases(f *fixture) []testCase {
	visible := on(topic, orders, describe)
	withOperations, autoCreate := metadataOf(orders), metadataOf(colliding)
	withOperations.IncludeTopicAuthorizedOperations, autoCreate.AllowAutoTopicCreation = true, true
	return []testCase{
		send("of all topics", &kmsg.MetadataRequest{}).showing(orders, visible),
		send("by id", &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{TopicID: f.ordersID}}}, visible).
			in(12, 0).showing(orders, visible),
		send("with topic operations", withOperations, visible).in(8, 0).withOperations(topic, orders),
		send("with cluster operations", &kmsg.MetadataRequest{IncludeClusterAuthorizedOperations: true,
			Topics: []kmsg.MetadataRequestTopic{}}).in(8, 10).withOperations(cluster, clusterName),
		send("that creates", autoCreate, on(topic, colliding, describe), on(topic, colliding, create).or(onCluster(create))),
		send("of all topics", &kmsg.DescribeTopicPartitionsRequest{ResponsePartitionLimit: 100}).showing(orders, visible),
		send("", &kmsg.DescribeClusterRequest{EndpointType: 1, IncludeClusterAuthorizedOperations: true}).
			withOperations(cluster, clusterName),
		send("", &kmsg.ApiVersionsRequest{ClientSoftwareName: "access", ClientSoftwareVersion: "1", NodeID: -1}),
		send("", &kmsg.GetTelemetrySubscriptionsRequest{}),
		send("", &kmsg.PushTelemetryRequest{}),
	}
}

func topicCases(f *fixture) []testCase {
	validate := createTopic(absent, 1)
	validate.ValidateOnly = true
	mayCreate := on(topic, absent, create).or(onCluster(create))
	orCluster := func(name string, op kmsg.ACLOperation) need { return on(topic, name, op).or(onCluster(remove)) }
	byName := func(name string) kmsg.Request {
		return &kmsg.DeleteTopicsRequest{TimeoutMillis: timeoutMs, TopicNames: []string{name},
			Topics: []kmsg.DeleteTopicsRequestTopic{{Topic: &name}}}
	}
	restore := func() { f.doomedID = CreateTopic(f.admin, doomed, 1) }
	return []testCase{
		// Version 0 cannot only validate.
		send(colliding, createTopic(colliding, 1), on(topic, colliding, create).or(onCluster(create))),
		send("without configs", validate, mayCreate).in(1, 4),
		send("with configs", validate, mayCreate).in(5, 0).showing("cleanup.policy", on(topic, absent, describeConfigs)),
		send(absent, byName(absent), orCluster(absent, describe)),
		{name: "by name", request: func() kmsg.Request { return byName(doomed) }, restore: restore,
			needs: []need{orCluster(doomed, describe), orCluster(doomed, remove)}},
		{name: "by id", from: 6, restore: restore, needs: []need{orCluster(doomed, remove)}, request: func() kmsg.Request {
			return &kmsg.DeleteTopicsRequest{TimeoutMillis: timeoutMs,
				Topics: []kmsg.DeleteTopicsRequestTopic{{TopicID: f.doomedID}}}
		}},
	}
}

func groupCases() []testCase {
	member, visible := on(group, absent, read), on(group, readers, describe)
	explain := &kmsg.DescribeGroupsRequest{Groups: []string{readers}, IncludeAuthorizedOperations: true}
	explain.UnknownTags.Set(ottlaTag, nil)
	consumer := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	consumer.Group, consumer.MemberID, consumer.MemberEpoch, consumer.SubscribedTopicNames = absent, "m", 5, []string{orders}
	streams := kmsg.NewPtrStreamsGroupHeartbeatRequest()
	streams.Group, streams.MemberID, streams.MemberEpoch = absent, "m", 5
	streams.Topology = &kmsg.StreamsGroupHeartbeatRequestTopology{
		Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{
			{SubtopologyID: "0", SourceTopics: []string{orders}},
		},
	}
	return []testCase{
		send("of a group", &kmsg.FindCoordinatorRequest{CoordinatorKey: readers, CoordinatorKeys: []string{readers}}, visible),
		send("", &kmsg.JoinGroupRequest{Group: absent, SessionTimeoutMillis: 1, ProtocolType: "consumer"}, member),
		send("", &kmsg.HeartbeatRequest{Group: absent, MemberID: "m"}, member),
		send("", &kmsg.LeaveGroupRequest{Group: absent, MemberID: "m",
			Members: []kmsg.LeaveGroupRequestMember{{MemberID: "m"}}}, member),
		send("", &kmsg.SyncGroupRequest{Group: absent, MemberID: "m", ProtocolType: new("p"), Protocol: new("p")}, member),
		send("", &kmsg.DescribeGroupsRequest{Groups: []string{absent}}, on(group, absent, describe)),
		send("with operations", explain, visible).in(3, 0).withOperations(group, readers),
		send("", &kmsg.ListGroupsRequest{}).showing(readers, visible.or(onCluster(describe))),
		send("", &kmsg.DeleteGroupsRequest{Groups: []string{absent}}, on(group, absent, remove)),
		send("", consumer, member, on(topic, orders, describe)),
		send("", &kmsg.ConsumerGroupDescribeRequest{Groups: []string{absent}}, on(group, absent, describe)),
		send("", streams, member, on(topic, orders, describe)),
		send("", &kmsg.StreamsGroupDescribeRequest{Groups: []string{absent}}, on(group, absent, describe)),
	}
}

// resetTo moves the group readers in the first partition of the topic orders.
func resetTo(id [16]byte, offset int64) *kmsg.OffsetCommitRequest {
	req := &kmsg.OffsetCommitRequest{Group: readers, Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{
		{Topic: orders, TopicID: id, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: offset}}},
	}}
	req.UnknownTags.Set(ottlaTag, nil)
	return req
}

func offsetCases(f *fixture) (cases []testCase) {
	visible := on(group, readers, describe)
	reset := send("a reset", resetTo(f.ordersID, 0), on(group, readers, read), on(topic, orders, read))
	cases = append(cases, reset.in(8, 0).asExtension())
	for _, name := range []string{orders, absent} {
		var lastByName int16
		if name == absent {
			lastByName = 9
		}
		cases = append(cases,
			send(name, &kmsg.OffsetCommitRequest{Group: readers, Generation: 5, MemberID: "m", RetentionTimeMillis: -1,
				Topics: []kmsg.OffsetCommitRequestTopic{{Topic: name, TopicID: f.ordersID,
					Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Partition: 0}}}}},
				on(group, readers, read), on(topic, name, read)).in(1, lastByName),
			send(name, &kmsg.OffsetFetchRequest{
				Group: readers, Topics: []kmsg.OffsetFetchRequestTopic{{Topic: name, Partitions: []int32{0}}},
				Groups: []kmsg.OffsetFetchRequestGroup{{Group: readers, MemberEpoch: -1,
					Topics: []kmsg.OffsetFetchRequestGroupTopic{{Topic: name, TopicID: f.ordersID, Partitions: []int32{0}}}}},
			}, visible, on(topic, name, describe)).in(1, lastByName),
			send(name, &kmsg.OffsetDeleteRequest{Group: readers, Topics: []kmsg.OffsetDeleteRequestTopic{
				{Topic: name, Partitions: []kmsg.OffsetDeleteRequestTopicPartition{{Partition: unknownID}}}}},
				on(group, readers, remove), on(topic, name, read)))
	}
	return append(cases, send("of all topics", &kmsg.OffsetFetchRequest{
		Group: readers, Groups: []kmsg.OffsetFetchRequestGroup{{Group: readers, MemberEpoch: -1}},
	}, visible).in(2, 9).showing(orders, on(topic, orders, describe)))
}

func transactionCases(f *fixture) []testCase {
	producer, visible := on(txn, absent, write), on(txn, payments, describe)
	add := func(name string) kmsg.Request {
		return &kmsg.AddPartitionsToTxnRequest{
			TransactionalID: absent, Topics: []kmsg.AddPartitionsToTxnRequestTopic{{Topic: name, Partitions: []int32{0}}},
			Transactions: []kmsg.AddPartitionsToTxnRequestTransaction{{TransactionalID: absent, VerifyOnly: true,
				Topics: []kmsg.AddPartitionsToTxnRequestTransactionTopic{{Topic: name, Partitions: []int32{0}}}}},
		}
	}
	never := need{func(Model) bool { return false }, kerr.TopicAuthorizationFailed}
	anyTopic := need{holds: func(m Model) bool { return m.MayAny(write, topic) }}
	return []testCase{
		send("of a transaction", &kmsg.FindCoordinatorRequest{CoordinatorType: 1, CoordinatorKey: payments,
			CoordinatorKeys: []string{payments}}, visible).in(1, 0),
		send("idempotent", &kmsg.InitProducerIDRequest{ProducerID: -1, ProducerEpoch: -1},
			onCluster(idempotentWrite).or(anyTopic)),
		send("transactional", &kmsg.InitProducerIDRequest{TransactionalID: new(absent), TransactionTimeoutMillis: -1,
			ProducerID: -1, ProducerEpoch: -1}, producer),
		send("transactional", produceTo(orders, f.ordersID, new(absent)), producer, on(topic, orders, write)).in(3, 0),
		send(orders, add(orders), producer, on(topic, orders, write)).in(0, 3),
		send(absent, add(absent), producer, on(topic, absent, write)).in(0, 3),
		send("of an internal topic", add("__transaction_state"), producer, never).in(0, 3),
		send("as a broker", add(orders), onCluster(clusterAction)).in(4, 0),
		send("", &kmsg.AddOffsetsToTxnRequest{TransactionalID: absent, Group: readers}, producer, on(group, readers, read)),
		send("", &kmsg.EndTxnRequest{TransactionalID: absent}, producer),
		send("", &kmsg.WriteTxnMarkersRequest{Markers: []kmsg.WriteTxnMarkersRequestMarker{{ProducerID: unknownID,
			Topics: []kmsg.WriteTxnMarkersRequestMarkerTopic{{Topic: absent, Partitions: []int32{0}}}}}},
			onCluster(alter).or(onCluster(clusterAction))),
		send("", &kmsg.TxnOffsetCommitRequest{TransactionalID: absent, Group: readers, Generation: -1,
			Topics: []kmsg.TxnOffsetCommitRequestTopic{{Topic: orders, TopicID: f.ordersID,
				Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Partition: unknownID}}}}},
			producer, on(group, readers, read), on(topic, orders, read)),
		send("", &kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{payments}}, visible).
			showing(orders, on(topic, orders, describe)),
		send("", &kmsg.ListTransactionsRequest{DurationFilterMillis: -1}).showing(payments, visible),
	}
}

func configCases() (cases []testCase) {
	for _, r := range []struct {
		of           kmsg.ConfigResourceType
		name, config string
		guard        kmsg.ACLResourceType
		guardName    string
	}{
		{kmsg.ConfigResourceTypeTopic, orders, "retention.ms", topic, orders},
		{kmsg.ConfigResourceTypeTopic, absent, "retention.ms", topic, absent},
		{kmsg.ConfigResourceTypeBroker, "", "log.retention.ms", cluster, clusterName},
		{kmsg.ConfigResourceTypeGroupConfig, readers, "consumer.session.timeout.ms", group, readers},
		{kmsg.ConfigResourceTypeClientMetrics, "acl_metrics", "interval.ms", cluster, clusterName},
	} {
		name, value := r.of.String()+" "+r.name, new("50000")
		describing := send(name, &kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{
			{ResourceType: r.of, ResourceName: r.name, ConfigNames: []string{r.config}}}},
			on(r.guard, r.guardName, describeConfigs))
		describing.sinceKafka4 = r.guard == group
		cases = append(cases, describing,
			send(name, &kmsg.AlterConfigsRequest{ValidateOnly: true, Resources: []kmsg.AlterConfigsRequestResource{
				{ResourceType: r.of, ResourceName: r.name,
					Configs: []kmsg.AlterConfigsRequestResourceConfig{{Name: r.config, Value: value}}}}},
				on(r.guard, r.guardName, alterConfigs)),
			send(name, &kmsg.IncrementalAlterConfigsRequest{ValidateOnly: true,
				Resources: []kmsg.IncrementalAlterConfigsRequestResource{{ResourceType: r.of, ResourceName: r.name,
					Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: r.config, Value: value}}}}},
				on(r.guard, r.guardName, alterConfigs)))
	}
	listing := onCluster(describeConfigs)
	return append(cases,
		send("of client metrics", &kmsg.ListConfigResourcesRequest{ResourceTypes: []int8{16}}, listing),
		send("", &kmsg.ListConfigResourcesRequest{}, listing).in(1, 0).showing(orders, listing),
		send("", &kmsg.DescribeClientQuotasRequest{}, listing.or(owning(""))),
		send("", &kmsg.AlterClientQuotasRequest{ValidateOnly: true, Entries: []kmsg.AlterClientQuotasRequestEntry{{
			Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: "user", Name: new(absent)}},
			Ops:    []kmsg.AlterClientQuotasRequestEntryOp{{Key: "producer_byte_rate", Value: 1}},
		}}}, onCluster(alterConfigs)))
}

func clusterCases() []testCase {
	administer, inspect := onCluster(alter), onCluster(describe)
	logDirs := &kmsg.DescribeLogDirsRequest{}
	logDirs.UnknownTags.Set(ottlaTag, nil)
	report := &kmsg.DescribeClusterRequest{EndpointType: 1}
	report.UnknownTags.Set(ottlaTag, []byte{1})
	series := &kmsg.DescribeClusterRequest{EndpointType: 1}
	series.UnknownTags.Set(seriesTag, []byte(`{"kind":"topic"}`))
	return []testCase{
		send("for series", series, inspect).showing("uptime_ms", inspect).asExtension(),
		send("for the node's report", report, inspect).showing("uptime_ms", inspect).asExtension(),
		send("without an error code", logDirs).in(0, 2).showing(orders, inspect),
		send("", logDirs, inspect).in(3, 0).showing(orders, inspect),
		send("", &kmsg.AlterReplicaLogDirsRequest{Dirs: []kmsg.AlterReplicaLogDirsRequestDir{{Dir: "/" + absent,
			Topics: []kmsg.AlterReplicaLogDirsRequestDirTopic{{Topic: absent, Partitions: []int32{0}}}}}}, administer),
		send("", &kmsg.ElectLeadersRequest{TimeoutMillis: timeoutMs,
			Topics: []kmsg.ElectLeadersRequestTopic{{Topic: absent, Partitions: []int32{0}}}}, administer),
		send("", &kmsg.AlterPartitionAssignmentsRequest{TimeoutMillis: timeoutMs, AllowReplicationFactorChange: true,
			Topics: []kmsg.AlterPartitionAssignmentsRequestTopic{{Topic: absent,
				Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Partition: 0}}}}}, administer),
		send("", &kmsg.ListPartitionReassignmentsRequest{TimeoutMillis: timeoutMs}, inspect),
		send("", &kmsg.DescribeQuorumRequest{Topics: []kmsg.DescribeQuorumRequestTopic{{Topic: "__cluster_metadata",
			Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{Partition: 0}}}}}, inspect),
		send("", &kmsg.UpdateFeaturesRequest{TimeoutMillis: timeoutMs, FeatureUpdates: []kmsg.UpdateFeaturesRequestFeatureUpdate{
			{Feature: absent, MaxVersionLevel: 1, UpgradeType: 1}}}, administer),
		send("", &kmsg.UnregisterBrokerRequest{BrokerID: unknownID}, administer),
		send("", &kmsg.UnregisterControllerRequest{ControllerID: unknownID}, administer),
		send("", &kmsg.AddRaftVoterRequest{ClusterID: new(absent), TimeoutMillis: timeoutMs, VoterID: unknownID,
			AckWhenCommitted: true}, administer),
		send("", &kmsg.RemoveRaftVoterRequest{ClusterID: new(absent), VoterID: unknownID}, administer),
	}
}

func securityCases(f *fixture) []testCase {
	administer, inspect := onCluster(alter), onCluster(describe)
	describeNone := describeAllACLs()
	describeNone.ResourceType, describeNone.ResourcePatternType, describeNone.ResourceName = topic, literal, new("none")
	return []testCase{
		send("", describeNone, inspect.or(owning(""))),
		send("", &kmsg.CreateACLsRequest{Creations: []ACL{{ResourceType: topic, ResourcePatternType: literal,
			Principal: stranger, Host: "*", Operation: read, PermissionType: allow}}}, administer),
		send("", &kmsg.DeleteACLsRequest{Filters: []kmsg.DeleteACLsRequestFilter{{ResourceType: topic,
			ResourcePatternType: literal, ResourceName: new("none"), Operation: read, PermissionType: allow}}},
			administer.or(owning(""))),
		send("in a team", &kmsg.CreateACLsRequest{Creations: []ACL{{ResourceType: topic, ResourcePatternType: literal,
			ResourceName: absent, Principal: "no colon", Host: "*", Operation: read, PermissionType: allow}}},
			administer.or(owning(absent))).asExtension(),
		// Apache Kafka 4.4 never answers if it denies this request for all users.
		send("", &kmsg.DescribeUserSCRAMCredentialsRequest{
			Users: []kmsg.DescribeUserSCRAMCredentialsRequestUser{{Name: absent}}}, inspect.or(owning(absent))),
		send("", &kmsg.AlterUserSCRAMCredentialsRequest{
			Deletions: []kmsg.AlterUserSCRAMCredentialsRequestDeletion{{Name: absent, Mechanism: 1}}},
			administer.or(owning(absent))),
		// The renewer is invalid, so that no token is created.
		send("for oneself", &kmsg.CreateDelegationTokenRequest{
			Renewers: []kmsg.CreateDelegationTokenRequestRenewer{{PrincipalType: "Group", PrincipalName: absent}}}),
		send("for another user", createToken(stranger), on(user, stranger, createTokens)).in(3, 0),
		send("", &kmsg.RenewDelegationTokenRequest{HMAC: []byte("none")}),
		send("", &kmsg.ExpireDelegationTokenRequest{HMAC: []byte("none")}),
		send("", &kmsg.DescribeDelegationTokenRequest{Owners: []kmsg.DescribeDelegationTokenRequestOwner{
			{PrincipalType: "User", PrincipalName: owner[len("User:"):]}}}).
			showing(f.tokenID, on(token, f.tokenID, describe).or(on(user, owner, describeTokens))),
	}
}
