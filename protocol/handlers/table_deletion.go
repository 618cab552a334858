package handlers

// This file makes DeleteRecords and DeleteTopics wait until a topic's Iceberg table has the records.

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/internal/base/retry"
	"ottla/protocol"
	"ottla/protocol/config"
)

const (
	shortestTableWait, longestTableWait = 5 * time.Second, time.Minute
	tablePause                          = 100 * time.Millisecond
)

// tableWait ends before a request's timeout, so that the client gets the refusal. A timeout that is too short for
// any commit is extended.
func tableWait(timeout time.Duration) time.Duration {
	return min(max(timeout-timeout/10, shortestTableWait), longestTableWait)
}

// contextFor returns a context that ends with the connection, because the client may then go on elsewhere.
func (r *request) contextFor(wait time.Duration) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithDeadline(context.Background(), r.call.Received.Add(wait))
	disconnected := r.call.Conn.Disconnected()
	go func() {
		select {
		case <-disconnected:
			cancel()
		case <-ctx.Done():
		}
	}()
	return ctx, cancel
}

// deleteWhenSaved repeats the deletions that one topic's table has refused, until it has their records or ctx ends.
// It calls settle once for each.
func (h *Handlers) deleteWhenSaved(
	ctx context.Context, topic protocol.TopicID, waits []*pendingDeletion, settle func(*pendingDeletion, error),
) {
	for last := h.Storage == nil; len(waits) > 0; last = last || len(waits) > 0 && !retry.Sleep(ctx, tablePause) {
		var cause error
		if !last {
			_, cause = h.Storage.SaveTable(ctx, topic)
			last = ctx.Err() != nil
		}
		waits = slices.DeleteFunc(waits, func(d *pendingDeletion) bool {
			_, err := d.part.DeleteRecordsWith(d.before, d.overrides)
			if _, behind := errors.AsType[*protocol.TableBehindError](err); behind {
				if !last {
					return false
				}
				h.Logger.Warn("refused DeleteRecords", "error", err, "cause", cause) // the response has no text
			}
			settle(d, err)
			return true
		})
	}
}

// tableDeletion is a DeleteTopics request with topics that write to tables.
type tableDeletion struct {
	*Handlers
	caller  protocol.Caller
	req     *kmsg.DeleteTopicsRequest // by id; it has the topics that are still open
	resp    *kmsg.DeleteTopicsResponse
	started *image.Image
}

func hasTableMode(img *image.Image, id protocol.TopicID) bool {
	t := img.TopicByID(id)
	return t != nil && config.TableMode(img.Config(config.Topic, t.Name)) != config.TableDisabled
}

// submitDeletion is submit for a DeleteTopics request whose ids were resolved in img.
func submitDeletion(
	r *request, img *image.Image, req *kmsg.DeleteTopicsRequest,
	answer func(*kmsg.DeleteTopicsResponse, error) kmsg.Response,
) kmsg.Response {
	hasTable := func(t kmsg.DeleteTopicsRequestTopic) bool { return hasTableMode(img, t.TopicID) }
	if protocol.SkipsTable(&req.UnknownTags) || !slices.ContainsFunc(req.Topics, hasTable) {
		return submit(r, req.TimeoutMillis, req, answer)
	}
	d := &tableDeletion{r.Handlers, r.caller(), req, kmsg.NewPtrDeleteTopicsResponse(), img}
	timeout := time.Duration(req.TimeoutMillis) * time.Millisecond
	ctx, cancel := r.contextFor(tableWait(timeout))
	return await(r, max(timeout, tableWait(timeout)+time.Second), func(done func(*kmsg.DeleteTopicsResponse, error)) {
		go func() {
			defer cancel()
			d.save(ctx)
			d.decide(ctx)
			done(d.resp, nil)
		}()
	}, answer)
}

// save commits the backlogs while producers can still write, and refuses the topics whose tables do not catch up.
func (d *tableDeletion) save(ctx context.Context) {
	deadline, _ := ctx.Deadline()
	ctx, cancel := context.WithDeadline(ctx, deadline.Add(-2*time.Second)) // the other topics need time too
	defer cancel()
	causes := make([]error, len(d.req.Topics))
	var saving sync.WaitGroup
	for i, t := range d.req.Topics {
		if hasTableMode(d.started, t.TopicID) {
			saving.Go(func() { causes[i] = d.saveTable(ctx, t.TopicID) })
		}
	}
	saving.Wait()
	var saved []kmsg.DeleteTopicsRequestTopic
	for i, t := range d.req.Topics {
		if causes[i] == nil {
			saved = append(saved, t)
		} else {
			d.refuse(t.TopicID, causes[i])
		}
	}
	d.req.Topics = saved
}

func (d *tableDeletion) saveTable(ctx context.Context, id protocol.TopicID) error {
	closes := d.started.MetadataLevel() >= record.LevelOfCustody // the controller then waits for the rest
	switch {
	case d.Storage == nil && closes:
		return nil
	case d.Storage == nil:
		return errors.New("until the upgrade is finalized, only a broker can check the table")
	}
	for {
		held, err := d.Storage.SaveTable(ctx, id)
		if err != nil || !held || closes {
			return err
		}
		if !retry.Sleep(ctx, tablePause) {
			return errors.New("a transaction is open")
		}
	}
}

// decide asks the controller again while it waits for a state.Closing.
func (d *tableDeletion) decide(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, image.TableClosingTime)
	defer cancel()
	for open := d.req.Topics; len(open) > 0; {
		answers := d.ask(open)
		open = nil
		for _, a := range answers {
			if a.ErrorCode == kerr.RequestTimedOut.Code && a.ErrorMessage != nil {
				open = append(open, kmsg.DeleteTopicsRequestTopic{TopicID: a.TopicID})
			} else {
				d.resp.Topics = append(d.resp.Topics, a)
			}
		}
		if len(open) > 0 && !retry.Sleep(ctx, tablePause) {
			for _, t := range open {
				d.refuse(t.TopicID, errors.New("the table has not reached the end of every partition"))
			}
			return
		}
	}
}

// ask returns the controller's answers. If the request fails as a whole, they have no message.
func (d *tableDeletion) ask(topics []kmsg.DeleteTopicsRequestTopic) (answers []kmsg.DeleteTopicsResponseTopic) {
	req, decided := *d.req, make(chan struct{})
	req.Topics = topics
	d.Controller.Submit(d.caller, &req, func(resp kmsg.Response, err error) {
		defer close(decided)
		if err == nil {
			typed := resp.(*kmsg.DeleteTopicsResponse)
			answers, d.resp.ThrottleMillis = typed.Topics, max(d.resp.ThrottleMillis, typed.ThrottleMillis)
			return
		}
		for _, t := range topics {
			answers = append(answers, kmsg.DeleteTopicsResponseTopic{TopicID: t.TopicID, ErrorCode: protocol.ErrorCode(err)})
		}
	})
	<-decided
	return answers
}

// refuse only logs the cause, which may name the store's settings.
func (d *tableDeletion) refuse(id protocol.TopicID, cause error) {
	name := d.started.TopicByID(id).Name
	d.Logger.Warn("refused to delete a topic whose Iceberg table may lack records", "topic", name, "cause", cause)
	err := protocol.Errorf(kerr.PolicyViolation, "Topic %[1]s was not deleted: its Iceberg table may lack records, "+
		"because it is behind or a transaction is open. See `ottla storage status %[1]s`. To give those records up, "+
		"set the topic's %[2]s to disabled, or add --force to `ottla topic delete`.", name, config.IcebergMode)
	d.resp.Topics = append(d.resp.Topics, kmsg.DeleteTopicsResponseTopic{
		TopicID: id, ErrorCode: protocol.ErrorCode(err), ErrorMessage: protocol.ErrorMessage(err),
	})
}
