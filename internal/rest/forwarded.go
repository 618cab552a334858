package rest

// This file has the answering end of version 0 of peer.KeyInstances.

import (
	"bytes"
	"context"
	"encoding/gob"
	"errors"
	"fmt"
	"net/http"
	"time"
)

// settleTime is how long an instance waits to hear that another node has sent a poll's records.
const settleTime = sendTimeout + askTime

var errUndelivered = errors.New("the forwarding node has not confirmed the response")

// answerCall also runs on a broker whose API is off, which has no instances.
func (g *Gateway) answerCall(ctx context.Context, request []byte) ([]byte, error) {
	var c instanceCall
	if err := gob.NewDecoder(bytes.NewReader(request)).Decode(&c); err != nil {
		return nil, err
	}
	s, status, _ := g.admission.Service()
	if status != 0 {
		return encodeGob(instanceReply{})
	}
	reply, err := s.answer(ctx, c)
	if err != nil {
		return nil, err
	}
	return encodeGob(reply)
}

func (s *service) answer(ctx context.Context, c instanceCall) (instanceReply, error) {
	if c.Kind == settlePoll {
		if waiting, ok := s.unsettled.LoadAndDelete(c.Ticket); ok {
			waiting.(*forwardedResponse).delivered <- c.Delivered
		}
		return instanceReply{}, nil
	}
	found, ok := s.instances.Load(instanceKey{c.User.Principal, c.Group, c.Name})
	in, _ := found.(*instance)
	ok = ok && in.answersIn(c.Scope)
	switch {
	case !ok, c.Kind == findInstance:
		return instanceReply{Found: ok}, nil
	case c.Kind == serveRequest:
		return s.serveForwarded(ctx, c)
	case c.Kind == evictInstance:
		s.instances.CompareAndDelete(in.key, in) // tend closes it
		return instanceReply{Found: true}, nil
	}
	return instanceReply{}, fmt.Errorf("unknown kind %d of a call about a consumer instance", c.Kind)
}

// serveForwarded returns when the response is ready. A poll then still holds its instance, until it is settled.
func (s *service) serveForwarded(ctx context.Context, c instanceCall) (instanceReply, error) {
	given, err := http.NewRequestWithContext(ctx, c.Method, c.URI, bytes.NewReader(c.Body))
	if err != nil {
		return instanceReply{}, err
	}
	given.Header = c.Header
	w := &forwardedResponse{
		reply: instanceReply{Found: true, Header: http.Header{}},
		ready: make(chan instanceReply, 1), delivered: make(chan bool, 1),
	}
	s.unsettled.Store(c.Ticket, w)
	go func() {
		defer s.unsettled.Delete(c.Ticket)
		s.serve(&request{Request: given, w: w, s: s, mediaType: plainJSON, user: c.User, forwarded: w})
		if !w.reply.Unsettled {
			w.ready <- w.reply
		}
	}()
	select {
	case reply := <-w.ready:
		return reply, nil
	case <-ctx.Done():
		return instanceReply{}, ctx.Err()
	}
}

// forwardedResponse is the http.ResponseWriter of a request that another node has received.
type forwardedResponse struct {
	reply     instanceReply
	ready     chan instanceReply
	delivered chan bool
}

func (w *forwardedResponse) Header() http.Header { return w.reply.Header }

func (w *forwardedResponse) WriteHeader(status int) { w.reply.Status = status }

func (w *forwardedResponse) Write(b []byte) (int, error) {
	w.reply.Body = append(w.reply.Body, b...)
	return len(b), nil
}

// deliver hands over the whole body, and returns nil once the other node has sent it to the client.
func (w *forwardedResponse) deliver(ctx context.Context, body []byte) error {
	w.reply.Body, w.reply.Unsettled = body, true
	w.ready <- w.reply
	select {
	case delivered := <-w.delivered:
		if delivered {
			return nil
		}
	case <-time.After(settleTime):
	case <-ctx.Done():
	}
	return errUndelivered
}
