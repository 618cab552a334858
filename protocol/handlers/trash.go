package handlers

// This file hides the trash from all handlers, and answers the requests about it.

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/image"
	"ottla/internal/base/marker"
	"ottla/internal/meta/topicrestore"
	"ottla/internal/meta/trash"
	"ottla/protocol"
	"ottla/protocol/config"
)

// liveController is the Controller of every handler. Its images lack the topics in the trash.
type liveController struct{ Controller }

func (c liveController) Image() *image.Image { return c.Controller.Image().Live() }

// withTrashDefault returns a config's definition with the default that this cluster has.
func withTrashDefault(img *image.Image, d *config.Definition) *config.Definition {
	if d.Name != marker.TrashMs || img.TrashMs(config.Values{}) > 0 {
		return d
	}
	off := *d
	off.Default = "0"
	return &off
}

// askTrash answers trash.Tag.
func askTrash(c *privateCall, req trash.Request) (any, error) {
	switch req.Action {
	case trash.List, trash.Status:
		// A restore or a purge by name must see a deletion that another broker has just answered.
		return answerLater(c, catchUpTimeout, func(done func(kmsg.Response, error)) {
			c.Controller.Submit(protocol.Itself, quorumBarrier(), done)
		}, func(_ kmsg.Response, err error) (any, error) {
			img := c.Controller.Image().WithTrash()
			if req.Action == trash.List {
				return c.listTrash(img, req.As, err != nil), nil
			}
			if err != nil {
				return trash.Answer{Stale: true}, nil
			}
			return c.swapStatus(img, req)
		})
	case trash.Foresee:
		isHidden := func(name string) bool { return !c.mayDescribe(protocol.ResourceTopic, name) }
		req.Deleting = slices.DeleteFunc(req.Deleting, isHidden)
		img := c.Controller.Image().WithTrash()
		t := img.TopicByID(req.ID)
		if t == nil || t.Trashed == nil || isHidden(t.Trashed.Name) || !c.nameGrantsAccess(img, t.Trashed) {
			req.RetentionMs = nil
		}
		foresee := c.ForeseeTrash
		if foresee == nil {
			return trash.Answer{}, nil
		}
		return answerLater(c, defaultTimeout, func(done func(trash.Answer, error)) {
			go func() { done(foresee(req), nil) }()
		}, asIs)
	}
	return c.changeTrash(req)
}

// admitRepartition authorizes a repartition, and returns the words for the audit log.
func (r *request) admitRepartition(req *trash.Request) (change string, _ error) {
	if protocol.ValidateTopicName(req.As) != nil {
		return "", unknownTopic(req.As)
	}
	switch asked := req.Repartition; {
	case asked.Cancel:
		change = "cancel the repartition of topic " + req.As
	case asked.Finish != nil:
		change = "finish the repartition of topic " + req.As
	default:
		change = fmt.Sprintf("repartition topic %s to %d partitions", req.As, asked.Partitions)
	}
	req.Further = nil
	for _, op := range []protocol.Operation{protocol.OpRead, protocol.OpCreate, protocol.OpDelete} {
		if err := r.requireForTrash(req.Action, op, req.As, "Read, Create and Delete on it"); err != nil {
			return change, err
		}
	}
	return change, nil
}

// requireForTrash checks a right on a topic name. The same right on the cluster counts too, except for Read.
func (r *request) requireForTrash(action trash.Action, op protocol.Operation, topic, need string) error {
	caller, on := r.requesterOf(r.call), protocol.Resource{Type: protocol.ResourceTopic, Name: topic}
	if caller.permits(op, on) || (op != protocol.OpRead && caller.permits(op, protocol.Cluster)) {
		return nil
	}
	r.auditDenial(r.call, op, on)
	return protocol.Errorf(kerr.TopicAuthorizationFailed, "To %s a topic, you need %s.", action, need)
}

// changeTrash answers a Restore, a Purge or a Repartition. Each topic gets its own audit record.
func (c *privateCall) changeTrash(req trash.Request) (any, error) {
	img := c.Controller.Image().WithTrash()
	change, err := c.admitTrashChange(img, &req)
	if err != nil {
		return nil, err
	}
	c.audited.what = change
	var further []auditedChange
	for _, id := range req.Further[:min(len(req.Further), trash.MaxPurges-1)] {
		next := *c.audited
		if next.what, err = c.admitTrashChange(img, &trash.Request{Action: trash.Purge, ID: id}); err != nil {
			break // the client's next request begins with this topic, and gets the error
		}
		further = append(further, next)
	}
	req.Further = req.Further[:len(further)]
	return answerLater(c, defaultTimeout, func(done func(trash.Answer, error)) {
		c.submitTrashChange(req, func(decided kmsg.Response, err error) {
			var answer trash.Answer
			if err == nil {
				err = json.Unmarshal(decided.(*kmsg.EnvelopeResponse).ResponseData, &answer)
			}
			for _, purged := range further[:answer.Further] {
				purged.record(nil)
			}
			done(answer, err)
		})
	}, asIs)
}

// listTrash answers trash.List. stale says that this broker's metadata may be behind.
func (r *request) listTrash(img *image.Image, name string, stale bool) trash.Answer {
	answer := trash.Answer{KeepMs: img.TrashMs(r.Settings()), Stale: stale}
	if t := img.Live().Topic(name); t != nil && r.mayDescribe(protocol.ResourceTopic, name) {
		answer.Live = t.ID
	}
	held, inSwap := img.HeldTrash(), img.InSwap()
	for n, t := range img.Trash() {
		if was := t.Trashed; r.mayDescribe(protocol.ResourceTopic, was.Name) && r.nameGrantsAccess(img, was) {
			answer.Topics = append(answer.Topics, trash.Entry{
				ID: t.ID, Name: was.Name, Partitions: len(t.Partitions), DeletedMs: was.DeletedMs,
				ExpiresMs: was.DeletedMs + min(answer.KeepMs, math.MaxInt64-was.DeletedMs), Held: n < held,
				Restoring:     slices.Contains(inSwap, t.ID),
				Repartitioned: img.InRepartition(t) || img.Return(t.ID).Repartitioned,
			})
		}
	}
	return answer
}

// swapStatus answers trash.Status. Without an id it finds the swap by its name.
func (r *request) swapStatus(img *image.Image, req trash.Request) (answer trash.Answer, _ error) {
	t := img.TopicByID(req.ID)
	swapping, swap := img.SwapFor(req.As)
	switch {
	case !r.mayDescribe(protocol.ResourceTopic, req.As):
		return answer, kerr.TopicAuthorizationFailed
	case swapping != nil && (swapping == t || req.ID.IsZero()):
		r.hideGroups(swap.Repartition)
		return trash.Answer{
			Swaps: true, Problem: swap.Problem, Topics: []trash.Entry{{ID: swapping.ID}}, Repartition: swap.Repartition,
		}, nil
	case t == nil && !req.ID.IsZero():
		answer.Outcome = &topicrestore.Outcome{Cancelled: "The topic was deleted or purged meanwhile."}
		if live := img.Topic(req.As); live != nil && req.Repartition.Partitions > 0 { // the source has the reason
			answer.Outcome = cmp.Or(img.Return(live.ID).Outcome, answer.Outcome)
		}
	case t != nil && (t.Name == req.As || t.Trashed != nil):
		answer.Outcome = img.Return(t.ID).Outcome
	}
	return answer, nil
}

// hideGroups replaces the names of the groups that the caller may not describe.
func (r *request) hideGroups(state *topicrestore.Repartition) {
	if state == nil || state.Refusal == nil {
		return
	}
	for n, group := range state.Refusal.Behind {
		if !r.mayDescribe(protocol.ResourceGroup, group) {
			state.Refusal.Behind[n] = "(hidden)"
		}
	}
}

// mayDisplace reports whether the caller may take the records of the live topic of a name, and end it. A merge also
// takes those of the name's topics in the trash.
func (r *request) mayDisplace(name string, merge bool) bool {
	img := r.Controller.Image().WithTrash()
	isClosed := func(t *image.Topic) bool { return t.Trashed.Name == name && !r.nameGrantsAccess(img, t.Trashed) }
	if merge && slices.ContainsFunc(img.Trash(), isClosed) {
		return false
	}
	caller, on := r.requesterOf(r.call), protocol.Resource{Type: protocol.ResourceTopic, Name: name}
	return caller.permits(protocol.OpRead, on) &&
		(caller.permits(protocol.OpDelete, on) || caller.permits(protocol.OpDelete, protocol.Cluster))
}

// nameGrantsAccess reports whether the caller's rights on a deleted topic's name count for that topic. With other
// ACLs, or none, the name may have a new owner, or be open to everyone. A caller with Alter on the cluster could
// grant itself any right, and so could an owner of the topic's team.
func (r *request) nameGrantsAccess(img *image.Image, t *image.Trashed) bool {
	if r.requesterOf(r.call).permits(protocol.OpAlter, protocol.Cluster) {
		return true
	}
	if of := img.TeamAtDeletion(t); of != nil && r.Owners != nil && r.Owners.Owns(r.principal(), of.Name) {
		return true
	}
	return t.ACLDigest != "" && t.ACLDigest == img.ACLDigest(t.Name)
}

// admitTrashChange authorizes a restore or a purge, fills in the new name, and returns the words for the audit log.
func (r *request) admitTrashChange(img *image.Image, req *trash.Request) (change string, err error) {
	t := img.TopicByID(req.ID)
	require := func(op protocol.Operation, topic, need string) error {
		return r.requireForTrash(req.Action, op, topic, need)
	}
	switch {
	case req.Action == trash.Repartition:
		return r.admitRepartition(req)
	case req.Action != trash.Restore && req.Action != trash.Purge:
		return "", protocol.Errorf(kerr.InvalidRequest, "The trash has no action %.40q.", req.Action)
	case t == nil || t.Trashed == nil:
		return "", protocol.Errorf(kerr.UnknownTopicID, "The trash has no topic with the id %s.", req.ID)
	case !r.nameGrantsAccess(img, t.Trashed):
		r.auditDenial(r.call, protocol.OpAlter, protocol.Cluster)
		return "", protocol.Errorf(kerr.ClusterAuthorizationFailed, "The topic had no ACLs when it was deleted, "+
			"or they have changed since. To %s it, you need Alter on the cluster.", req.Action)
	}
	name := t.Trashed.Name
	change = fmt.Sprintf("%s topic %s with id %s", req.Action, name, t.ID)
	if req.Action == trash.Purge {
		return change, require(protocol.OpDelete, name, "Delete on its old name")
	}
	req.As = cmp.Or(req.As, name)
	if protocol.ValidateTopicName(req.As) != nil {
		return "", unknownTopic(req.As)
	}
	change += " as " + req.As
	err = cmp.Or(require(protocol.OpRead, name, "Read on its old name"),
		require(protocol.OpCreate, req.As, "Create on its new name"))
	if err == nil && img.Teams().OfTopic(name) != img.Teams().OfTopic(req.As) { // it leaves the trash of its team
		err = require(protocol.OpDelete, name, "Delete on its old name, if the new one is another team's")
	}
	if req.AllowWiderAccess {
		change += " allowing wider access"
	} else if err == nil {
		err = r.checkNoWiderAccess(img, t, req)
	}
	if req.Merge || req.Replace {
		change += " in place of the present one"
	}
	if err == nil && req.RetentionMs != nil {
		change += fmt.Sprintf(" with retention.ms=%d", *req.RetentionMs)
	}
	return change, err
}

// submitTrashChange refuses, as CreateTopics does, a name that belongs to a mirror's source.
func (r *request) submitTrashChange(req trash.Request, done func(kmsg.Response, error)) {
	guard, by := r.guardedController(false), r.caller()
	change := trash.Change{Request: req, MayDisplace: r.mayDisplace(req.As, req.Merge)}
	submit := func(refused map[string]error) {
		if err := refused[req.As]; err != nil {
			done(nil, err)
			return
		}
		guard.Submit(by, change.Envelope(), done)
	}
	if req.Action == trash.Restore && guard.mirrors != nil && guard.copies() {
		guard.mirrors.CheckNewTopics([]string{req.As}, false, submit)
		return
	}
	submit(nil)
}
