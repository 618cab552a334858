package handlers

import (
	"fmt"
	"net/netip"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/protocol"
)

// coordinate gives req to the groups' coordinators and parks until they answer; answer makes the reply of what they said. An answer that does not come within defaultTimeout, or the end
// of the connection, is COORDINATOR_NOT_AVAILABLE to fail: every client asks again after it.
func coordinate[Resp kmsg.Response](r *request, req kmsg.Request, fail func(error) kmsg.Response, answer func(Resp) kmsg.Response) kmsg.Response {
	return coordinateUntil(r, r.call.Received.Add(defaultTimeout), req, fail, answer)
}

// coordinateWrite is coordinate for a request whose answer waits for a write to __consumer_offsets.
func coordinateWrite[Resp kmsg.Response](r *request, req kmsg.Request, fail func(error) kmsg.Response,
	answer func(Resp) kmsg.Response) kmsg.Response {
	return coordinateUntil(r, r.groupWriteDeadline(), req, fail, answer)
}

// groupWriteDeadline is when offsets.commit.timeout.ms ends. The write may still succeed afterwards.
func (r *request) groupWriteDeadline() time.Time {
	return r.call.Received.Add(r.limitsOf(r.Controller.Image()).groupWriteTimeout)
}

// noDeadline is for calls that the coordinator lets wait for as long as a rebalance takes. It answers each of them in the end, as members that do not come have time-outs of their own.
var noDeadline time.Time

func coordinateUntil[Resp kmsg.Response](r *request, deadline time.Time, req kmsg.Request, fail func(error) kmsg.Response, answer func(Resp) kmsg.Response) kmsg.Response {
	return submitTo(r, r.Groups, deadline, req, fail, answer)
}

// transact is coordinate for the coordinators of transactions.
func transact[Resp kmsg.Response](r *request, req kmsg.Request, fail func(error) kmsg.Response, answer func(Resp) kmsg.Response) kmsg.Response {
	return submitTo(r, r.Transactions, r.call.Received.Add(defaultTimeout), req, fail, answer)
}

// coordinator is Groups or Transactions.
type coordinator interface {
	Submit(c protocol.Client, req kmsg.Request, done func(kmsg.Response))
}

func submitTo[Resp kmsg.Response](r *request, to coordinator, deadline time.Time, req kmsg.Request, fail func(error) kmsg.Response, answer func(Resp) kmsg.Response) kmsg.Response {
	client := protocol.Client{ID: r.call.ClientID, Host: javaAddress(r.call.Conn.IP())}
	p := park(r, deadline, func(resp kmsg.Response, err error) kmsg.Response {
		if err != nil {
			return fail(kerr.CoordinatorNotAvailable)
		}
		return answer(resp.(Resp))
	})
	to.Submit(client, req, p.calledWith)
	return nil
}

// javaAddress is an address as Java's InetAddress prints one without a name, which is how Kafka shows members' hosts; empty where there is none.
func javaAddress(a netip.Addr) string {
	switch {
	case !a.IsValid():
		return ""
	case a.Is4():
		var text [len("/255.255.255.255")]byte
		return string(a.AppendTo(append(text[:0], '/')))
	}
	var b strings.Builder
	bytes := a.As16()
	for i := 0; i < len(bytes); i += 2 {
		separator := ":"
		if i == 0 {
			separator = "/"
		}
		fmt.Fprintf(&b, "%s%x", separator, int(bytes[i])<<8|int(bytes[i+1]))
	}
	return b.String()
}

// offsetTopic resolves a topic whose offsets a group keeps, for a caller who needs op on it. By id, the topic's name is what is authorised, and an id without a topic is UNKNOWN_TOPIC_ID.
func (r *request) offsetTopic(op protocol.Operation, name *string, id protocol.TopicID, byID bool) (partitions int, err error) {
	img := r.Controller.Image()
	if byID {
		t := img.TopicByID(id)
		if t == nil {
			return 0, kerr.UnknownTopicID
		}
		*name = t.Name
	}
	if !r.mayTopic(op, *name) {
		return 0, kerr.TopicAuthorizationFailed
	}
	t := img.Topic(*name)
	if t == nil {
		return 0, kerr.UnknownTopicOrPartition
	}
	return len(t.Partitions), nil
}
