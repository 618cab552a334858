package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/base/nullable"
	"ottla/protocol/config"
)

// namedScopes are the kinds of TARGET that kadm has no calls for.
var namedScopes = map[string]config.Scope{"group": config.Group, "client-metrics": config.ClientMetrics}

// namedTarget is a group or a client metrics subscription.
type namedTarget struct {
	kind, name string
	client     *kgo.Client // set once the command has connected
}

func (t *namedTarget) resourceType() kmsg.ConfigResourceType {
	return kmsg.ConfigResourceType(namedScopes[t.kind])
}

func (t *namedTarget) describe(ctx context.Context) (kadm.ResourceConfigs, error) {
	req := kmsg.NewPtrDescribeConfigsRequest()
	req.Resources = []kmsg.DescribeConfigsRequestResource{{ResourceType: t.resourceType(), ResourceName: t.name}}
	resp, err := req.RequestWith(ctx, t.client)
	if err != nil {
		return nil, err
	}
	var out kadm.ResourceConfigs
	for _, r := range resp.Resources {
		described := kadm.ResourceConfig{Name: r.ResourceName, Err: kerr.ErrorForCode(r.ErrorCode)}
		described.ErrMessage = nullable.OrEmpty(r.ErrorMessage)
		for _, c := range r.Configs {
			described.Configs = append(described.Configs, kadm.Config{Key: c.Name, Value: c.Value, Source: c.Source})
		}
		out = append(out, described)
	}
	return out, nil
}

func (t *namedTarget) alter(ctx context.Context, changes []kadm.AlterConfig) (kadm.AlterConfigsResponses, error) {
	resource := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: t.resourceType(), ResourceName: t.name}
	for _, c := range changes {
		change := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: c.Name, Value: c.Value}
		if c.Op == kadm.DeleteConfig {
			change.Op = kmsg.IncrementalAlterConfigOpDelete
		}
		resource.Configs = append(resource.Configs, change)
	}
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	req.Resources = append(req.Resources, resource)
	resp, err := req.RequestWith(ctx, t.client)
	if err != nil {
		return nil, err
	}
	if len(resp.Resources) != 1 {
		return nil, errors.New("the broker's response does not name the resource")
	}
	r := resp.Resources[0]
	altered := kadm.AlterConfigsResponse{Name: r.ResourceName, Err: kerr.ErrorForCode(r.ErrorCode)}
	altered.ErrMessage = nullable.OrEmpty(r.ErrorMessage)
	return kadm.AlterConfigsResponses{altered}, nil
}

// warnNoEffect prints a line for each config that the cluster has stored but does not act on.
func (t *namedTarget) warnNoEffect(c *cobra.Command, configs map[string]*string) {
	for _, name := range slices.Sorted(maps.Keys(configs)) {
		if d := config.Lookup(namedScopes[t.kind], name); d != nil && !d.Applied {
			fmt.Fprintf(c.ErrOrStderr(), "warning: %s has no effect in ottla\n", name)
		}
	}
}
