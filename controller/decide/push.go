package decide

import (
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/record"
	"ottla/protocol"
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

// checkPushTopic lets only a caller who becomes the owner choose what is read with the owner's rights.
func checkPushTopic(r *kmsg.IncrementalAlterConfigsRequestResource, before, after map[string]string) error {
	if after[config.PushURL] != "" && after[config.PushTopic] != before[config.PushTopic] && !namesPushURL(r) {
		return protocol.Errorf(kerr.InvalidConfig, "To change %s, set %s again with it.", config.PushTopic, config.PushURL)
	}
	return nil
}

func namesPushURL(r *kmsg.IncrementalAlterConfigsRequestResource) bool {
	return namesConfig(r, func(name string) bool { return name == config.PushURL })
}

// ownPush makes the caller the owner of a group's push URL if the request names it, even with its present
// value. It does so without ACLs too: records must stop leaving the cluster when ACLs begin to deny them.
func (d *decision) ownPush(r *kmsg.IncrementalAlterConfigsRequestResource, after map[string]string) []*record.Record {
	if !namesPushURL(r) {
		return nil
	}
	if after[config.PushURL] == "" {
		return d.view.PushOwnerRecords(r.ResourceName, nil)
	}
	return d.view.PushOwnerRecords(r.ResourceName, &d.by.Principal)
}
