package decide

import (
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/record"
	"ottla/protocol/config"
)

// ownQueue makes the caller the owner of a queue if the request makes the group one, or names a config by which a
// queue passes records without a consumer, even with its present value.
func (d *decision) ownQueue(
	r *kmsg.IncrementalAlterConfigsRequestResource, before, after map[string]string,
) []*record.Record {
	passesRecords := func(name string) bool {
		return name == "share.auto.offset.reset" || strings.HasPrefix(name, "ottla.share.ttl.")
	}
	switch {
	case !config.IsQueue(after) || !d.usesACLs() || d.view.MetadataLevel() < record.LevelOfLeases:
		return d.view.QueueOwnerRecords(r.ResourceName, nil)
	case !config.IsQueue(before) || namesConfig(r, passesRecords):
		return d.view.QueueOwnerRecords(r.ResourceName, &d.by.Principal)
	}
	return nil
}
