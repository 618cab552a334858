package handlers

import (
	"cmp"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/meta/topicrestore"
	"ottla/protocol"
)

// tellRestoringTopics answers topicrestore.ListTag.
func tellRestoringTopics(c *privateCall) (any, error) {
	var names []string
	for _, t := range c.Controller.Image().RestoringTopics() {
		if c.mayDescribe(protocol.ResourceTopic, t.Name) {
			names = append(names, t.Name)
		}
	}
	return names, nil
}

func hasTopicRestore(o *Options) bool { return o.RestoreTopic != nil }

// askTopicRestore answers topicrestore.Tag.
func askTopicRestore(c *privateCall, req topicrestore.Request) (any, error) {
	if err := c.admitTopicRestore(req); err != nil {
		return nil, err
	}
	q := c.requesterOf(c.call)
	by := topicrestore.Caller{
		Caller: c.caller(), Host: q.host,
		Administrator: q.permits(protocol.OpAlter, protocol.Cluster),
		SeesStore:     q.permits(protocol.OpDescribe, protocol.Cluster),
		MayDisplace:   c.mayDisplace(req.As, req.Merge),
	}
	h, audited := c.Handlers, c.audited
	return answerLater(c, maxWait, func(done func(topicrestore.Response, error)) {
		if !req.ID.IsZero() {
			h.RestoreTopic(by, req, done)
			return
		}
		h.beginTopicRestore(by, req, func(answer topicrestore.Response, err error) {
			if err == nil && answer.Begun {
				audited.what += " of " + answer.Origin.Time.UTC().Format(time.RFC3339)
			} else if err == nil { // an earlier request has begun it
				audited.what = ""
			}
			done(answer, err)
		})
	}, asIs)
}

func (r *request) admitTopicRestore(req topicrestore.Request) error {
	if err := cmp.Or(protocol.ValidateTopicName(req.Topic), protocol.ValidateTopicName(req.As)); err != nil {
		return protocol.Errorf(kerr.InvalidTopicException, "%v", err)
	}
	switch {
	case protocol.IsInternal(req.Topic) || protocol.IsInternal(req.As):
		return protocol.Errorf(kerr.InvalidTopicException, "Only `ottla cluster restore` restores internal topics.")
	case !r.mayTopic(protocol.OpRead, req.Topic):
		return protocol.Errorf(kerr.TopicAuthorizationFailed, "The restore needs Read on topic %s.", req.Topic)
	case !r.mayCluster(protocol.OpCreate) && !r.mayTopic(protocol.OpCreate, req.As):
		return protocol.Errorf(kerr.TopicAuthorizationFailed, "The restore needs Create on topic %s.", req.As)
	}
	return nil
}

// beginTopicRestore refuses a name that belongs to a mirror's source, as CreateTopics does.
func (h *Handlers) beginTopicRestore(
	by topicrestore.Caller, req topicrestore.Request, done func(topicrestore.Response, error),
) {
	if h.Mirrors == nil {
		h.RestoreTopic(by, req, done)
		return
	}
	h.Mirrors.CheckNewTopics([]string{req.As}, false, func(refused map[string]error) {
		if err := refused[req.As]; err != nil {
			done(topicrestore.Response{}, err)
			return
		}
		h.RestoreTopic(by, req, done)
	})
}
