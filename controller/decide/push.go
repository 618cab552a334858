package decide

import (
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/record"
	"ottla/protocol/config"
)

// checkPushLevel refuses the configs of push while some node may run a release that would neither push nor hide them.
func (d *decision) checkPushLevel(r *kmsg.IncrementalAlterConfigsRequestResource) error {
	for _, c := range r.Configs {
		if strings.HasPrefix(c.Name, "ottla.push.") && c.Op != kmsg.IncrementalAlterConfigOpDelete {
			return RequireLevel(d.view, record.LevelOfLeases, "Push delivery")
		}
	}
	return nil
}

// ownPush makes the caller the owner of a group's push URL if the request names it, even with its present
// value. It does so without ACLs too: records must stop leaving the cluster when ACLs begin to deny them.
func (d *decision) ownPush(r *kmsg.IncrementalAlterConfigsRequestResource, after map[string]string) []*record.Record {
	if !namesConfig(r, func(name string) bool { return name == config.PushURL }) {
		return nil
	}
	if after[config.PushURL] == "" {
		return d.view.PushOwnerRecords(r.ResourceName, nil)
	}
	return d.view.PushOwnerRecords(r.ResourceName, &d.by.Principal)
}
