package queues

import (
	"context"
	"errors"

	"ottla/internal/queue/sqs/api"
	"ottla/protocol"
)

func onGroup(name string) protocol.Resource {
	return protocol.Resource{Type: protocol.ResourceGroup, Name: name}
}

func onTopic(name string) protocol.Resource {
	return protocol.Resource{Type: protocol.ResourceTopic, Name: name}
}

// require checks a right on each resource, and records a denial in the audit log.
func (d *Directory) require(c *api.Call, op protocol.Operation, resources ...protocol.Resource) error {
	for _, on := range resources {
		if d.o.Allowed(c.User, op, on) {
			continue
		}
		d.o.Audit.Denied(c.User, c.Action, op, on)
		kind := "topic"
		if on.Type == protocol.ResourceGroup {
			kind = "group"
		}
		return api.AccessDenied.Errorf("%s needs an ACL that allows %s on %s %.256s.",
			c.User.Principal, op.Name(), kind, on.Name)
	}
	return nil
}

// lists reports whether the caller may learn of a queue without knowing its name. A sender has no right on the
// group, and so learns only of the queue that has its topic's name.
func (d *Directory) lists(c *api.Call, q *queue) bool {
	if d.o.Allowed(c.User, protocol.OpDescribe, onGroup(q.Name)) {
		return d.o.Allowed(c.User, protocol.OpDescribe, onTopic(q.Topic))
	}
	return q.Name == q.Topic && d.o.Allowed(c.User, protocol.OpWrite, onTopic(q.Topic))
}

// open finds a queue for a caller who may send to it or describe it. Others do not learn whether it exists.
func (d *Directory) open(ctx context.Context, c *api.Call, name string) (*queue, error) {
	q, err := d.find(ctx, name)
	switch {
	case err == nil && !d.o.Allowed(c.User, protocol.OpWrite, onTopic(q.Topic)):
		err = d.require(c, protocol.OpDescribe, onGroup(name), onTopic(q.Topic))
	case errors.Is(err, api.ErrNoQueue) && !d.o.Allowed(c.User, protocol.OpWrite, onTopic(name)):
		if denial := d.require(c, protocol.OpDescribe, onGroup(name)); denial != nil {
			err = denial
		}
	}
	return q, err
}

func (d *Directory) openURL(ctx context.Context, c *api.Call, url string) (*queue, error) {
	name, err := api.QueueName(url)
	if err != nil {
		return nil, err
	}
	return d.open(ctx, c, name)
}
