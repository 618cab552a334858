package handlers

import (
	"cmp"
	"encoding/json"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/image"
	"ottla/protocol"
	"ottla/protocol/sharefetch"
	"ottla/protocol/sharestatus"
)

// shareStatus answers a ShareAcknowledge that carries sharestatus.Tag. It needs Describe on the group
// and on each topic, Read on the topic to look for a key, and Read on both to change the state.
func shareStatus(r *request, req *kmsg.ShareAcknowledgeRequest, query []byte) kmsg.Response {
	fail := func(err error) kmsg.Response { return r.shareAcknowledgeResponse(sharefetch.Response{Err: err}) }
	if err := r.checkShareGroup(protocol.OpDescribe, req.GroupID); err != nil {
		return fail(err)
	}
	var q sharestatus.Query
	if err := json.Unmarshal(query, &q); err != nil {
		return fail(protocol.Errorf(kerr.InvalidRequest, "The question about the queue is malformed: %v.", err))
	}
	if err := checkUnblock(q); err != nil {
		return fail(err)
	}
	changes := q.Unblock != "" || q.Finish != nil
	if changes && !r.mayGroup(protocol.OpRead, *req.GroupID) {
		return fail(kerr.GroupAuthorizationFailed)
	}
	check := r.partitionChecker(protocol.OpDescribe)
	if q.Key != nil || changes {
		check = r.partitionChecker(protocol.OpRead)
	}
	var asked []protocol.TopicIDPartition
	errs := map[protocol.TopicIDPartition]error{}
	for _, topic := range req.Topics {
		for _, p := range topic.Partitions {
			partition := protocol.TopicIDPartition{ID: topic.TopicID, Partition: p.Partition}
			if _, repeated := errs[partition]; repeated {
				continue
			}
			if errs[partition] = check(partition); errs[partition] == nil {
				asked = append(asked, partition)
			}
		}
	}
	group, img := *req.GroupID, r.Controller.Image()
	record := changeRecorder(r.Audit, auditedClient(r.call), r.call.Key)
	return await(r, defaultTimeout,
		func(done func([]sharestatus.Result, error)) {
			r.Shares.Status(group, asked, q, func(results []sharestatus.Result) {
				if changes { // here, because the client may have hung up
					describeQueueChange(img, group, q, results, record)
				}
				done(results, nil)
			})
		},
		func(results []sharestatus.Result, err error) kmsg.Response {
			if err != nil {
				return fail(err)
			}
			return r.shareStatusResponse(group, errs, results)
		})
}

// describeQueueChange words the outcome of a query with Unblock or Finish for the audit log.
func describeQueueChange(
	img *image.Image, group string, q sharestatus.Query, results []sharestatus.Result, add changeFunc,
) {
	for _, result := range results {
		topic := result.Topic.String()
		if t := img.TopicByID(result.Topic); t != nil {
			topic = t.Name
		}
		where, code := fmt.Sprintf("%s-%d for group %s", topic, result.Index, group), protocol.ErrorCode(result.Err)
		if q.Unblock != "" {
			add(fmt.Sprintf("unblock offset %d of %s (%s)", *q.Offset, where, q.Unblock), code)
		}
		if f := q.Finish; f != nil && f.From < f.To {
			add(fmt.Sprintf("finish offsets %d to %d of %s", f.From, f.To-1, where), code)
		}
		if q.Finish != nil && len(q.Sent) > 0 {
			add(fmt.Sprintf("finish %d offsets from %d on of %s", len(q.Sent), q.Sent[0], where), code)
		}
	}
}

func checkUnblock(q sharestatus.Query) error {
	if q.Unblock != "" && (q.Offset == nil || q.Unblock != sharestatus.Retry && q.Unblock != sharestatus.Skip) {
		return protocol.Errorf(kerr.InvalidRequest, "Unblocking needs an offset, and the action %q or %q.",
			sharestatus.Retry, sharestatus.Skip)
	}
	return nil
}

// shareStatusResponse has every partition of errs, which holds nil for those that have a result.
func (r *request) shareStatusResponse(
	group string, errs map[protocol.TopicIDPartition]error, results []sharestatus.Result,
) kmsg.Response {
	bodies := map[protocol.TopicIDPartition][]byte{}
	for _, result := range results {
		partition := protocol.TopicIDPartition{ID: result.Topic, Partition: result.Index}
		if kept := &result.Status.Retention; kept.Group != "" && !r.mayGroup(protocol.OpDescribe, kept.Group) {
			kept.Group = ""
		}
		// The cause may name the dead-letter topic, which is a config of the group.
		if result.Status.DeadLetterError != "" && !r.mayGroup(protocol.OpDescribeConfigs, group) {
			result.Status.DeadLetterError = "the broker's log has the cause"
		}
		body, err := json.Marshal(result.Status)
		if errs[partition] = cmp.Or(result.Err, err); errs[partition] == nil {
			bodies[partition] = body
		}
	}
	var all sharefetch.Response
	for partition, err := range errs {
		all.Partitions = append(all.Partitions, sharefetch.Result{Partition: partition, AcknowledgeErr: err})
	}
	resp := r.shareAcknowledgeResponse(all)
	for _, topic := range resp.Topics {
		for i := range topic.Partitions {
			p := &topic.Partitions[i]
			if body := bodies[protocol.TopicIDPartition{ID: topic.TopicID, Partition: p.Partition}]; body != nil {
				p.UnknownTags.Set(sharestatus.Tag, body)
			}
		}
	}
	return resp
}
