package decide

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/record"
)

// ownDeadLetters makes the caller the owner of a group's dead letters if the request names a config that
// decides which records go where, even with its present value. after is the group's resulting configs.
func (d *decision) ownDeadLetters(
	r *kmsg.IncrementalAlterConfigsRequestResource, after map[string]string,
) []*record.Record {
	if !slices.ContainsFunc(r.Configs, func(c kmsg.IncrementalAlterConfigsRequestResourceConfig) bool {
		return strings.HasPrefix(c.Name, "errors.deadletterqueue.") || strings.HasPrefix(c.Name, "ottla.share.ttl.")
	}) {
		return nil
	}
	topic := strings.TrimSpace(after["errors.deadletterqueue.topic.name"])
	if !d.usesACLs() {
		topic = "" // no owner
	}
	return d.view.DeadLetterOwnerRecords(r.ResourceName, topic, d.by.Principal)
}
