package handlers

import (
	"encoding/json"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	mirror "ottla/internal/meta/mirror/api"
	"ottla/protocol"
)

// Mirrors answers the tools' requests about mirrors.
type Mirrors interface {
	// Ask returns at once, and calls done once, from any goroutine. The caller has been authorized.
	Ask(req mirror.Request, done func(mirror.Response, error))
}

// MirrorSources is what a Mirrors must also implement if topics are to be created beside a mirror.
type MirrorSources interface {
	// CheckNewTopics calls done once, possibly before it returns, with the reason for each topic that must not be
	// created here. automatic says that a client has only asked for their metadata.
	CheckNewTopics(names []string, automatic bool, done func(refused map[string]error))
}

// mirrorRequest returns a mirror tag of req with its value, or 0.
func mirrorRequest(req *kmsg.DescribeClusterRequest) (tag uint32, body []byte) {
	req.UnknownTags.Each(func(key uint32, value []byte) {
		if key == protocol.MirrorStatusTag || key == protocol.MirrorCommandTag {
			tag, body = key, value
		}
	})
	return tag, body
}

func (r *request) askMirrors(tag uint32, body []byte, resp *kmsg.DescribeClusterResponse) kmsg.Response {
	respond := func(answer mirror.Response, err error) kmsg.Response {
		var encoded []byte
		if err == nil {
			r.hideMirrored(&answer)
			encoded, err = json.Marshal(answer)
		}
		if err != nil {
			resp.ErrorCode, resp.ErrorMessage = r.code(err), new(err.Error())
			return resp
		}
		resp.ClusterID = r.Controller.Image().ClusterID()
		resp.UnknownTags.Set(tag, encoded)
		return resp
	}
	req, err := r.admitMirrorRequest(tag == protocol.MirrorCommandTag, body)
	if err != nil {
		return respond(mirror.Response{}, err)
	}
	audit, client := r.Audit, auditedClient(r.call)
	return await(r, maxWait, func(done func(mirror.Response, error)) {
		r.Mirrors.Ask(req, func(answer mirror.Response, err error) {
			if req.Op != mirror.Describe && !req.DryRun { // here, because a command outlives its connection
				audit.Changed(client, "Mirror", req.String(), mirrorFailure(answer, err))
			}
			done(answer, err)
		})
	}, respond)
}

func (r *request) admitMirrorRequest(command bool, body []byte) (req mirror.Request, err error) {
	needed := protocol.OpDescribe
	if command {
		needed = protocol.OpAlter
	}
	switch {
	case !r.mayCluster(needed):
		return req, kerr.ClusterAuthorizationFailed
	case json.Unmarshal(body, &req) != nil: // its error could quote a secret
		return req, protocol.Errorf(kerr.InvalidRequest, "The tagged field for mirrors is malformed.")
	case !command && req.Op != mirror.Describe:
		return req, protocol.Errorf(kerr.InvalidRequest, "A command was sent as a request for a mirror's status.")
	}
	if !r.managesMirrors() {
		for _, topic := range req.Topics {
			if !r.mayDescribe(protocol.ResourceTopic, topic) {
				return req, kerr.TopicAuthorizationFailed
			}
		}
	}
	return req, nil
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

func mirrorFailure(answer mirror.Response, err error) string {
	switch {
	case err != nil:
		return err.Error()
	case len(answer.Refused) > 0:
		return answer.Refused[0].Text
	}
	return ""
}
