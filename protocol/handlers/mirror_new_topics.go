package handlers

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/meta/mirror/state"
	"ottla/protocol"
)

// mirrorGuard is a Controller that creates no topic that belongs to a mirror's source.
type mirrorGuard struct {
	Controller
	mirrors   Mirrors // nil on a node that is no broker
	automatic bool    // see Mirrors.CheckNewTopics
}

// copies reports whether a mirror is not promoted yet.
func (g mirrorGuard) copies() bool {
	return slices.ContainsFunc(g.Image().Mirrors(), func(m *state.Mirror) bool { return m.Phase != state.Promoted })
}

func (g mirrorGuard) Submit(by protocol.Caller, req kmsg.Request, done func(kmsg.Response, error)) {
	create, creates := req.(*kmsg.CreateTopicsRequest)
	switch {
	case !creates || !g.copies():
		g.Controller.Submit(by, req, done)
	case g.mirrors == nil:
		done(nil, protocol.Errorf(kerr.PolicyViolation,
			"Only a broker can tell whether a mirror's source has the topic. Send the request to a broker."))
	default:
		names := make([]string, len(create.Topics))
		for i, t := range create.Topics {
			names[i] = t.Topic
		}
		g.mirrors.CheckNewTopics(names, g.automatic, func(refused map[string]error) {
			g.createExcept(by, *create, refused, done)
		})
	}
}

// createExcept has the controller create the topics that are not refused, and answers for all.
func (g mirrorGuard) createExcept(
	by protocol.Caller, req kmsg.CreateTopicsRequest, refused map[string]error, done func(kmsg.Response, error),
) {
	var refusals []kmsg.CreateTopicsResponseTopic
	req.Topics, refusals = split(slices.Clone(req.Topics),
		func(t *kmsg.CreateTopicsRequestTopic) error { return refused[t.Topic] },
		func(t *kmsg.CreateTopicsRequestTopic, err error) kmsg.CreateTopicsResponseTopic {
			o := kmsg.NewCreateTopicsResponseTopic()
			o.Topic, o.ErrorCode, o.ErrorMessage = t.Topic, protocol.ErrorCode(err), protocol.ErrorMessage(err)
			return o
		})
	answer := func(resp kmsg.Response, err error) {
		if err == nil {
			created := resp.(*kmsg.CreateTopicsResponse)
			created.Topics = append(created.Topics, refusals...)
		}
		done(resp, err)
	}
	if len(req.Topics) == 0 {
		answer(req.ResponseKind(), nil)
		return
	}
	g.Controller.Submit(by, &req, answer)
}

func (r *request) guardedController(automatic bool) mirrorGuard {
	return mirrorGuard{r.Controller, r.Mirrors, automatic}
}
