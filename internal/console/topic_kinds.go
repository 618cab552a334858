package console

import (
	"context"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/admin"
	"ottla/internal/admin/mirroradmin"
	"ottla/protocol"
	"ottla/protocol/config"
)

// topicKind is what sets a topic apart from a plain one.
type topicKind struct {
	Compacted, Tiered, Diskless, Table bool
	Mirror                             string // the name of the mirror that copies it
}

// readKinds sets Kind for one page of topics. It leaves out what the user may not see, or no broker tells in time.
func (r *request) readKinds(topics []*topicLayout) {
	if len(topics) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(r.ctx, brokerTimeout)
	defer cancel()
	var names []string
	for _, t := range topics {
		names = append(names, t.Name)
	}
	req := kmsg.NewPtrDescribeConfigsRequest()
	for _, name := range r.withReadableConfigs(ctx, names) {
		req.Resources = append(req.Resources, kmsg.DescribeConfigsRequestResource{
			ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: name,
			ConfigNames: []string{"cleanup.policy", "remote.storage.enable", config.DisklessEnable, config.IcebergMode},
		})
	}
	kinds := map[string]topicKind{}
	if resp, err := req.RequestWith(ctx, r.client); err == nil {
		for _, described := range resp.Resources {
			kinds[described.ResourceName] = topicKindOf(described.Configs)
		}
	}
	mirrors := map[string]string{}
	for _, m := range mirroradmin.MirroredAmong(ctx, r.client, names) {
		mirrors[m.Topic] = m.Mirror
	}
	for _, t := range topics {
		t.Kind = kinds[t.Name]
		t.Kind.Mirror = mirrors[t.Name]
	}
}

// withReadableConfigs returns the topics on which the user has DescribeConfigs. Asking for the configs
// of the others would put a denial for each into the audit log, at every refresh.
func (r *request) withReadableConfigs(ctx context.Context, topics []string) (allowed []string) {
	req := admin.MetadataRequest(topics...)
	req.IncludeTopicAuthorizedOperations = true
	resp, err := req.RequestWith(ctx, r.client)
	if err != nil {
		return nil
	}
	for _, t := range resp.Topics {
		if t.AuthorizedOperations&(1<<protocol.OpDescribeConfigs) != 0 {
			allowed = append(allowed, *t.Topic)
		}
	}
	return allowed
}

func topicKindOf(configs []kmsg.DescribeConfigsResponseResourceConfig) topicKind {
	values := map[string]string{}
	for _, c := range configs {
		if c.Value != nil {
			values[c.Name] = *c.Value
		}
	}
	return topicKind{
		Compacted: strings.Contains(values["cleanup.policy"], "compact"),
		Tiered:    config.Tiered(values),
		Diskless:  config.Diskless(values),
		Table:     config.TableMode(values) != config.TableDisabled,
	}
}
