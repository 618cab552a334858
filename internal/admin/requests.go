package admin

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/record"
	"ottla/protocol"
	"ottla/protocol/config"
)

// PollInterval is the pause between two checks on work that the cluster is doing.
const PollInterval = 500 * time.Millisecond

// Endpoint types of a DescribeCluster request (KIP-919).
const BrokerEndpoints, ControllerEndpoints = 1, 2

// DescribeEndpoints lists the brokers, including fenced ones, or the controllers. A node of the
// other kind answers MISMATCHED_ENDPOINT_TYPE.
func DescribeEndpoints(ctx context.Context, r kmsg.Requestor, kind int8) (*kmsg.DescribeClusterResponse, error) {
	req := kmsg.NewPtrDescribeClusterRequest()
	req.EndpointType, req.IncludeFencedBrokers = kind, kind == BrokerEndpoints
	resp, err := req.RequestWith(ctx, r)
	if err == nil {
		err = kerr.ErrorForCode(resp.ErrorCode)
	}
	if err != nil {
		return nil, fmt.Errorf("describe cluster: %w", err)
	}
	return resp, nil
}

func JoinHostPort[P int32 | uint16](host string, port P) string {
	return net.JoinHostPort(host, strconv.Itoa(int(port)))
}

// APIVersions sends an ApiVersions request, and returns the response's error code as an error.
func APIVersions(ctx context.Context, r kmsg.Requestor) (*kmsg.ApiVersionsResponse, error) {
	req := kmsg.NewPtrApiVersionsRequest()
	req.ClientSoftwareName, req.ClientSoftwareVersion = "ottla", "1"
	resp, err := req.RequestWith(ctx, r)
	if err != nil {
		return nil, err
	}
	return resp, kerr.ErrorForCode(resp.ErrorCode)
}

// Feature is a feature's finalized level and the range that the answering broker supports (KIP-584).
type Feature struct {
	Name  string `json:"name"`
	Level int16  `json:"level"` // 0 means disabled
	Min   int16  `json:"min"`
	Max   int16  `json:"max"`
}

// DescribeFeatures returns the features that the answering node supports, with their finalized levels.
func DescribeFeatures(ctx context.Context, r kmsg.Requestor) ([]Feature, error) {
	resp, err := APIVersions(ctx, r)
	if err != nil {
		return nil, fmt.Errorf("describe features: %w", err)
	}
	levels := map[string]int16{}
	for _, f := range resp.FinalizedFeatures {
		levels[f.Name] = f.MaxVersionLevel
	}
	features := []Feature{}
	for _, f := range resp.SupportedFeatures {
		features = append(features, Feature{f.Name, levels[f.Name], f.MinVersion, f.MaxVersion})
	}
	return features, nil
}

// PredatesLevel reports whether the answering node is an ottla that does not know a level of ottla.metadata.
func PredatesLevel(ctx context.Context, r kmsg.Requestor, level int16) (bool, error) {
	features, err := DescribeFeatures(ctx, r)
	return slices.ContainsFunc(features, func(f Feature) bool { return f.Name == record.Feature && f.Max < level }), err
}

// ReadConfigs returns the configs that a group sets, and all configs of a resource.
func ReadConfigs(ctx context.Context, cl *kgo.Client, kind kmsg.ConfigResourceType,
	name string) (set, all map[string]string, err error) {
	set, all = map[string]string{}, map[string]string{}
	req := kmsg.NewPtrDescribeConfigsRequest()
	req.Resources = []kmsg.DescribeConfigsRequestResource{{ResourceType: kind, ResourceName: name}}
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return set, all, err
	}
	for _, r := range resp.Resources {
		err = cmp.Or(err, ConfigError(r.ErrorCode, r.ErrorMessage))
		for _, c := range r.Configs {
			if c.IsSensitive && c.Source == kmsg.ConfigSourceGroupConfig {
				c.Value = new(config.Hidden)
			}
			if c.Value == nil {
				continue
			}
			if all[c.Name] = *c.Value; c.Source == kmsg.ConfigSourceGroupConfig {
				set[c.Name] = *c.Value
			}
		}
	}
	return set, all, err
}

// LogDirsTimeout bounds the wait for a broker to list its logs.
const LogDirsTimeout = 10 * time.Second

// ReplicaLog is one replica in a DescribeLogDirs response.
type ReplicaLog = kmsg.DescribeLogDirsResponseDirTopicPartition

// EachReplica visits the logs that a broker has listed. dirs may be nil.
func EachReplica(dirs *kmsg.DescribeLogDirsResponse, visit func(protocol.TopicPartition, *ReplicaLog)) {
	if dirs == nil {
		return
	}
	for _, d := range dirs.Dirs {
		for _, t := range d.Topics {
			for i := range t.Partitions {
				visit(protocol.TopicPartition{Topic: t.Topic, Partition: t.Partitions[i].Partition}, &t.Partitions[i])
			}
		}
	}
}

// ComparePartitions orders partitions by topic, then by index.
func ComparePartitions(a, b protocol.TopicPartition) int {
	return cmp.Or(strings.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
}

// MetadataRequest asks for the named topics, or for all if none is named.
func MetadataRequest(topics ...string) *kmsg.MetadataRequest {
	req := kmsg.NewPtrMetadataRequest()
	for _, topic := range topics {
		req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &topic})
	}
	return req
}
