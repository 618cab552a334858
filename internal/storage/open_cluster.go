package storage

import (
	"context"
	"encoding/json"
	"errors"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/decide"
	"ottla/internal/base/tagged"
	"ottla/internal/feature"
	"ottla/internal/storage/status"
	"ottla/protocol"
	"ottla/protocol/client"
)

// hostCluster implements Cluster.
type hostCluster struct {
	*feature.Host
	brokers *client.Pool
}

func (c hostCluster) Ask(ctx context.Context, to protocol.BrokerID, r status.Request) (status.Response, error) {
	var answer status.Response
	body, err := json.Marshal(r)
	if err != nil {
		return answer, err
	}
	req := kmsg.NewPtrDescribeClusterRequest()
	req.UnknownTags.Set(protocol.StorageCommandTag, body)
	raw, err := c.brokers.Call(ctx, to, req)
	if err != nil {
		return answer, err
	}
	resp := raw.(*kmsg.DescribeClusterResponse)
	if resp.ErrorCode != 0 && resp.ErrorMessage != nil {
		return answer, errors.New(*resp.ErrorMessage)
	}
	if err := feature.ResponseError(resp.ErrorCode, nil); err != nil {
		return answer, err
	}
	err = errors.New("its version has no tiered storage")
	if value, found := tagged.Find(&resp.UnknownTags, protocol.StorageCommandTag); found {
		err = json.Unmarshal(value, &answer)
	}
	return answer, err
}

// setConfig sets a cluster-wide config, or unsets it if value is nil. It returns once this broker's image has that.
func (c hostCluster) setConfig(ctx context.Context, name string, value *string) error {
	change := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: name, Value: value}
	if value == nil {
		change.Op = kmsg.IncrementalAlterConfigOpDelete
	}
	resource := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeBroker}
	resource.Configs = append(resource.Configs, change)
	return c.AlterConfigs(ctx, protocol.Itself, resource)
}

// relist has all leaders list their objects again.
func (c hostCluster) relist(ctx context.Context) error {
	req, err := decide.RelistRequest()
	if err != nil {
		return err
	}
	return c.Decide(ctx, req)
}
