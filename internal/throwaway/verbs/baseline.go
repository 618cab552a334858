package verbs

// This file takes users and configs back to what the cluster has started with.

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/admin"
	"ottla/internal/admin/accessadmin"
	"ottla/internal/admin/apply"
	"ottla/internal/admin/groupadmin"
	"ottla/protocol/config"
)

// Baseline is the verb that describes a new cluster. A reset needs the answer's field of the same name.
const Baseline = "baseline"

type baseline struct {
	Users   []string
	Configs map[string]string // the cluster-wide ones
}

func (s *session) baseline(ctx context.Context) (Answer, error) {
	var b baseline
	users, usersErr := accessadmin.ListUsers(ctx, s.cl)
	for _, u := range users {
		b.Users = append(b.Users, u.Name)
	}
	live, err := admin.ReadLiveConfigs(ctx, s.cl, config.Broker, "")
	b.Configs = live[""].Layers.DynamicDefault
	return Answer{Baseline: b}, cmp.Or(usersErr, err)
}

func (s *session) deleteUsers(ctx context.Context) error {
	users, err := accessadmin.ListUsers(ctx, s.cl)
	for _, u := range users {
		if !slices.Contains(s.Baseline.Users, u.Name) {
			err = cmp.Or(err, accessadmin.DeleteUser(ctx, s.cl, u.Name))
		}
	}
	return err
}

// restoreConfigs removes those of brokers and groups, and restores those of the cluster.
func (s *session) restoreConfigs(ctx context.Context) error {
	req := kmsg.NewPtrListConfigResourcesRequest()
	req.ResourceTypes = []int8{int8(config.Broker), int8(config.Group)}
	listed, err := req.RequestWith(ctx, s.cl)
	if err != nil {
		return err
	}
	err = cmp.Or(kerr.ErrorForCode(listed.ErrorCode), s.setConfigs(ctx, config.Broker, "", s.Baseline.Configs))
	for _, r := range listed.ConfigResources {
		err = cmp.Or(err, s.setConfigs(ctx, config.Scope(r.Type), r.Name, nil))
	}
	return err
}

// setConfigs leaves the configs that a file of --apply cannot hold, such as the cluster's own state.
func (s *session) setConfigs(ctx context.Context, scope config.Scope, name string, want map[string]string) error {
	kind, source := kmsg.ConfigResourceType(scope), kmsg.ConfigSourceDynamicBrokerConfig
	if scope == config.Group {
		source = kmsg.ConfigSourceGroupConfig
	} else if name == "" {
		source = kmsg.ConfigSourceDynamicDefaultBrokerConfig
	}
	resource := kmsg.DescribeConfigsRequestResource{ResourceType: kind, ResourceName: name}
	req := kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{resource}}
	resp, err := req.RequestWith(ctx, s.cl)
	if err != nil {
		return err
	}
	have := map[string]string{}
	for _, c := range resp.Resources[0].Configs {
		if c.Source == source && c.Value != nil {
			have[c.Name] = *c.Value
		}
	}
	edits := apply.ConfigEdits(scope, have, want)
	if err := kerr.ErrorForCode(resp.Resources[0].ErrorCode); err != nil || len(edits) == 0 {
		return err
	}
	if err := groupadmin.AlterConfigs(ctx, s.cl, kind, name, edits, false); err != nil {
		return fmt.Errorf("cannot restore the configs of %q: %w", cmp.Or(name, "cluster"), err)
	}
	return nil
}
