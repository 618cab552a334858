package authz

import (
	"errors"
	"fmt"
	"strings"

	"ottla/protocol"
	"ottla/protocol/config"
)

// CheckPush returns why a queue must not push a topic's records to a URL, or nil. The user who set the URL
// (image.PushOwner) needs what a consumer needs, from any host: Read on the group and on the topic.
func (a *Authorizer) CheckPush(group, topic, url string) error {
	x := a.index()
	if x == nil {
		return fmt.Errorf("the ACLs of topic %q are not known yet", topic)
	}
	img := a.images()
	if url != strings.TrimSpace(img.Config(config.Group, group)[config.PushURL]) {
		return errors.New("the push URL has just been changed") // and the owner is that of another URL
	}
	if err := img.CheckPushTopic(group, topic); err != nil {
		return err
	}
	owner, ok := img.PushOwner(group)
	lacks := func(kind, name string) error {
		return fmt.Errorf("%s, who set the push URL, lacks Read on %s %q: grant it, or set the URL again as a user "+
			"who has it", protocol.Printable(owner.String()), kind, name)
	}
	switch {
	case !ok:
		return errors.New("the user who set the push URL is not known: set it again")
	case !a.allowedAnywhere(x, owner, protocol.OpRead, protocol.Resource{Type: protocol.ResourceGroup, Name: group}):
		return lacks("group", group)
	case !a.allowedAnywhere(x, owner, protocol.OpRead, protocol.Resource{Type: protocol.ResourceTopic, Name: topic}):
		return lacks("topic", topic)
	}
	return nil
}
