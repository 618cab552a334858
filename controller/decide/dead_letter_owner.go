package decide

import (
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/record"
)

// ownDeadLetters makes the caller the owner of a group's dead letters if the request names a config that
// decides which records go where, even with its present value. after is the group's resulting configs.
func (d *decision) ownDeadLetters(
	r *kmsg.IncrementalAlterConfigsRequestResource, after map[string]string,
) []*record.Record {
	if !namesConfig(r, func(name string) bool {
		return strings.HasPrefix(name, "errors.deadletterqueue.") || strings.HasPrefix(name, "ottla.share.ttl.")
	}) {
		return nil
	}
	topic := strings.TrimSpace(after["errors.deadletterqueue.topic.name"])
	if !d.usesACLs() {
		topic = "" // no owner
	}
	return d.view.DeadLetterOwnerRecords(r.ResourceName, topic, d.by.Principal)
}
