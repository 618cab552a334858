package sqs

import (
	"context"
	"encoding/json"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"ottla/internal/meta/lease"
	"ottla/internal/queue/sqs/api"
	"ottla/protocol"
	"ottla/protocol/audit"
	"ottla/protocol/quota"
)

// fixture is a Server on a cluster that has the queues q and q.fifo, which share one list of records.
type fixture struct {
	*Server
	t       testing.TB
	ready   []lease.Record
	changes []lease.Change
	forgets int

	failure   error                 // of every call to the cluster but Find
	denied    protocol.ResourceType // what the user may not use
	loginErr  error
	quotaWait time.Duration
	inReceive func()
}

func newFixture(t testing.TB) *fixture {
	f := &fixture{t: t, inReceive: func() {}}
	f.Server = New(Options{
		Directory: f, Sender: f, Receiver: f, Ready: func(bool) error { return nil }, MaxBytes: 8 << 20,
		LogIn: func(*http.Request, func() ([]byte, error)) (audit.Client, error) {
			return audit.Client{Principal: protocol.Principal{Type: "User", Name: "ada"}}, f.loginErr
		},
		Allowed:  func(_ audit.Client, _ protocol.Operation, on protocol.Resource) bool { return on.Type != f.denied },
		UseQuota: func(audit.Client, quota.Kind, string, int) time.Duration { return f.quotaWait },
		Logger:   slog.New(slog.DiscardHandler), Metrics: NewMetrics(prometheus.NewRegistry()),
	})
	return f
}

func (f *fixture) Actions() map[string]api.Action                            { return nil }
func (f *fixture) Purge(context.Context, *api.Queue) error                   { return f.failure }
func (f *fixture) EnableDelays(context.Context, *api.Call, *api.Queue) error { return errNoDelays }

func (f *fixture) Forget(context.Context, *api.Call, *api.Queue) error {
	f.forgets++
	return nil
}

var errNoDelays = api.UnsupportedOperation.Errorf("no delays")

func (f *fixture) Find(_ context.Context, name string) (*api.Queue, error) {
	if name != "q" && name != "q.fifo" {
		return nil, api.ErrNoQueue
	}
	return &api.Queue{Name: name, Topic: name, FIFO: name != "q", MaxMessageBytes: api.MaxMessageBytes}, nil
}

func (f *fixture) Send(_ context.Context, _ *api.Queue, messages []api.Outgoing) (sent []api.Sent) {
	for _, m := range messages {
		sent = append(sent, api.Sent{Err: f.failure})
		f.ready = append(f.ready, lease.Record{Key: m.Key, Value: m.Value, Headers: m.Headers})
	}
	return sent
}

func (f *fixture) Receive(_ context.Context, _ *api.Queue, d lease.Demand, _ time.Duration) ([]lease.Record, error) {
	f.inReceive()
	records := f.ready[:min(d.MaxRecords, len(f.ready))]
	f.ready = f.ready[len(records):]
	return records, nil
}

func (f *fixture) Change(_ context.Context, _ *api.Queue, changes []lease.Change) (errs []error) {
	for _, c := range changes {
		f.changes, errs = append(f.changes, c), append(errs, f.failure)
	}
	return errs
}

// reply has the fields of all responses.
type reply struct {
	Type       string `json:"__type"`
	Message    string
	Messages   []incoming
	Successful []sendResult
	Failed     []batchFailure
	sendResult
}

// call sends parameters, which are JSON members with single quotes, for the queue q unless they name another.
func (f *fixture) call(action, parameters string) (r reply) {
	f.t.Helper()
	body := strings.TrimSuffix(`{'QueueUrl':'http://localhost/1/q',`+parameters, ",") + "}"
	request := httptest.NewRequest(http.MethodPost, "/", strings.NewReader(strings.ReplaceAll(body, "'", `"`)))
	request.Header.Set(targetHeader, targetPrefix+action)
	w := httptest.NewRecorder()
	f.ServeHTTP(w, request)
	if err := json.Unmarshal(w.Body.Bytes(), &r); err != nil || (w.Code == http.StatusOK) != (r.Type == "") {
		f.t.Fatalf("%s: status %d, %v: %.300s", action, w.Code, err, w.Body)
	}
	r.Type = strings.TrimPrefix(r.Type, "com.amazonaws.sqs#")
	return r
}

func (f *fixture) fails(want api.Kind, cause, action, parameters string) {
	f.t.Helper()
	if r := f.call(action, parameters); r.Type != want.Type || !strings.Contains(r.Message, cause) {
		f.t.Errorf("%s %.200s: got %s %q, want %s with %q", action, parameters, r.Type, r.Message, want.Type, cause)
	}
}

func (f *fixture) receiveOne(parameters string) incoming {
	f.t.Helper()
	r := f.call("ReceiveMessage", parameters)
	if len(r.Messages) != 1 {
		f.t.Fatalf("want one message, got %+v", r)
	}
	return r.Messages[0]
}
