package console

import (
	"context"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/admin"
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
	req := kmsg.NewPtrDescribeConfigsRequest()
	var names []string
	for _, t := range topics {
		names = append(names, t.Name)
		req.Resources = append(req.Resources, kmsg.DescribeConfigsRequestResource{
			ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: t.Name,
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
	for _, m := range admin.MirroredAmong(ctx, r.client, names) {
		mirrors[m.Topic] = m.Mirror
	}
	for _, t := range topics {
		t.Kind = kinds[t.Name]
		t.Kind.Mirror = mirrors[t.Name]
	}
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
