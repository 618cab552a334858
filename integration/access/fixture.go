package access

import (
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// fixture is the state of a broker that the cases rely on.
type fixture struct {
	admin              *Conn
	versions           map[int16]kmsg.ApiVersionsResponseApiKey
	ordersID, doomedID [16]byte
	tokenID            string
}

func newFixture(admin *Conn) *fixture {
	f := &fixture{admin: admin, versions: map[int16]kmsg.ApiVersionsResponseApiKey{}}
	// ottla advertises the keys of client metrics only while a subscription exists.
	subscription := kmsg.IncrementalAlterConfigsRequestResource{
		ResourceType: kmsg.ConfigResourceTypeClientMetrics, ResourceName: "acl_subscription",
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "interval.ms", Value: new("60000")}},
	}
	admin.MustSucceed(1, &kmsg.IncrementalAlterConfigsRequest{
		Resources: []kmsg.IncrementalAlterConfigsRequestResource{subscription},
	})
	for _, k := range admin.MustSucceed(0, &kmsg.ApiVersionsRequest{}).(*kmsg.ApiVersionsResponse).ApiKeys {
		f.versions[k.ApiKey] = k
	}
	f.ordersID = CreateTopic(admin, orders, 2)
	f.doomedID = CreateTopic(admin, doomed, 1)

	admin.Eventually(3, &kmsg.FindCoordinatorRequest{CoordinatorKey: readers}, nil)
	admin.Eventually(8, &kmsg.OffsetCommitRequest{Group: readers, Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{
		{Topic: orders, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Partition: 0}}},
	}}, nil)

	admin.Eventually(3, &kmsg.FindCoordinatorRequest{CoordinatorKey: payments, CoordinatorType: 1}, nil)
	producer := admin.Eventually(2, &kmsg.InitProducerIDRequest{
		TransactionalID: new(payments), TransactionTimeoutMillis: 900_000,
	}, nil).(*kmsg.InitProducerIDResponse)
	admin.Eventually(3, &kmsg.AddPartitionsToTxnRequest{
		TransactionalID: payments, ProducerID: producer.ProducerID, ProducerEpoch: producer.ProducerEpoch,
		Topics: []kmsg.AddPartitionsToTxnRequestTopic{{Topic: orders, Partitions: []int32{0}}},
	}, nil)

	f.tokenID = admin.MustSucceed(3, createToken(owner)).(*kmsg.CreateDelegationTokenResponse).TokenID
	admin.Eventually(3, &kmsg.DescribeDelegationTokenRequest{}, func(resp kmsg.Response) bool {
		return len(resp.(*kmsg.DescribeDelegationTokenResponse).TokenDetails) == 1
	})
	return f
}

// CreateTopic creates a topic with one replica, and waits until the broker's metadata shows it.
func CreateTopic(admin *Conn, name string, partitions int32) (id [16]byte) {
	admin.t.Helper()
	created := admin.Ask(7, createTopic(name, partitions)).(*kmsg.CreateTopicsResponse).Topics[0]
	if err := kerr.ErrorForCode(created.ErrorCode); err != nil {
		admin.t.Fatalf("creating %s: %v", name, err)
	}
	admin.Eventually(12, metadataOf(name), func(resp kmsg.Response) bool {
		return resp.(*kmsg.MetadataResponse).Topics[0].TopicID == created.TopicID
	})
	return created.TopicID
}

func createTopic(name string, partitions int32) *kmsg.CreateTopicsRequest {
	return &kmsg.CreateTopicsRequest{TimeoutMillis: timeoutMs, Topics: []kmsg.CreateTopicsRequestTopic{
		{Topic: name, NumPartitions: partitions, ReplicationFactor: 1},
	}}
}

func metadataOf(name string) *kmsg.MetadataRequest {
	return &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &name}}}
}

func createToken(principal string) *kmsg.CreateDelegationTokenRequest {
	kind, name, _ := strings.Cut(principal, ":")
	return &kmsg.CreateDelegationTokenRequest{OwnerPrincipalType: &kind, OwnerPrincipalName: &name, MaxLifetimeMillis: -1}
}

func describeAllACLs() *kmsg.DescribeACLsRequest {
	return &kmsg.DescribeACLsRequest{ResourceType: 1, ResourcePatternType: 1, Operation: 1, PermissionType: 1}
}

func countACLs(resp kmsg.Response) (n int) {
	for _, r := range resp.(*kmsg.DescribeACLsResponse).Resources {
		n += len(r.ACLs)
	}
	return n
}
