package handlers

// Hello (key 10000), version 1: a node gives up its rights on the connection, which from then on is
// that of a user of its console (peer.ActAs). A refusal closes the connection.
//
// A node with security refuses the anonymous user. So a node without security, whose console has no
// login, is no way around the logins of the others.

import (
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/protocol"
	"ottla/protocol/peer"
	"ottla/protocol/server"
)

// catchUpTimeout bounds the wait for a quorumBarrier, which does not complete without a quorum.
const catchUpTimeout = time.Second

var (
	errActsAsUser = errors.New("handshake or login on a connection that acts as a user of the console")
	errNeedsLogin = protocol.Errorf(kerr.SaslAuthenticationFailed,
		"the node has security and needs a login: open the console on a node with the same security settings")
)

func (h *Handlers) actAs(row *row, c *server.Call) {
	user, err := peer.ParseActAs(c.Body)
	if err != nil {
		c.Close(err)
		return
	}
	if err = c.Conn.ActAs(user.Principal, user.Address); err != nil {
		err = protocol.Errorf(kerr.BrokerNotAvailable, "%v", err)
	} else if h.Nodes.Secured && user.Principal == protocol.Anonymous {
		err = errNeedsLogin
	}
	if err == nil && user.CatchUp && h.Controller != nil {
		replyRaw(&request{Handlers: h, call: c, row: row}, catchUpTimeout, func(done func(kmsg.Response, error)) {
			h.Controller.Submit(protocol.Itself, quorumBarrier(), done)
		}, func(b []byte, _ kmsg.Response, _ error) []byte { return peer.AppendActAsReply(b, nil) })
		return
	}
	c.Reply.SetBuf(peer.AppendActAsReply(c.Reply.Buf(), err))
	if err != nil {
		c.Reply.SetError(protocol.ErrorCode(err))
		c.DoneThenClose(fmt.Errorf("console of another node: %w", err))
		return
	}
	c.Done()
}

// quorumBarrier is a request that changes nothing. Like every request, it completes only when this
// node has applied the metadata that the active controller had when it answered.
func quorumBarrier() kmsg.Request {
	req := kmsg.NewPtrDescribeQuorumRequest()
	req.Topics = []kmsg.DescribeQuorumRequestTopic{{
		Topic: protocol.MetadataTopic, Partitions: make([]kmsg.DescribeQuorumRequestTopicPartition, 1),
	}}
	return req
}
