package authz

import "ottla/protocol"

// MayFinish reports whether a topic may delete records because a queue has finished them. A group can have subscribed
// with Describe alone, and records expire without a consumer, so image.QueueOwner needs Read, from any host.
func (a *Authorizer) MayFinish(group, topic string) bool {
	x := a.index()
	if x == nil {
		return false
	}
	owner, ok := a.images().QueueOwner(group)
	return !ok || a.allowedAnywhere(x, owner, protocol.OpRead, protocol.Resource{Type: protocol.ResourceTopic, Name: topic})
}
