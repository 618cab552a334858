package authz

import (
	"errors"
	"fmt"

	"ottla/controller/image"
	"ottla/protocol"
	"ottla/protocol/config"
)

// CheckFilter returns why a queue must not apply a filter to a topic, or nil. The user who set
// the filter (image.FilterOwner) learns from the queue's counts what the headers hold, and so needs
// Read on the topic, from any host.
func (a *Authorizer) CheckFilter(group, topic, filter string) error {
	x := a.index()
	if x == nil {
		return fmt.Errorf("the ACLs of topic %q are not known yet", topic)
	}
	img := a.images()
	present := config.Values{Override: img.Config(config.Group, group)}.String(config.ShareFilter)
	if filter != present {
		return errors.New("the filter has just been changed") // and the owner is that of another filter
	}
	source := protocol.Resource{Type: protocol.ResourceTopic, Name: topic}
	owner, ok := img.FilterOwner(group)
	if image.IsDeleted(owner) {
		return image.DeletedOwnerError(owner, "set the group's filter")
	}
	if ok && !a.allowedAnywhere(x, owner, protocol.OpRead, source) {
		return fmt.Errorf("%s, who set the group's filter, lacks Read on topic %q: grant it, or set the group's "+
			"%s again as a user who has it", protocol.Printable(owner.String()), topic, config.ShareFilter)
	}
	return nil
}
