package authz

import (
	"ottla/controller/image"
	"ottla/protocol"
)

// MayFinish reports whether a topic may delete records because a group, which is a queue in img, has finished them. A
// group can have subscribed with Describe alone, and records expire without a consumer, so image.QueueOwner needs
// Read, from any host.
func (a *Authorizer) MayFinish(img *image.Image, group, topic string) bool {
	x, source := a.index(), protocol.Resource{Type: protocol.ResourceTopic, Name: topic}
	owner, ok := img.QueueOwner(group)
	return x != nil && (!ok || a.allowedAnywhere(x, owner, protocol.OpRead, source))
}
