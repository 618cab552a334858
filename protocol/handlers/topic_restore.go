package handlers

import (
	"cmp"
	"encoding/json"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/base/tagged"
	"ottla/internal/meta/topicrestore"
	"ottla/protocol"
)

// tellRestoringTopics answers a request that has topicrestore.ListTag, and reports whether req is one.
func (r *request) tellRestoringTopics(req *kmsg.DescribeClusterRequest, resp *kmsg.DescribeClusterResponse) bool {
	if !tagged.Has(&req.UnknownTags, topicrestore.ListTag) {
		return false
	}
	var names []string
	for _, t := range r.Controller.Image().RestoringTopics() {
		if r.mayDescribe(protocol.ResourceTopic, t.Name) {
			names = append(names, t.Name)
		}
	}
	encoded, _ := json.Marshal(names) // strings always encode
	resp.UnknownTags.Set(topicrestore.ListTag, encoded)
	return true
}

// askTopicRestore answers the value of topicrestore.Tag.
func (r *request) askTopicRestore(body []byte, resp *kmsg.DescribeClusterResponse) kmsg.Response {
	respond := func(answer topicrestore.Response, err error) kmsg.Response {
		var encoded []byte
		if err == nil {
			encoded, err = json.Marshal(answer)
		}
		if err != nil {
			resp.ErrorCode, resp.ErrorMessage = r.code(err), new(err.Error())
			return resp
		}
		resp.UnknownTags.Set(topicrestore.Tag, encoded)
		return resp
	}
	req, err := r.admitTopicRestore(body)
	if err != nil {
		return respond(topicrestore.Response{}, err)
	}
	q := r.requesterOf(r.call)
	by := topicrestore.Caller{
		Caller: r.caller(), Host: q.host,
		Administrator: q.permits(protocol.OpAlter, protocol.Cluster),
		SeesStore:     q.permits(protocol.OpDescribe, protocol.Cluster),
	}
	h, client := r.Handlers, auditedClient(r.call)
	return await(r, maxWait, func(done func(topicrestore.Response, error)) {
		if !req.ID.IsZero() {
			h.RestoreTopic(by, req, done)
			return
		}
		h.beginTopicRestore(by, req, func(answer topicrestore.Response, err error) {
			what := fmt.Sprintf("restore topic %s as %s from the backup", req.Topic, req.As)
			if err != nil {
				h.Audit.Changed(client, "RestoreTopic", what, err.Error())
			} else if answer.Begun {
				h.Audit.Changed(client, "RestoreTopic", what+" of "+answer.Origin.Time.UTC().Format(time.RFC3339), "")
			}
			done(answer, err)
		})
	}, respond)
}

func (r *request) admitTopicRestore(body []byte) (req topicrestore.Request, _ error) {
	if err := json.Unmarshal(body, &req); err != nil {
		return req, protocol.Errorf(kerr.InvalidRequest, "The request to restore a topic is malformed: %v.", err)
	}
	if err := cmp.Or(protocol.ValidateTopicName(req.Topic), protocol.ValidateTopicName(req.As)); err != nil {
		return req, protocol.Errorf(kerr.InvalidTopicException, "%v", err)
	}
	switch {
	case protocol.IsInternal(req.Topic) || protocol.IsInternal(req.As):
		return req, protocol.Errorf(kerr.InvalidTopicException, "Only `ottla cluster restore` restores internal topics.")
	case !r.mayTopic(protocol.OpRead, req.Topic):
		return req, protocol.Errorf(kerr.TopicAuthorizationFailed, "The restore needs Read on topic %s.", req.Topic)
	case !r.mayCluster(protocol.OpCreate) && !r.mayTopic(protocol.OpCreate, req.As):
		return req, protocol.Errorf(kerr.TopicAuthorizationFailed, "The restore needs Create on topic %s.", req.As)
	}
	return req, nil
}

// beginTopicRestore refuses a name that belongs to a mirror's source, as CreateTopics does.
func (h *Handlers) beginTopicRestore(
	by topicrestore.Caller, req topicrestore.Request, done func(topicrestore.Response, error),
) {
	sources, ok := h.Mirrors.(MirrorSources)
	if !ok {
		h.RestoreTopic(by, req, done)
		return
	}
	sources.CheckNewTopics([]string{req.As}, false, func(refused map[string]error) {
		if err := refused[req.As]; err != nil {
			done(topicrestore.Response{}, err)
			return
		}
		h.RestoreTopic(by, req, done)
	})
}
