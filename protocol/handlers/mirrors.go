package handlers

import (
	"github.com/twmb/franz-go/pkg/kerr"

	mirror "ottla/internal/meta/mirror/api"
	"ottla/protocol"
)

// Mirrors is a broker's mirrors.
type Mirrors interface {
	// Ask returns at once, and calls done once, from any goroutine. The caller has been authorized.
	Ask(req mirror.Request, done func(mirror.Response, error))
	// CheckNewTopics calls done once, possibly before it returns, with the reason for each topic that must not be
	// created here. automatic says that a client has only asked for their metadata.
	CheckNewTopics(names []string, automatic bool, done func(refused map[string]error))
}

func hasMirrors(o *Options) bool { return o.Mirrors != nil }

// askMirrors answers protocol.MirrorStatusTag and protocol.MirrorCommandTag.
func askMirrors(c *privateCall, req mirror.Request) (any, error) {
	if c.kind.Tag == protocol.MirrorStatusTag && req.Op != mirror.Describe {
		return nil, protocol.Errorf(kerr.InvalidRequest, "A command was sent as a request for a mirror's status.")
	}
	if !c.managesMirrors() {
		for _, topic := range req.Topics {
			if !c.mayDescribe(protocol.ResourceTopic, topic) {
				return nil, kerr.TopicAuthorizationFailed
			}
		}
	}
	if err := c.checkMirrorSource(req); err != nil {
		return nil, err
	}
	audited := c.audited
	return answerLater(c, maxWait, func(done func(mirror.Response, error)) {
		c.Mirrors.Ask(req, func(answer mirror.Response, err error) {
			if len(answer.Refused) > 0 {
				audited.refusal = answer.Refused[0].Text
			}
			done(answer, err)
		})
	}, func(answer mirror.Response, err error) (any, error) {
		c.hideMirrored(&answer)
		return answer, err
	})
}

// hideMirrored leaves out the topics and groups that the caller may not describe. A caller who may alter the
// cluster sees all: that user manages the mirrors, and the ACLs too.
func (r *request) hideMirrored(answer *mirror.Response) {
	if !r.managesMirrors() {
		for i := range answer.Mirrors {
			answer.Mirrors[i].Hide(r.mayDescribe)
		}
	}
}

// managesMirrors and mayDescribe record no denial.
func (r *request) managesMirrors() bool {
	return r.requesterOf(r.call).permits(protocol.OpAlter, protocol.Cluster)
}

func (r *request) mayDescribe(of protocol.ResourceType, name string) bool {
	return r.requesterOf(r.call).permits(protocol.OpDescribe, protocol.Resource{Type: of, Name: name})
}
