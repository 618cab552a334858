// Package sqs serves queues through the JSON and Query protocols of Amazon SQS. This package has the HTTP side and the
// actions on messages; DESIGN.md describes the others.
package sqs

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"maps"
	"net/http"
	"strings"
	"time"

	"ottla/internal/base/usage"
	"ottla/internal/httpserver"
	"ottla/internal/queue/sqs/api"
	"ottla/internal/queue/sqs/sigv4"
	"ottla/protocol"
	"ottla/protocol/audit"
	"ottla/protocol/quota"
)

const (
	targetHeader  = "X-Amz-Target"
	targetPrefix  = "AmazonSQS."
	receiveAction = "ReceiveMessage"
	// clientID stands for every SQS client in quotas and in the audit log.
	clientID = "sqs"
	// actionTimeout is longer than a long poll, and shorter than the 30 s after which the Java SDK gives up.
	actionTimeout = 25 * time.Second
)

// Options connect a Server to its broker.
type Options struct {
	Directory api.Directory
	Sender    api.Sender
	Receiver  api.Receiver

	// LogIn finds the user of a request. It calls readBody if it needs the body for that.
	LogIn func(r *http.Request, readBody func() ([]byte, error)) (audit.Client, error)
	// Ready returns why the cluster cannot serve an action, or nil. A receive is a write, as a share fetch is.
	Ready   func(write bool) error
	Allowed func(audit.Client, protocol.Operation, protocol.Resource) bool
	// UseQuota counts bytes against a user's quota and the rate of the topic's team, and returns how long the user has to wait.
	UseQuota func(user audit.Client, kind quota.Kind, topic string, bytes int) time.Duration

	MaxBytes int64 // of all large requests and responses together
	Audit    *audit.Log
	Logger   *slog.Logger
	Metrics  *Metrics
	Usage    *usage.Table // may be nil
}

// Server answers the requests for which IsRequest is true. It has no goroutine.
type Server struct {
	o        Options
	actions  map[string]api.Action
	attempts *attempts
	// A response cannot wait for memory, so with one budget, waiting senders would starve the receivers.
	requests, responses *memory
}

// New returns a Server.
func New(o Options) *Server {
	s := &Server{
		o: o, attempts: newAttempts(int(o.MaxBytes / 8)),
		requests: newMemory(o.MaxBytes / 2), responses: newMemory(o.MaxBytes / 2),
	}
	s.actions = map[string]api.Action{
		"SendMessage":                  api.NewAction(s.sendMessage),
		"SendMessageBatch":             api.NewAction(s.sendMessageBatch),
		receiveAction:                  api.NewAction(s.receiveMessage),
		"DeleteMessage":                api.NewAction(s.changeOne(deletion)),
		"DeleteMessageBatch":           api.NewAction(s.changeBatch(deletion)),
		"ChangeMessageVisibility":      api.NewAction(s.changeOne(visibilityChange)),
		"ChangeMessageVisibilityBatch": api.NewAction(s.changeBatch(visibilityChange)),
		"PurgeQueue":                   api.NewAction(s.purgeQueue),
	}
	maps.Copy(s.actions, o.Directory.Actions())
	return s
}

// IsRequest reports whether r comes from an SQS client. An SDK may use any path: some post to the queue's URL.
func IsRequest(r *http.Request) bool {
	return r.Header.Get(targetHeader) != "" || isQueryProtocol(r)
}

func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithTimeout(r.Context(), actionTimeout)
	defer cancel()
	call := &api.Call{
		Endpoint: endpoint(r), Region: sigv4.Region(r), KeyID: sigv4.KeyID(r), Trace: r.Header.Get("X-Amzn-Trace-Id"),
	}
	response, err := s.answer(ctx, call, w, r)
	if errors.Is(err, errRequestTooLarge) { // its queue is in the body, which was not read
		call.User.Address = httpserver.Client(r.RemoteAddr).Address // a signed request has failed in its login
		err = s.refused(call, "", int(r.ContentLength), err)
	}
	name := call.Action
	if s.actions[name] == nil {
		name = "unknown"
	}
	if large, ok := response.(*receiveResponse); ok && err == nil && large.held > freeBytes {
		defer large.release()
		defer s.responses.watchTransfer(downloadTime, http.NewResponseController(w).SetWriteDeadline)()
	}
	switch {
	case err == nil:
		s.o.Metrics.count(name, http.StatusOK)
		if isQueryProtocol(r) {
			respondInXML(w, name, response)
		} else {
			respond(w, http.StatusOK, response)
		}
	case err == errSlowUpload: // it holds no memory any more, so it may finish
		_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(actionTimeout)) // fails if the client has gone
		// The timeout has cancelled the context of all requests on this connection.
		w.Header().Set("Connection", "close")
		s.o.Metrics.count(name, errSlowUpload.Status)
		refuse(w, r, errSlowUpload)
	case r.Context().Err() != nil: // the client has gone, or has closed only its side and must not read a success
		panic(http.ErrAbortHandler)
	default:
		failure := s.explain(name, err)
		s.o.Metrics.count(name, failure.Status)
		refuse(w, r, failure)
	}
}

// actionInHeader checks the method, and returns the action of a JSON request, or "" in the Query protocol.
func (s *Server) actionInHeader(r *http.Request) (string, error) {
	target := r.Header.Get(targetHeader)
	name, isSQS := strings.CutPrefix(target, targetPrefix)
	// Any page can make a browser send a GET that does not show its origin, but not with a signature.
	signedGet := r.Method == http.MethodGet && claimsSignature(r)
	switch {
	case isQueryProtocol(r) && (r.Method == http.MethodPost || signedGet):
		return "", nil
	case r.Method != http.MethodPost:
		return "", api.InvalidAction.Errorf("A request to SQS must use the method POST. The Query protocol can also " +
			"use GET, with a signature in the Authorization header.")
	case !isSQS || s.actions[name] == nil:
		return "", unknownAction(target)
	}
	return name, nil
}

// answer completes the call and runs its action.
func (s *Server) answer(ctx context.Context, c *api.Call, w http.ResponseWriter, r *http.Request) (_ any, err error) {
	if c.Action, err = s.actionInHeader(r); err != nil {
		return nil, err
	}
	body := requestBody{memory: s.requests, request: r, writer: w, poll: c.Action == receiveAction}
	defer body.release()
	read := func() ([]byte, error) { return body.read(ctx) }
	if c.User, err = s.o.LogIn(r, read); err != nil {
		return nil, err
	}
	if !httpserver.Reserve(r, c.User) {
		return nil, api.RequestThrottled.Errorf("This node has no connection left for SQS clients. Use another node, " +
			"or raise its limits of open files and memory.")
	}
	data, err := body.decode(ctx)
	if err == nil && c.Action == "" {
		err = readForm(c, r, data)
	}
	switch {
	case err != nil:
		return nil, err
	case s.actions[c.Action] == nil:
		return nil, unknownAction(c.Action)
	case c.Action == receiveAction && len(data)+len(r.URL.RawQuery) > freeBytes: // a form shows its action only now
		return nil, errPollTooLarge
	}
	write := !strings.HasPrefix(c.Action, "Get") && !strings.HasPrefix(c.Action, "List")
	if err := s.o.Ready(write); err != nil {
		return nil, err
	}
	c.User.ClientID = clientID
	c.Recheck = func() error {
		if _, err := s.o.LogIn(r, read); err != nil {
			return err
		}
		return s.o.Ready(write)
	}
	return s.actions[c.Action](ctx, c, data)
}

// countRequest counts a send or a receive for ottla top, and returns the caller's account.
func (s *Server) countRequest(c *api.Call, action int16, bytes int) *usage.Account {
	now := time.Now()
	account := s.o.Usage.Client(now, c.User.Principal.Name, clientID, c.User.Address.Addr())
	account.Request(now, action, bytes)
	return account
}

// endpoint trusts the headers, because only the client that sent them gets the result.
func endpoint(r *http.Request) string {
	if r.TLS != nil || r.Header.Get("X-Forwarded-Proto") == "https" {
		return "https://" + r.Host
	}
	return "http://" + r.Host
}

func writeHeader(w http.ResponseWriter, status int, contentType string) (requestID string) {
	requestID = newID()
	w.Header().Set("Content-Type", contentType)
	w.Header().Set("X-Amzn-Requestid", requestID)
	if status == http.StatusServiceUnavailable {
		w.Header().Set("Connection", "close") // so that a load balancer can bring the retry to another node
	}
	w.WriteHeader(status)
	return requestID
}

func respond(w http.ResponseWriter, status int, body any) {
	writeHeader(w, status, "application/x-amz-json-1.0")
	encoder := json.NewEncoder(w)
	encoder.SetEscapeHTML(false)
	_ = encoder.Encode(body) // fails only if the client has gone
}
