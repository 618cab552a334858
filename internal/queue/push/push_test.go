package push

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/meta/lease"
	"ottla/protocol"
	"ottla/protocol/config"
)

func accept(http.ResponseWriter, *http.Request)   {}
func hang(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }

func TestOnly2xxAccepts(t *testing.T) {
	raw := func(response string) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) {
			conn, _, err := http.NewResponseController(w).Hijack()
			for text := response; err == nil; text = "and so on without an end" {
				_, err = fmt.Fprint(conn, text)
			}
		}
	}
	for problem, endpoint := range map[string]http.HandlerFunc{
		"404 Not Found":              http.NotFound,
		"redirects are not followed": http.RedirectHandler("/hush", http.StatusTemporaryRedirect).ServeHTTP,
		"did not answer within 30s":  hang,
		"without a valid HTTP":       raw("POST /hush\r\n"),
		"the connection ended":       raw("HTTP/1.1 200 OK\r\nLong: "),
		"101":                        raw("HTTP/1.1 101 x\r\nConnection: upgrade\r\nUpgrade: x\r\n\r\n"),
	} {
		inWorld(t, endpoint, func(w *world) {
			w.run(time.Minute, func() { w.backlog["q"] = 1 })
			w.expect(0, 1, problem)
		})
	}
	inWorld(t, raw("HTTP/1.1 202 Accepted\r\n\r\n"), func(w *world) {
		w.run(time.Second, func() { w.backlog["q"] = 1 })
		w.expect(1, 0, "")
	})
}

func TestARequestEndsBeforeItsLease(t *testing.T) {
	inWorld(t, hang, func(w *world) {
		w.run(time.Minute, func() { w.backlog["q"], w.leaseDelay = 1, leaseWait })
		w.run(time.Minute, func() { w.backlog["q"], w.leaseDelay = 1, 3*leaseWait })
		w.expect(0, 1, "did not answer")
	})
}

func TestARefusalCostsNoDelivery(t *testing.T) {
	inWorld(t, accept, func(w *world) {
		w.run(time.Minute, func() { w.backlog["q"], w.configs["ottla.push.allow"] = 1, "" })
		w.expect(0, 0, "does not allow a.test:80")
		w.run(time.Minute, func() { w.configs["ottla.push.allow"] = "a.test" })
		w.expect(1, 0, "")
		w.run(time.Minute, func() { w.backlog["q"], w.denial = 1, errors.New("lacks Read") })
		w.expect(1, 0, "lacks Read")
		w.run(time.Minute, func() { w.denial, w.address = nil, "10.0.0.1" })
		w.expect(1, 0, "at its address 10.0.0.1")
		if w.changes[lease.Return] != 1 || len(w.dialled) != 1 {
			w.t.Errorf("after the name has moved: changes %v, dialled %v", w.changes, w.dialled)
		}
	})
}

func TestConnectionsAreReusedUntilTheAllowListChanges(t *testing.T) {
	inWorld(t, accept, func(w *world) {
		for _, a := range []string{"10.0.0.1", "10.0.0.1", "10.0.0.2"} {
			w.run(time.Second, func() { w.backlog["q"], w.address, w.configs["ottla.push.allow"] = 1, a, a })
		}
		if w.expect(3, 0, ""); !slices.Equal(w.dialled, []string{"10.0.0.1:80", "10.0.0.2:80"}) {
			w.t.Errorf("dialled %v", w.dialled)
		}
	})
}

func TestAnOutageSparesTheBacklog(t *testing.T) {
	var status atomic.Int32
	inWorld(t, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(int(status.Load())) }, func(w *world) {
		status.Store(http.StatusServiceUnavailable)
		w.run(time.Minute, func() { w.backlog["q"], w.retries = 500, 100 })
		var failed int
		w.run(maxOutageProbePause+time.Second, func() {
			failed = w.changes[lease.Release]
			status.Store(http.StatusOK)
		})
		if w.expect(500-failed, failed, ""); failed > 40 {
			w.t.Errorf("%d deliveries were used up", failed)
		}
	})
}

func TestRetriesOfBadRecordsDoNotHoldUpGoodOnes(t *testing.T) {
	for _, fail := range []http.HandlerFunc{
		http.NotFound,
		func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusGatewayTimeout) },
		func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) },
	} {
		var requests atomic.Int32
		endpoint := func(w http.ResponseWriter, r *http.Request) {
			if requests.Add(1) <= throttleAfter || r.Header.Get("Ottla-Delivery-Count") == "2" {
				fail(w, r)
			} else {
				time.Sleep(time.Millisecond) // so that a success is the last outcome
			}
		}
		inWorld(t, endpoint, func(w *world) {
			w.run(time.Second, func() { w.backlog["q"] = throttleAfter })
			w.run(time.Second, func() { w.backlog["q"], w.retries = 100, 90 })
			w.expect(10, throttleAfter+90, "")
		})
	}
}

func TestOnlyFailuresThatMayBeTheEndpointsSlowTheQueue(t *testing.T) {
	for status, slows := range map[int]bool{http.StatusUnprocessableEntity: false, http.StatusInternalServerError: true} {
		inWorld(t, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(status) }, func(w *world) {
			w.run(time.Second, func() { w.backlog["q"] = 100 })
			if got := w.pusher.Throttled("q"); got != slows {
				w.t.Errorf("status %d: throttled is %t", status, got)
			}
			if !slows {
				w.expect(0, 100, "422")
			}
		})
	}
}

func TestABurstOfRejectedRecordsDelaysAGoodOneOnlyBriefly(t *testing.T) {
	for bad, within := range map[int]time.Duration{300: 20 * time.Second, 3000: 160 * time.Second} {
		var requests atomic.Int32
		endpoint := func(w http.ResponseWriter, _ *http.Request) {
			if int(requests.Add(1)) <= bad {
				w.WriteHeader(http.StatusBadRequest)
			}
		}
		inWorld(t, endpoint, func(w *world) {
			w.run(within, func() { w.backlog["q"] = bad + 1 })
			w.expect(1, bad, "")
		})
	}
}

func TestAnEndpointThatRejectsEverythingGetsTwentyNewRecordsASecond(t *testing.T) {
	endpoint := func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusBadRequest) }
	inWorld(t, endpoint, func(w *world) {
		w.run(time.Minute, func() { w.backlog["q"] = 5000 })
		if started := 5000 - w.backlog["q"]; started < 1000 || started > 1200 {
			w.t.Errorf("%d records were started in a minute", started)
		}
	})
}

func TestAnOutageAfterRejectionsSparesTheBacklog(t *testing.T) {
	const rejected = 200
	for _, status := range []int{401, 403, 404, 429, 500, 502, 503} {
		var requests atomic.Int32
		endpoint := func(w http.ResponseWriter, _ *http.Request) {
			if requests.Add(1) <= rejected {
				w.WriteHeader(http.StatusBadRequest)
			} else {
				w.WriteHeader(status)
			}
		}
		inWorld(t, endpoint, func(w *world) {
			w.run(time.Minute, func() { w.backlog["q"] = 5000 })
			if got := requests.Load() - rejected; got < 1 || got > 60 {
				w.t.Errorf("status %d: %d deliveries were used up in a minute", status, got)
			}
		})
	}
}

func TestLeadersDivideTheConcurrency(t *testing.T) {
	for want, leaders := range map[int][]protocol.BrokerID{16: {1, 1, -1}, 5: {1, 2, 3}, 8: {1, 0}, 0: {2, 1}} {
		inWorld(t, hang, func(w *world) {
			w.run(time.Second, func() { w.backlog["q"], w.leaders = 100, leaders })
			if got := 100 - w.backlog["q"]; got != want {
				w.t.Errorf("leaders %v: %d requests, want %d", leaders, got, want)
			}
		})
	}
}

func TestAQuickEndpointWaitsForNoLease(t *testing.T) {
	var running, most atomic.Int64
	endpoint := func(http.ResponseWriter, *http.Request) {
		most.Store(max(most.Load(), running.Add(1)))
		time.Sleep(2 * time.Millisecond)
		running.Add(-1)
	}
	inWorld(t, endpoint, func(w *world) {
		w.pusher.budget.total = 128 << 20
		// Requests that took turns with their leases would need 500 ms.
		w.run(350*time.Millisecond, func() { w.backlog["q"], w.leaseDelay = 2000, 2*time.Millisecond })
		if w.expect(2000, 0, ""); most.Load() > 16 {
			w.t.Errorf("%d requests at a time", most.Load())
		}
	})
}

func TestRecordsLeasedAheadSpendNoAttemptInAnOutage(t *testing.T) {
	var requests atomic.Int64
	endpoint := func(w http.ResponseWriter, _ *http.Request) {
		n := requests.Add(1)
		if time.Sleep(time.Millisecond); n > 160 {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	}
	inWorld(t, endpoint, func(w *world) {
		w.pusher.budget.total = 128 << 20
		w.run(20*time.Millisecond, func() { w.backlog["q"] = 1000 })
		w.locked(func() {
			if w.changes[lease.Return] == 0 || w.changes[lease.Release] > 16+throttleAfter {
				w.t.Errorf("the leases have ended with %v", w.changes)
			}
		})
	})
}

func TestRecordsLeasedAheadGoBackWhenTheEndpointHangs(t *testing.T) {
	var requests atomic.Int64
	endpoint := func(w http.ResponseWriter, r *http.Request) {
		if n := requests.Add(1); n > 160 && r.Host == "a.test" {
			hang(w, r)
		} else {
			time.Sleep(time.Millisecond)
		}
	}
	inWorld(t, endpoint, func(w *world) {
		w.pusher.budget.total = 128 << 20
		w.run(time.Second, func() { w.backlog["q"] = 1000 })
		w.locked(func() {
			if locked := 1000 - w.backlog["q"] - w.changes[lease.Accept] - w.changes[lease.Return]; locked != 16 {
				w.t.Errorf("%d records are locked", locked)
			}
		})
		w.run(2*time.Second, func() {
			w.backlog["q"], w.configs["ottla.push.concurrency"] = 100, "32"
			w.configs[config.PushURL], w.configs["ottla.push.allow"] = "http://b.test/hush", "b.test"
		})
		w.locked(func() {
			if w.changes[lease.Accept] != 160+100 {
				w.t.Errorf("the leases have ended with %v", w.changes)
			}
		})
	})
}

func TestSlowQueuesLeaveMemoryForAnother(t *testing.T) {
	var hanging atomic.Int64
	endpoint := func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Ottla-Queue") != "q" {
			hanging.Add(1)
			hang(w, r)
		}
	}
	inWorld(t, endpoint, func(w *world) {
		for i := range 10 {
			w.run(time.Second, func() { w.backlog[fmt.Sprint(i)], w.configs["ottla.push.concurrency"] = 1000, "256" })
		}
		w.run(time.Second, func() { w.backlog["q"] = 100 })
		if w.expect(100, 0, ""); hanging.Load() > minBudgetBytes/requestBytes {
			w.t.Errorf("%d requests at a time", hanging.Load())
		}
		w.run(time.Minute, func() { clear(w.backlog) })
		if len(w.pusher.queues) > 0 || w.pusher.budget.used.Held() != 0 {
			w.t.Errorf("%d queues and %d bytes are left", len(w.pusher.queues), w.pusher.budget.used.Held())
		}
	})
}

func TestRequestsCarryTheRecordSigned(t *testing.T) {
	s, _ := readSettings(config.Values{Override: map[string]string{
		config.PushURL: "http://u:p@a.test", config.PushSecret: testSecret + " " + testSecret,
	}})
	const signature = "v1,matbEmRa2c2GNf8FSeSFC7+376dmhaa9eCOM0f8BUr8=" // from PyPI's standardwebhooks
	if got := sign(s.keys, "msg_1", "1000", []byte("hello")); got != signature+" "+signature {
		t.Errorf("signed as %s", got)
	}
	d := delivery{settings: s, group: "q", topic: "t", Record: lease.Record{
		Key: []byte("a b\r\n"), Value: []byte("{}"),
		Headers: []kmsg.Header{{Key: "Authorization", Value: []byte("&\xff")}, {Key: "null"}},
	}}
	id := d.id()
	d.DeliveryCount = 2
	req, err := d.request(time.Unix(1000, 0))
	if err != nil {
		t.Fatal(err)
	}
	metadata := "ottla-delivery-count:2\nottla-headers:Authorization=%26%FF&null\nottla-key:a%20b%0D%0A\n" +
		"ottla-offset:0\nottla-partition:0\nottla-queue:q\nottla-record-id:" + req.Header.Get("Ottla-Record-Id") +
		"\nottla-timestamp:0\nottla-topic:t\n"
	for name, want := range map[string]string{
		"Webhook-Id": id, "Authorization": "Basic dTpw", "Content-Type": "application/json", "Ottla-Key": "a%20b%0D%0A",
		"Webhook-Signature": sign(s.keys, id, "1000", d.Value),
		"Ottla-Signature":   sign(s.keys, "meta_"+id, "1000", []byte(metadata)),
	} {
		if got := req.Header.Get(name); got != want {
			t.Errorf("%s is %q, want %q", name, got, want)
		}
	}
	if d.Incarnation++; d.id() == id {
		t.Error("a new record at the same offset has the same id")
	}
	d.Headers[1].Value = make([]byte, maxMetadataBytes/3)
	if _, err := d.request(time.Unix(1000, 0)); err == nil {
		t.Error("oversized headers were sent")
	}
}

func TestTheRecordIDDependsOnTheRecordAndNotOnItsLease(t *testing.T) {
	idOf := func(r lease.Record) string {
		req, err := (&delivery{Record: r, settings: &settings{url: new(url.URL)}}).request(time.Now())
		if err != nil {
			t.Fatal(err)
		}
		return req.Header.Get("Ottla-Record-Id")
	}
	if idOf(lease.Record{}) != idOf(lease.Record{Receipt: lease.Receipt{Incarnation: 5, DeliveryCount: 2, Seal: 1}}) {
		t.Error("another lease of the same record has another id")
	}
	seen := map[string]bool{}
	for _, r := range []lease.Record{
		{}, {StateID: 1}, {Receipt: lease.Receipt{Offset: 1}}, {TimestampMs: 1}, {Key: []byte("a")},
		{Value: []byte{}}, {Value: []byte("a")}, {Headers: []kmsg.Header{{Key: "a"}}},
	} {
		if seen[idOf(r)] {
			t.Errorf("%+v has the id of another record", r)
		}
		seen[idOf(r)] = true
	}
}

func TestTheNextRequestsDoNotWaitForAnOutcomeToBeStored(t *testing.T) {
	var requests atomic.Int64
	inWorld(t, func(http.ResponseWriter, *http.Request) { requests.Add(1) }, func(w *world) {
		w.run(time.Second, func() { w.backlog["q"], w.changeDelay = 20, 3*time.Second })
		if requests.Load() != 20 { // the concurrency is 16
			w.t.Errorf("%d requests before the first outcome is stored", requests.Load())
		}
		w.run(6*time.Second, func() {})
		w.expect(20, 0, "")
	})
}
