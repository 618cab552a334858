package fault

// This file applies the rules to the requests of one node.

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/node"
	"ottla/protocol"
	"ottla/protocol/server"
)

// pollTime is how soon a request that waits notices the end of its rule.
const pollTime = 5 * time.Millisecond

var errDropped = errors.New("a fault of the test has dropped the connection")

// Intercepted returns the context with which a node of the cluster is started.
func Intercepted(ctx context.Context, clusterDir string, nodeID int) context.Context {
	intercept := func(next server.Dispatcher, name func(protocol.TopicID) string) server.Dispatcher {
		others := &interceptor{false, directory(clusterDir), nodeID, next, name}
		return &interceptor{true, others.dir, nodeID, others, name}
	}
	return node.WithInterceptor(ctx, intercept)
}

// interceptor applies either the delays or all other rules, so that a request can both be slow and fail.
type interceptor struct {
	delays    bool
	dir       directory
	node      int
	next      server.Dispatcher
	topicName func(protocol.TopicID) string
}

// Dispatch spares the cluster's own requests, also those that it sends for a user, from all faults but a cut.
func (i *interceptor) Dispatch(c *server.Call) {
	peer, isNode := c.Conn.Peer()
	switch key := kmsg.Key(c.Key); {
	case isNode && !i.delays:
		i.dispatchOfNode(c, int(peer.ID))
	case !isNode && !c.Raw && key.Request() != nil && c.Version <= key.Request().MaxVersion():
		(&call{interceptor: i, Call: c, key: key}).dispatch()
	default:
		i.next.Dispatch(c)
	}
}

// dispatchOfNode holds the requests of a node that is cut off, as a network that drops packets does. It holds the
// responses too, because a follower's fetch may wait from before the cut. When the cut ends, so does the connection.
func (i *interceptor) dispatchOfNode(c *server.Call, peer int) {
	if err := i.hold(c, peer, c.Await); err != nil {
		c.Close(err)
		return
	}
	c.Intercept(i.next, func() {
		if err := i.hold(c, peer, func(ended <-chan struct{}) error { <-ended; return nil }); err != nil {
			c.Conn.Abort(err)
		}
	})
}

// hold returns nil at once unless the peer is cut off.
func (i *interceptor) hold(c *server.Call, peer int, await func(<-chan struct{}) error) error {
	rules, err := i.dir.rules()
	at := slices.IndexFunc(rules, func(r Rule) bool { return r.Separates(i.node, peer) })
	if at < 0 {
		return err
	}
	if _, err := i.dir.strike(rules[at]); err != nil {
		return err
	}
	ended, disconnected := make(chan struct{}), c.Conn.Disconnected()
	go func() {
		defer close(ended)
		i.waitWhile(disconnected, rules[at], nil)
	}()
	return errors.Join(errDropped, await(ended))
}

// waitWhile returns when a rule has ended, or with either channel. The rules of a directory that is gone have ended.
func (i *interceptor) waitWhile(done <-chan struct{}, rule Rule, timeout <-chan time.Time) {
	for {
		select {
		case <-done:
			return
		case <-timeout:
			return
		case <-time.After(pollTime):
		}
		rules, err := i.dir.rules()
		if err != nil || !slices.ContainsFunc(rules, func(r Rule) bool { return r.ID == rule.ID }) {
			return
		}
	}
}

// call is a client's request. Of an interceptor's rules, the oldest that covers it strikes, and no other.
type call struct {
	*interceptor
	*server.Call
	key kmsg.Key
}

// choose returns nil if no rule strikes. decode returns the request or the response, and nil if that is malformed.
func (c *call) choose(decode func() any) (*Rule, error) {
	rules, err := c.dir.rules()
	for _, r := range rules {
		needsParts := r.Topic != "" || r.Do == Fail
		if !c.isMeantBy(r) || (needsParts && !c.covers(r, decode())) {
			continue
		}
		if struck, err := c.dir.strike(r); struck || err != nil {
			return &r, err
		}
	}
	return nil, err
}

// isMeantBy looks at all of a rule's scope but the topic. A rule must name a step of the login to strike it, because
// nodes log in too.
func (c *call) isMeantBy(r Rule) bool {
	isLogin := c.key == kmsg.ApiVersions || c.key == kmsg.SASLHandshake || c.key == kmsg.SASLAuthenticate
	isNamed := strings.EqualFold(r.Request, c.key.Name()) || (r.Request == "" && !isLogin)
	isOfRequests := r.Do != Cut && r.Do != Pause && (r.Do == Delay) == c.delays
	return isOfRequests && isNamed &&
		(r.ClientID == "" || r.ClientID == c.ClientID) && (r.Node == 0 || r.Node == c.node)
}

func (c *call) covers(r Rule, message any) bool {
	if message == nil || apis[c.key].scope == byRequest {
		return message != nil && r.Topic == ""
	}
	return len(c.selector(r).find(message)) > 0
}

func (c *call) selector(r Rule) selector { return selector{r, apis[c.key].scope, c.topicName} }

func (c *call) request() any {
	req := c.key.Request()
	req.SetVersion(c.Version)
	if req.ReadFrom(c.Body) != nil {
		return nil // the node refuses it
	}
	return req
}

func (c *call) newResponse() kmsg.Response {
	resp := c.key.Response()
	resp.SetVersion(c.Version)
	return resp
}

func (c *call) response() (kmsg.Response, error) {
	body, err := c.Reply.Bytes()
	if err != nil {
		return nil, err
	}
	resp := c.newResponse()
	return resp, resp.ReadFrom(body)
}

func (c *call) reply(resp kmsg.Response) {
	c.Reply.Reset()
	c.Reply.SetFlexible(resp.IsFlexible())
	c.Reply.SetBuf(resp.AppendTo(c.Reply.Buf()))
}

// thenEdit has the node do the work. An error of edit closes the connection in place of the response.
func (c *call) thenEdit(edit func() error) {
	c.Intercept(c.next, func() {
		if err := edit(); err != nil {
			c.Conn.Abort(err)
		}
	})
}

// onlyReads is false for a Metadata request that names topics, because that may create them.
func (c *call) onlyReads() bool {
	if c.key != kmsg.Metadata {
		return apis[c.key].reads
	}
	req, ok := c.request().(*kmsg.MetadataRequest)
	return !ok || len(req.Topics) == 0
}

func (c *call) dispatch() {
	if c.onlyReads() {
		c.thenEdit(c.strikeRead)
		return
	}
	rule, err := c.choose(c.request)
	switch {
	case err != nil:
		c.Close(err)
	case rule == nil:
		c.next.Dispatch(c.Call)
	case rule.Do == Disconnect:
		c.Close(errDropped)
	case rule.Do == Fail && !slices.Contains(afterWork, rule.refusal(c.key)):
		c.refuse(*rule)
	default:
		c.thenEdit(func() error { return c.strikeResponse(*rule) })
	}
}

func (c *call) strikeRead() error {
	var decodeErr error
	rule, err := c.choose(func() (resp any) {
		if resp, decodeErr = c.response(); decodeErr != nil {
			return nil
		}
		return resp
	})
	if err := errors.Join(err, decodeErr); err != nil || rule == nil {
		return err
	}
	return c.strikeResponse(*rule)
}

// strikeResponse applies a rule to a request whose work is done.
func (c *call) strikeResponse(r Rule) error {
	switch r.Do {
	case Delay:
		c.waitWhile(c.Conn.Disconnected(), r, time.After(time.Duration(r.Ms)*time.Millisecond))
		return nil
	case Disconnect, LoseResponse:
		return errDropped
	}
	resp, err := c.response()
	if err != nil {
		return err
	}
	if apis[c.key].scope == byRequest {
		failWhole(resp, r.refusal(c.key))
	} else {
		failed, _ := c.selector(r).remove(resp)
		addFailures(resp, failed, r.refusal(c.key))
	}
	c.reply(resp)
	return nil
}

// refuse fails the covered parts of a request without their work. The node gets the rest.
func (c *call) refuse(r Rule) {
	req, resp, failure := c.request().(kmsg.Request), c.newResponse(), r.refusal(c.key)
	if apis[c.key].scope == byRequest {
		failWhole(resp, failure)
		c.reply(resp)
		c.Done()
		return
	}
	failed, isLeft := c.selector(r).remove(req)
	c.Body = req.AppendTo(nil)
	if produce, ok := req.(*kmsg.ProduceRequest); ok && produce.Acks == 0 {
		c.next.Dispatch(c.Call)
		c.Conn.Abort(errDropped) // as Kafka does, because there is no response
		return
	}
	if !isLeft && c.key != kmsg.Metadata { // which also lists the brokers
		addFailures(resp, failed, failure)
		c.reply(resp)
		c.Done()
		return
	}
	c.thenEdit(func() error {
		resp, err := c.response()
		if err == nil {
			addFailures(resp, failed, failure)
			c.reply(resp)
		}
		return err
	})
}
