package console

import (
	"context"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/admin"
	"ottla/internal/registry/api"
	"ottla/internal/registry/rest"
	"ottla/protocol"
)

const topicsPerQuestion = 1000

// permissions asks a broker which operations the user's ACLs allow (KIP-430), and keeps the answers for
// one request. A topic need not exist.
type permissions struct {
	cluster kmsg.Requestor

	mu   sync.Mutex
	bits map[protocol.Resource]int32 // bit n is set if operation n is allowed
}

// require fails unless the cluster's own registry would let the user do op with a subject.
func (p *permissions) require(ctx context.Context, op protocol.Operation, subject string) error {
	if allowed, err := p.filter(ctx, op, []string{subject}); err != nil || len(allowed) > 0 {
		return err
	}
	op, on := rest.Permission(op, subject)
	resource := "the cluster"
	if on != protocol.Cluster {
		resource = "the topic " + on.Name
	}
	return api.Errorf(api.Forbidden, "This request needs the permission %s on %s.", op.Name(), resource)
}

// filter removes the subjects with which the user may not do op.
func (p *permissions) filter(ctx context.Context, op protocol.Operation, subjects []string) ([]string, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for some := range slices.Chunk(subjects, topicsPerQuestion) {
		if err := p.ask(ctx, some); err != nil {
			return nil, admin.Cannot("read your permissions", err, "")
		}
	}
	return slices.DeleteFunc(subjects, func(subject string) bool {
		op, on := rest.Permission(op, subject)
		return p.bits[on]&(1<<op) == 0
	}), nil
}

func (p *permissions) ask(ctx context.Context, subjects []string) error {
	if p.bits == nil {
		p.bits = map[protocol.Resource]int32{}
	}
	req := kmsg.NewPtrMetadataRequest()
	req.IncludeTopicAuthorizedOperations = true
	for _, subject := range subjects {
		_, on := rest.Permission(protocol.OpDescribe, subject)
		if _, known := p.bits[on]; known || len(on.Name) > maxTopicNameBytes {
			continue
		}
		if on != protocol.Cluster {
			req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &on.Name})
		} else if err := p.askAboutCluster(ctx); err != nil {
			return err
		}
	}
	if len(req.Topics) == 0 {
		return nil
	}
	resp, err := req.RequestWith(ctx, p.cluster)
	if err != nil {
		return err
	}
	for _, t := range resp.Topics {
		p.bits[protocol.Resource{Type: protocol.ResourceTopic, Name: *t.Topic}] = max(0, t.AuthorizedOperations)
	}
	return nil
}

func (p *permissions) askAboutCluster(ctx context.Context) error {
	req := kmsg.NewPtrDescribeClusterRequest()
	req.IncludeClusterAuthorizedOperations = true
	resp, err := req.RequestWith(ctx, p.cluster)
	if err != nil {
		return err
	}
	p.bits[protocol.Cluster] = max(0, resp.ClusterAuthorizedOperations)
	return kerr.ErrorForCode(resp.ErrorCode)
}
