package rest

// This file has the calling end of version 0 of peer.KeyInstances, by which any node serves a consumer instance.

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/gob"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"time"

	"ottla/internal/base/async"
	"ottla/protocol"
	"ottla/protocol/audit"
)

const (
	// askTime bounds a call that waits for nothing but the network.
	askTime = 3 * time.Second
	// forwardTime covers the wait for the instance's lock, and the longest poll.
	forwardTime = 2*operationTimeout + maxPollMs*time.Millisecond + askTime
)

type callKind int

const (
	findInstance  callKind = iota + 1
	serveRequest           // of an HTTP client
	settlePoll             // says whether the client was sent a poll's records
	evictInstance          // closes it without a commit
)

// instanceCall and instanceReply travel as gob, which unlike JSON keeps names that are not UTF-8 apart.
type instanceCall struct {
	Kind        callKind
	User        audit.Client // whom the caller has authenticated
	Group, Name string
	Scope       string

	Method, URI string
	Header      http.Header
	Body        []byte

	Ticket    string // connects settlePoll with its serveRequest
	Delivered bool
}

type instanceReply struct {
	Found     bool
	Status    int
	Header    http.Header
	Body      []byte
	Unsettled bool // the instance waits for settlePoll
}

func (k instanceKey) call(kind callKind, scope string) instanceCall {
	return instanceCall{Kind: kind, User: audit.Client{Principal: k.owner}, Group: k.group, Name: k.name, Scope: scope}
}

func encodeGob(v any) ([]byte, error) {
	var b bytes.Buffer
	err := gob.NewEncoder(&b).Encode(v)
	return b.Bytes(), err
}

func (s *service) call(ctx context.Context, to protocol.BrokerID, c instanceCall) (reply instanceReply, _ error) {
	if c.Kind != serveRequest {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, askTime)
		defer cancel()
	}
	request, err := encodeGob(c)
	if err != nil {
		return reply, err
	}
	response, err := s.peers.Call(ctx, to, request)
	if err != nil {
		return reply, err
	}
	err = gob.NewDecoder(bytes.NewReader(response)).Decode(&reply)
	return reply, err
}

// search is what the other brokers have said about an instance.
type search struct {
	owner   protocol.BrokerID   // or NoBroker
	unasked []protocol.BrokerID // fenced, unreachable or silent
	silence error               // of a broker that is not fenced, and so may have the instance
}

// find asks all other brokers, and returns as soon as one has the instance.
func (s *service) find(ctx context.Context, key instanceKey, scope string) search {
	type answer struct {
		from  protocol.BrokerID
		found bool
		err   error
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	result, brokers := search{owner: protocol.NoBroker}, s.Image().Brokers()
	answers, asked := make(chan answer, len(brokers)), 0
	for _, b := range brokers {
		switch {
		case b.ID == s.ID:
		case b.Fenced:
			result.unasked = append(result.unasked, b.ID)
		default:
			asked++
			go func() {
				reply, err := s.call(ctx, b.ID, key.call(findInstance, scope))
				answers <- answer{b.ID, reply.Found, err}
			}()
		}
	}
	for range asked {
		a := <-answers
		if a.found {
			return search{owner: a.from}
		}
		if a.err != nil {
			result.unasked = append(result.unasked, a.from)
			result.silence = a.err
		}
	}
	return result
}

// evictNamesakes closes an earlier instance of the same name on a broker that has come back. Otherwise a client's
// requests would alternate between the two.
func (s *service) evictNamesakes(in *instance) {
	done := async.Map(in.unasked, func(id protocol.BrokerID) bool {
		b := s.Image().Broker(id)
		if b == nil || b.Fenced {
			return b == nil
		}
		_, err := s.call(s.reading, id, in.key.call(evictInstance, in.scope))
		return err == nil // the next heartbeat tries again
	})
	for i, evicted := range slices.Backward(done) {
		if evicted {
			in.unasked = slices.Delete(in.unasked, i, i+1)
		}
	}
}

// locate returns the other broker that has an instance, or NoBroker.
func (r *request) locate(key instanceKey) (protocol.BrokerID, error) {
	ctx := r.whileConnected()
	found := r.s.find(ctx, key, r.scope())
	if err := cmp.Or(context.Cause(ctx), found.silence); err != nil {
		return protocol.NoBroker, fmt.Errorf("cannot find the consumer instance: %w", err)
	}
	return found.owner, nil
}

// forward has the node that keeps an instance answer the request.
func (r *request) forward(key instanceKey, owner protocol.BrokerID) (err error) {
	c := key.call(serveRequest, r.scope())
	c.User, c.Method, c.URI, c.Header, c.Ticket = r.user, r.Method, r.URL.RequestURI(), r.Header.Clone(), rand.Text()
	c.Header.Del("Authorization")
	c.Header.Del("Cookie")
	c.Header.Del("Content-Encoding")
	c.Body, _, err = r.readBody(controlBytes)
	if err != nil {
		return err
	}
	ctx, cancel := r.s.cluster.UntilFenced(r.whileConnected(), owner)
	defer cancel()
	reply, err := r.s.call(ctx, owner, c)
	switch {
	case err != nil:
		r.settle(owner, c.Ticket, false)
		return fmt.Errorf("cannot reach the consumer instance: %w", err)
	case !reply.Found:
		return errNoInstance
	case reply.Unsettled:
		err := cmp.Or(r.logIn(), r.Context().Err())
		if err == nil {
			err = r.send(reply.Header.Get("Content-Type"), reply.Body)
		}
		r.settle(owner, c.Ticket, err == nil)
		return err
	}
	maps.Copy(r.w.Header(), reply.Header)
	r.begin(reply.Status, reply.Header.Get("Content-Type"))
	if len(reply.Body) > 0 {
		_, err = r.w.Write(reply.Body)
	}
	return err
}

func (r *request) settle(owner protocol.BrokerID, ticket string, delivered bool) {
	_, err := r.s.call(r.s.writing, owner, instanceCall{Kind: settlePoll, Ticket: ticket, Delivered: delivered})
	if err != nil && delivered {
		r.s.Logger.Warn("cannot confirm a forwarded REST poll, so its records may come again", "broker", owner, "error", err)
	}
}
