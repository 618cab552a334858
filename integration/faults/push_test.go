//go:build faults

package faults

import (
	"cmp"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/integration/faults/history"
	"ottla/protocol/queueheader"
)

func pushLeadersKilled(c *cluster) {
	l := c.messageLoad("hooks", history.Messages{Backoff: shareBackoff, KeyOrder: true})
	endpoint := httptest.NewServer(http.HandlerFunc(l.servePush))
	c.Cleanup(endpoint.Close)
	ottla, err := build("")
	c.must(err, "build")
	c.mustShell(ottla, "config", "set", "cluster", "ottla.push.allow="+endpoint.Listener.Addr().String(),
		"-b", c.nodes[0].kafka)
	c.mustShell(ottla, "queue", "create", l.topic, "--push", endpoint.URL, "--push-timeout", "3s", "--order", "key",
		"--delay", "--backoff", shareBackoff.String(), "--max-deliveries", "6", "-b", c.nodes[0].kafka)
	l.startSenders(l.produce, flakyJob, flakyJob, poisonJob)
	killInTurn([]*messageLoad{l}, l.leaderOfJobs, l.stateCoordinator, l.leaderOfJobs, c.active)
	l.judge(endpoint.Close, "dlq."+l.topic)
}

func (l *messageLoad) produce(m *history.Message) {
	r := &kgo.Record{Topic: l.topic, Key: []byte(m.Key), Value: []byte(m.Value)}
	if rand.N(20) == 0 {
		due := time.Now().UnixMilli() + rand.Int64N(1500)
		m.Due = time.UnixMilli(due).UnixNano()
		r.Headers = []kgo.RecordHeader{{Key: queueheader.DeliverAt, Value: strconv.AppendInt(nil, due, 10)}}
	}
	m.Confirmed = l.client.ProduceSync(l.Context(), r).FirstErr() == nil
}

// servePush is the endpoint. No broker confirms its answer, but the next record of the key implies that.
func (l *messageLoad) servePush(w http.ResponseWriter, req *http.Request) {
	now := time.Now().UnixNano()
	body, readErr := io.ReadAll(req.Body)
	count, err := strconv.Atoi(req.Header.Get("Ottla-Delivery-Count"))
	if err = cmp.Or(readErr, err); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	d := history.Delivery{Value: string(body), Count: int16(count), Asked: now, Received: now}
	elapse(rand.N(100 * time.Millisecond)) // so that kills find requests under way
	if d.Ack, d.Sent = ackFor(d), time.Now().UnixNano(); d.Ack != history.Accept {
		w.WriteHeader(http.StatusInternalServerError)
	}
	l.record(history.Reception{Delivery: d, ID: req.Header.Get("Webhook-Id"), Response: l.responses.Add(1)})
}
