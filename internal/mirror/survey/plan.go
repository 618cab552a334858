package survey

import (
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/image"
	"ottla/internal/base/async"
	"ottla/internal/meta/mirror/api"
	"ottla/internal/meta/mirror/state"
	"ottla/internal/mirror/source"
	"ottla/protocol"
	"ottla/protocol/acl"
	"ottla/protocol/config"
)

// planner collects a plan. No step ends it, so that the operator learns of every obstacle at once.
type planner struct {
	*view
	client  *kgo.Client
	brokers []*kgo.Broker // those of the source that answer

	plan              api.Plan
	refused, warnings findings
}

// Plan says what a mirror would copy, and everything that is in the way. It changes neither cluster. If img has
// the mirror, the plan is for altering it to m.
func Plan(
	ctx context.Context, cl *kgo.Client, m *state.Mirror, img *image.Image, local Local,
) (plan api.Plan, refused []api.Finding) {
	p := &planner{client: cl, plan: api.Plan{Topics: []api.PlannedTopic{}}}
	if err := p.connect(ctx, m, img, local); err != nil {
		p.refused.add("", err)
		return p.plan, p.refused
	}
	p.reachBrokers(ctx)
	p.checkNames()
	p.checkLimits()
	if len(p.brokers) > 0 {
		p.checkAbsentTopics(ctx)
		p.checkTopics(ctx)
		p.planAccess(ctx)
		p.planGroups(ctx)
		p.noteLeftOut(ctx)
	}
	if len(p.brokers) == len(p.cluster.Brokers) { // or it would wait for the others again
		p.measure(ctx)
		p.checkSpace(local.FreeBytes())
		p.compareSettings(ctx)
	}
	p.plan.Warnings = p.warnings
	return p.plan, p.refused
}

func (p *planner) connect(ctx context.Context, m *state.Mirror, img *image.Image, local Local) error {
	selection, err := m.Settings.Selection()
	if err != nil {
		return err
	}
	var clusterID string
	if existing := img.Mirror(m.Name); existing != nil {
		clusterID = existing.SourceClusterID
	}
	cluster, err := source.Describe(ctx, p.client, clusterID, source.Query{Permissions: true})
	switch {
	case err != nil:
		return err
	case cluster.ID == img.ClusterID():
		return errors.New("the source is this cluster, or has the same cluster id: a cluster cannot mirror itself")
	case len(cluster.Brokers) == 0:
		return errors.New("the source lists no broker: it may be starting")
	}
	p.view = newView(m, selection, img, local, cluster)
	p.plan.SourceClusterID, p.plan.SourceBrokers = cluster.ID, len(cluster.Brokers)
	return nil
}

func (p *planner) reachBrokers(ctx context.Context) {
	ids := slices.Sorted(slices.Values(p.cluster.Brokers))
	errs := async.Map(ids, func(id int32) error {
		req := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}
		resp, err := req.RequestWith(ctx, p.client.Broker(int(id)))
		if err == nil && resp.ClusterID != nil && *resp.ClusterID != p.cluster.ID { // localhost:9092 is this broker
			return errors.New("from here, the address in its advertised.listeners leads to another cluster")
		}
		return err
	})
	for i, err := range errs {
		if err != nil {
			p.refused.addf("", "broker %d of the source: %v", ids[i], source.Explain(err))
		} else {
			p.brokers = append(p.brokers, p.client.Broker(int(ids[i])))
		}
	}
}

// planAccess plans ACLs and users.
func (p *planner) planAccess(ctx context.Context) {
	listed, err := readACLs(ctx, p.brokers[0])
	if errors.Is(err, errACLsDenied) {
		p.warnings.addf("", "groups may be missing: without the permission Describe on the source cluster, the "+
			"mirror's user sees only the groups on which it has Describe")
	}
	var chosen []acl.ACL
	switch {
	case p.mirror.Phase == state.Promoted:
	case p.mirror.Settings.SkipACLs:
		if n := p.img.MirrorACLs(p.mirror.Name).Len(); n > 0 {
			p.warnings.addf("", "the ACLs that were copied (%d) stay, even when the source revokes them", n)
		}
	case err != nil:
		p.refused.add("", err)
	case !listed.enforced && enforcesACLs(p.here):
		p.warnings.addf("", "this cluster enforces ACLs, but the source has no authorizer: create ACLs here for "+
			"the clients that move")
	case listed.enforced:
		chosen = p.checkACLs(listed)
	}
	p.plan.ACLs = len(chosen)
	p.plan.UsersToCreate = p.usersToCreate(readSCRAMUsers(ctx, p.brokers[0]), chosen)
}

// checkACLs returns the ACLs that the mirror would follow.
func (p *planner) checkACLs(listed sourceACLs) []acl.ACL {
	scope := p.scope(listed.valid)
	chosen := scope.chosen()
	added := p.missing(chosen)
	p.warnings = append(p.warnings, scope.warnings(listed, chosen)...)
	for _, conflict := range scope.conflicts(added) {
		p.refused.add("", conflict)
	}
	have, limit := p.img.ACLs().Len(), p.here.Int(config.MaxACLs)
	if len(added) > 0 && int64(have+len(added)) > limit && !scope.tooMany {
		p.refused.addf("", "this cluster has %d ACLs and the mirror needs %d more, but %s is %d: raise it, or "+
			"use --skip-acls", have, len(added), config.MaxACLs, limit)
	}
	return chosen
}

// noteLeftOut warns of what the source has and no mirror copies. A source that does not tell causes no warning.
func (p *planner) noteLeftOut(ctx context.Context) {
	quotas, err := kmsg.NewPtrDescribeClientQuotasRequest().RequestWith(ctx, p.brokers[0])
	if err == nil && len(quotas.Entries) > 0 {
		p.warnings.addf("", "client quotas are not copied: the source has %d", len(quotas.Entries))
	}
	if p.cluster.Topics[protocol.RegistryTopic] != nil {
		p.warnings.addf("", "the source's schema registry is not copied: use `ottla schema import`")
	}
	if n := countAccessKeys(ctx, p.brokers[0]); n > 0 {
		p.warnings.addf("", "access keys are not copied: the source has %d", n)
	}
}
