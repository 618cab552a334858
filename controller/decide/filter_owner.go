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
	const name = "ottla.share.filter"
	if !slices.ContainsFunc(r.Configs, func(c kmsg.IncrementalAlterConfigsRequestResourceConfig) bool {
		return c.Name == name
	}) {
		return nil
	}
	if after[name] == "" || !d.usesACLs() {
		return d.view.FilterOwnerRecords(r.ResourceName, nil)
	}
	return d.view.FilterOwnerRecords(r.ResourceName, &d.by.Principal)
}

// usesACLs reports whether a caller can become an owner. Without ACLs it cannot, because it may get no
// rights when they are turned on.
func (d *decision) usesACLs() bool {
	return strings.TrimSpace(d.Static[config.AuthorizerClass]) != "" || d.view.ACLs().Len() > 0
}
