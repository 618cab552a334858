package authz

import (
	"slices"

	"ottla/controller/image"
	"ottla/protocol"
)

// MayFinish reports whether a topic may delete records because a group, which is a queue in img, has finished them. A
// group can have subscribed with Describe alone, and records expire without a consumer, so image.QueueOwner needs
// Read or Delete, from any host. If the queue has no owner, every user who may have configured it needs that.
func (a *Authorizer) MayFinish(img *image.Image, group, topic string) bool {
	x := a.index()
	if x == nil {
		return false
	}
	theGroup := protocol.Resource{Type: protocol.ResourceGroup, Name: group}
	source := protocol.Resource{Type: protocol.ResourceTopic, Name: topic}
	mayGiveUp := func(user protocol.Principal) bool {
		return a.allowedAnywhere(x, user, protocol.OpRead, source) || a.allowedAnywhere(x, user, protocol.OpDelete, source)
	}
	if owner, ok := img.QueueOwner(group); ok {
		return mayGiveUp(owner)
	}
	return !slices.ContainsFunc(x.usersOf(theGroup, source), func(user protocol.Principal) bool {
		return a.allowedAnywhere(x, user, protocol.OpAlterConfigs, theGroup) && !mayGiveUp(user)
	})
}

// HasConsumer reports whether the ACLs let any user consume a topic in a group. It does not look for super users.
func (a *Authorizer) HasConsumer(group, topic string) bool {
	x := a.index()
	theGroup := protocol.Resource{Type: protocol.ResourceGroup, Name: group}
	source := protocol.Resource{Type: protocol.ResourceTopic, Name: topic}
	return x != nil && slices.ContainsFunc(x.usersOf(theGroup, source), func(user protocol.Principal) bool {
		return a.allowedAnywhere(x, user, protocol.OpRead, theGroup) && a.allowedAnywhere(x, user, protocol.OpRead, source)
	})
}
