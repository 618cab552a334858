package decide

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/record"
	"ottla/protocol/config"
)

// ownFilter makes the caller the owner of a group's filter if the request names it, even with its present
// value. after is the group's resulting configs.
func (d *decision) ownFilter(r *kmsg.IncrementalAlterConfigsRequestResource, after map[string]string) []*record.Record {
	if !namesConfig(r, func(name string) bool { return name == config.ShareFilter }) {
		return nil
	}
	if after[config.ShareFilter] == "" || !d.usesACLs() {
		return d.view.FilterOwnerRecords(r.ResourceName, nil)
	}
	return d.view.FilterOwnerRecords(r.ResourceName, &d.by.Principal)
}

// namesConfig reports whether r sets or deletes a config whose name matches.
func namesConfig(r *kmsg.IncrementalAlterConfigsRequestResource, matches func(name string) bool) bool {
	return slices.ContainsFunc(r.Configs, func(c kmsg.IncrementalAlterConfigsRequestResourceConfig) bool {
		return matches(c.Name)
	})
}

// usesACLs reports whether a caller can become an owner. Without ACLs it cannot, because it may get no
// rights when they are turned on.
func (d *decision) usesACLs() bool {
	return strings.TrimSpace(d.Static[config.AuthorizerClass]) != "" || d.view.ACLs().Len() > 0
}
