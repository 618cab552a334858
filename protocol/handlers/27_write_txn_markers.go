package handlers

// WriteTxnMarkers (key 27), versions 0 to 2: partitions that this broker leads are told how transactions have ended (KIP-98). Coordinators call it, and administrators who abort a hanging
// transaction (KIP-664).
//
//	v1  flexible (KIP-482)
//	v2  the version of transactions: from 2 on the marker's epoch is above that of the transaction's records (KIP-1228)
//
// ClusterAction on the cluster is needed, which nodes of the cluster have, or Alter. The answer comes when every marker is committed, or has failed.
// UNKNOWN_TOPIC_OR_PARTITION, NOT_LEADER_OR_FOLLOWER, INVALID_PRODUCER_EPOCH, TRANSACTION_COORDINATOR_FENCED, REQUEST_TIMED_OUT after 10 s; CLUSTER_AUTHORIZATION_FAILED for all.
// A mirrored partition takes no marker: a coordinator is told that all is well, an administrator POLICY_VIOLATION.
// A coordinator addresses a topic by its hidden name, which has its id, whether or not the topic is in the trash.
// An administrator's zone replica of a diskless partition asks the leader (zones_forward.go).
// Differs from Apache Kafka: nothing known.

import (
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/image"
	"ottla/internal/meta/trash"
	"ottla/log"
	"ottla/log/purgatory"
	"ottla/protocol"
	"ottla/protocol/server"
)

func writeTxnMarkers(r *request, req *kmsg.WriteTxnMarkersRequest) kmsg.Response {
	if !r.isNode() && !r.mayCluster(protocol.OpClusterAction) && !r.mayCluster(protocol.OpAlter) {
		return markersFailed(req, r.code(kerr.ClusterAuthorizationFailed))
	}
	return await(r, defaultTimeout, func(done func(*kmsg.WriteTxnMarkersResponse, error)) {
		r.writeMarkers(req, r.call, func(resp *kmsg.WriteTxnMarkersResponse) { done(resp, nil) })
	}, func(resp *kmsg.WriteTxnMarkersResponse, err error) kmsg.Response {
		if err != nil { // it answers long before
			return markersFailed(req, r.code(kerr.RequestTimedOut))
		}
		return resp
	})
}

// isNode tells whether a node of this cluster calls.
func (r *request) isNode() bool {
	_, proved := r.call.Conn.Peer()
	return proved
}

// markersTimeout is how long a marker waits for the high watermark, or for the groups' coordinator.
const markersTimeout = 10 * time.Second

// WriteMarkers has the partitions that this broker leads told how transactions have ended, for whoever may ask that. done is called once, from any goroutine and possibly before WriteMarkers returns, when all of
// them have been, or could not be.
func (h *Handlers) WriteMarkers(req *kmsg.WriteTxnMarkersRequest, done func(*kmsg.WriteTxnMarkersResponse)) {
	h.writeMarkers(req, nil, done)
}

// writeMarkers is WriteMarkers for a call, or with nil for this broker's coordinator.
func (h *Handlers) writeMarkers(
	req *kmsg.WriteTxnMarkersRequest, c *server.Call, done func(*kmsg.WriteTxnMarkersResponse),
) {
	resp := markersResponse(req)
	w := &markerWait{coordinator: c == nil || isNode(c), done: func() { done(resp) }}
	h.Purgatory.Start(&w.waiter, w, time.Now().Add(markersTimeout))
	img := h.Controller.Image()
	for i, m := range req.Markers {
		end := log.TransactionEnd{ProducerID: protocol.ProducerID(m.ProducerID), ProducerEpoch: protocol.ProducerEpoch(m.ProducerEpoch), CoordinatorEpoch: m.CoordinatorEpoch, Commit: m.Committed,
			Version: int16(m.TransactionVersion)}
		for _, t := range resp.Markers[i].Topics {
			for n := range t.Partitions {
				topic, out := img.Topic(t.Topic), &t.Partitions[n]
				if id, hidden := trash.ParseHiddenName(t.Topic); hidden && w.coordinator && topic == nil {
					topic = img.WithTrash().TopicByID(id)
				}
				if w.coordinator || !h.forwardMarker(w, c, img, topic, out, end) {
					h.writeMarker(w, topic, out, end)
				}
			}
		}
	}
	if len(w.skipped) > 0 {
		h.confirmSkipped(w.skipped)
	}
	if w.toLeaders != nil {
		h.sendForwarded(w.toLeaders, markersTimeout, func() {
			for _, answer := range w.forwarded {
				answer()
			}
		})
	}
	w.waiter.Arm(0)
}

// forwardMarker leaves a marker to the leader if this broker is the client's zone replica, and reports whether it did.
func (h *Handlers) forwardMarker(w *markerWait, c *server.Call, img *image.Image, topic *image.Topic,
	out *kmsg.WriteTxnMarkersResponseMarkerTopicPartition, end log.TransactionEnd) bool {
	query := leaderQuery{API: kmsg.WriteTxnMarkers, Marker: end}
	q := h.forwardIfZoned(&w.toLeaders, c, img, topic, out.Partition, query)
	if q == nil {
		return false
	}
	answer := w.awaitAnswer(out)
	w.forwarded = append(w.forwarded, func() {
		_, err := q.result()
		answer(err)
	})
	return true
}

// skippedMarker is a coordinator's marker that a mirrored log has refused.
type skippedMarker struct {
	topic  protocol.TopicID
	answer func(error)
}

// confirmSkipped acknowledges the markers of topics that are still mirrored, and so have refused the transaction's
// records too. It first catches up with the controller, because another leader may have the topic, promoted.
func (h *Handlers) confirmSkipped(markers []skippedMarker) {
	h.Controller.Submit(protocol.Itself, kmsg.NewPtrIncrementalAlterConfigsRequest(), func(_ kmsg.Response, err error) {
		for _, m := range markers {
			img := h.Controller.Image()
			if err == nil && (img.MirroredTopic(m.topic).Mirrored() || img.Unfinished(m.topic)) {
				m.answer(nil)
			} else {
				m.answer(kerr.NotLeaderForPartition)
			}
		}
	})
}

// writeMarker begins to tell one partition. The groups' coordinators alone write to theirs.
func (h *Handlers) writeMarker(w *markerWait, topic *image.Topic, out *kmsg.WriteTxnMarkersResponseMarkerTopicPartition, end log.TransactionEnd) {
	p, err := h.leader(topic, true, out.Partition)
	switch {
	case err != nil && w.coordinator && topic != nil && h.Controller.Image().Unfinished(topic.ID):
		// The transaction has no record here, and must not wait for the end of the restore.
		w.skipped = append(w.skipped, skippedMarker{topic.ID, w.awaitAnswer(out)})
		return
	case err != nil:
	case topic.Name == offsetsTopic && h.Groups != nil:
		h.Groups.EndTransaction(out.Partition, end, w.awaitAnswer(out))
		return
	case w.coordinator && topic.FromMirror && h.Controller.Image().ProducerIDRetired(end.ProducerID):
		// The topic has refused this producer's records, and copied state of the same id could fence the marker.
	default:
		var info log.AppendInfo
		since := p.Offsets().FirstEpoch
		if err = p.EndTransaction(end, &info); err == nil {
			w.await(p, since, info.NextOffset, out)
			return
		}
		if w.coordinator && errors.Is(err, kerr.PolicyViolation) {
			w.skipped = append(w.skipped, skippedMarker{topic.ID, w.awaitAnswer(out)})
			return
		}
	}
	out.ErrorCode = protocol.ErrorCode(err)
}

// groupsMarkerCode is what a coordinator of transactions is told: it knows partitions and leaders, and no coordinators of groups.
func groupsMarkerCode(err error) int16 {
	switch code := protocol.ErrorCode(err); code {
	case kerr.CoordinatorNotAvailable.Code, kerr.CoordinatorLoadInProgress.Code, kerr.NotCoordinator.Code:
		return kerr.NotLeaderForPartition.Code
	default:
		return code
	}
}

// markersResponse is the answer that says that all went well.
func markersResponse(req *kmsg.WriteTxnMarkersRequest) *kmsg.WriteTxnMarkersResponse {
	resp := kmsg.NewPtrWriteTxnMarkersResponse()
	for _, m := range req.Markers {
		answer := kmsg.WriteTxnMarkersResponseMarker{ProducerID: m.ProducerID}
		for _, t := range m.Topics {
			topic := kmsg.WriteTxnMarkersResponseMarkerTopic{Topic: t.Topic}
			for _, p := range t.Partitions {
				topic.Partitions = append(topic.Partitions, kmsg.WriteTxnMarkersResponseMarkerTopicPartition{Partition: p})
			}
			answer.Topics = append(answer.Topics, topic)
		}
		resp.Markers = append(resp.Markers, answer)
	}
	return resp
}

// markersFailed is the answer that says the same of every partition.
func markersFailed(req *kmsg.WriteTxnMarkersRequest, code int16) *kmsg.WriteTxnMarkersResponse {
	resp := markersResponse(req)
	for _, m := range resp.Markers {
		for _, t := range m.Topics {
			for n := range t.Partitions {
				t.Partitions[n].ErrorCode = code
			}
		}
	}
	return resp
}

// markerWait waits for the markers of one request: for the high watermarks of partitions, and for coordinators of groups.
type markerWait struct {
	waiter purgatory.Waiter
	awaits []markerAwait // in the order of the waiter's conditions
	done   func()

	coordinator bool // the markers come from a coordinator of this cluster, not from an administrator
	skipped     []skippedMarker
	toLeaders   forwarding
	forwarded   []func() // each passes on the answer to one of toLeaders
}

type markerAwait struct {
	out                     *kmsg.WriteTxnMarkersResponseMarkerTopicPartition
	leadershipLostMeanwhile bool          // see produceCall.await
	groups                  *groupsMarker // nil: a marker in a partition's log
}

// groupsMarker is what a coordinator of groups, or confirmSkipped, says of a marker.
// It may do so when the request was answered already.
type groupsMarker struct {
	said purgatory.List
	err  error // written before said advances
}

// await waits for the marker at the end of p, which was appended when its leader epoch was, or had been, epoch.
func (w *markerWait) await(p Partition, since protocol.LeaderEpoch, at protocol.Offset, out *kmsg.WriteTxnMarkersResponseMarkerTopicPartition) {
	w.waiter.Offset(p.Waiters(), at)
	w.awaits = append(w.awaits, markerAwait{out: out, leadershipLostMeanwhile: p.Offsets().FirstEpoch != since})
}

// awaitAnswer returns what to call with the answer.
func (w *markerWait) awaitAnswer(out *kmsg.WriteTxnMarkersResponseMarkerTopicPartition) func(error) {
	g := &groupsMarker{}
	w.waiter.Offset(&g.said, 1)
	w.awaits = append(w.awaits, markerAwait{out: out, groups: g})
	return func(err error) {
		g.err = err
		g.said.Advance(1, 0)
	}
}

// Wake comes when all markers are committed or have failed, or the time is over.
func (w *markerWait) Wake() {
	w.waiter.Finish()
	for i, a := range w.awaits {
		switch outcome := w.waiter.Outcome(i); {
		case outcome == purgatory.Failed || a.leadershipLostMeanwhile:
			a.out.ErrorCode = kerr.NotLeaderForPartition.Code
		case outcome != purgatory.Reached:
			a.out.ErrorCode = kerr.RequestTimedOut.Code
		case a.groups != nil:
			a.out.ErrorCode = groupsMarkerCode(a.groups.err)
		}
	}
	w.done()
}
