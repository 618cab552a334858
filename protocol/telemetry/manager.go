package telemetry

import (
	"container/list"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/log/batch"
	"ottla/protocol"
)

const (
	// maxInstances is how many clients a node remembers, as in Kafka. The least recently seen goes first.
	maxInstances = 16384
	// minLifetime is how long a silent client is remembered at least. Otherwise it is three intervals.
	minLifetime = time.Minute
)

// Codecs are the compression types that a push may use, in order of preference.
var Codecs = []int8{int8(batch.Zstd), int8(batch.LZ4), int8(batch.Gzip), int8(batch.Snappy)}

// InstanceID identifies a client for as long as it runs.
type InstanceID [16]byte

// String is Kafka's spelling of a UUID.
func (id InstanceID) String() string { return base64.RawURLEncoding.EncodeToString(id[:]) }

// reserved reports whether id is 0 or 1, which Kafka gives to no client.
func (id InstanceID) reserved() bool { return id == InstanceID{} || id == InstanceID{15: 1} }

// Limits bound what clients can make a node hold.
type Limits struct {
	MaxBytes  int // of one push, both before and after decompression
	MaxSeries int // of all clients together
}

// Manager answers the two telemetry requests. It is safe for concurrent use.
type Manager struct {
	Limits
	now func() time.Time

	// decoding lets one push at a time be decoded, because the decoded form can be a hundred times
	// as large. It is taken before mu.
	decoding sync.Mutex

	mu            sync.Mutex
	subscriptions subscriptions
	instances     map[instanceKey]*list.Element
	byLastUse     list.List // of *instance, the most recent first
	series        int
	dropped       int
}

// instanceKey includes the principal, so that a client that learns another's id cannot speak for it.
type instanceKey struct {
	id        InstanceID
	principal protocol.Principal
}

type instance struct {
	instanceKey
	client    Client
	selection *selection
	version   int     // of the subscriptions that selection came from
	request   Request // without its Metrics
	anyWanted bool    // request had Metrics
	expires   time.Time

	lastGet, lastPush time.Time
	mayPush           bool // the client has asked since its last push, and may push early once
	mayAsk            bool // its last push failed in a way that makes it ask again at once
	terminating       bool

	series map[string]*series
}

// NewManager returns a manager that knows no client.
func NewManager(l Limits) *Manager {
	return &Manager{Limits: l, now: time.Now, instances: map[instanceKey]*list.Element{}}
}

// Get answers GetTelemetrySubscriptions. A client without an id gets a new one. The error is
// THROTTLING_QUOTA_EXCEEDED for a client that asks again within its interval.
func (m *Manager) Get(configs Configs, c Client, id InstanceID) (InstanceID, Request, error) {
	if id == (InstanceID{}) {
		rand.Read(id[:])
		id[0] &= 0x7f // Kafka's ids do not begin with a dash
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	now := m.now()
	in, err := m.instance(configs, c, id, now)
	if err != nil {
		return id, Request{}, err
	}
	early := now.Sub(in.lastGet) < in.request.Interval || now.Sub(in.lastPush) < in.request.Interval
	if early && !in.mayAsk {
		return id, Request{}, kerr.ThrottlingQuotaExceeded
	}
	in.lastGet, in.mayPush, in.mayAsk = now, true, false
	return id, in.selection.request(id), nil
}

// Push is the content of a PushTelemetry request.
type Push struct {
	Instance     InstanceID
	Subscription int32
	Terminating  bool
	Codec        int8
	Payload      []byte // OTLP MetricsData; not kept
}

// Push answers PushTelemetry with Kafka's errors, and keeps the metrics that a subscription asks for.
func (m *Manager) Push(configs Configs, c Client, p Push) error {
	in, wanted, err := m.admit(configs, c, p)
	if err != nil || !wanted || len(p.Payload) == 0 {
		return err
	}
	m.decoding.Lock()
	defer m.decoding.Unlock()
	raw, err := batch.Decompress(p.Payload, batch.Codec(p.Codec), m.MaxBytes)
	if err != nil { // Kafka has this one code also for a payload that decompresses beyond the limit
		return protocol.Errorf(kerr.InvalidRecord, "the payload does not decompress: %v", err)
	}
	metrics, err := decode(raw)
	if err != nil {
		return err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if e := m.instances[in.instanceKey]; e != nil && e.Value == in { // it may have been evicted meanwhile
		m.store(in, metrics)
	}
	return nil
}

// admit checks a push in Kafka's order, and reports whether any metric of this client is wanted.
func (m *Manager) admit(configs Configs, c Client, p Push) (in *instance, wanted bool, err error) {
	if p.Instance.reserved() {
		return nil, false, kerr.InvalidRequest
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	now := m.now()
	if in, err = m.instance(configs, c, p.Instance, now); err != nil {
		return nil, false, err
	}
	due := in.mayPush || now.Sub(in.lastPush) >= in.request.Interval
	if due && !in.terminating {
		in.lastPush, in.mayPush = now, false
	}
	switch {
	case in.terminating:
		err = kerr.InvalidRequest
	case !due && !p.Terminating:
		err = kerr.ThrottlingQuotaExceeded
	case p.Subscription != in.request.ID:
		err = kerr.UnknownSubscriptionID
	case p.Codec < 0 || p.Codec > int8(batch.Zstd):
		err = kerr.UnsupportedCompressionType
	case len(p.Payload) > m.MaxBytes:
		err = kerr.TelemetryTooLarge
	}
	in.mayAsk = errors.Is(err, kerr.UnknownSubscriptionID) || errors.Is(err, kerr.UnsupportedCompressionType)
	if in.terminating = in.terminating || p.Terminating; in.terminating {
		in.expires = now.Add(minLifetime) // long enough for one more scrape
	}
	return in, in.anyWanted, err
}

// instance finds or creates a client's state, and brings it up to date with the subscriptions.
func (m *Manager) instance(configs Configs, c Client, id InstanceID, now time.Time) (*instance, error) {
	if err := m.subscriptions.refresh(configs); err != nil {
		return nil, err
	}
	for last := m.byLastUse.Back(); last != nil && now.After(last.Value.(*instance).expires); last = m.byLastUse.Back() {
		m.forget(last)
	}
	key := instanceKey{id, c.Principal}
	e := m.instances[key]
	if e == nil {
		if len(m.instances) == maxInstances {
			m.forget(m.byLastUse.Back())
		}
		c.ID, c.Software, c.Version = labelValue(c.ID), labelValue(c.Software), labelValue(c.Version)
		e = m.byLastUse.PushFront(&instance{instanceKey: key, client: c, version: -1})
		m.instances[key] = e
	}
	m.byLastUse.MoveToFront(e)
	in := e.Value.(*instance)
	if in.version != m.subscriptions.version {
		in.version, in.lastGet, in.lastPush = m.subscriptions.version, time.Time{}, time.Time{}
		in.selection = m.subscriptions.selectFor(id, in.client)
		in.request = in.selection.request(id)
		in.anyWanted, in.request.Metrics = len(in.request.Metrics) > 0, nil
		m.dropSeries(in, func(s *series) bool { return !in.selection.wants(s.source) })
	}
	in.expires = now.Add(max(minLifetime, 3*in.request.Interval))
	return in, nil
}

func (m *Manager) forget(e *list.Element) {
	in := m.byLastUse.Remove(e).(*instance)
	delete(m.instances, in.instanceKey)
	m.series -= len(in.series)
}

// forgetExpired removes every expired client, also those behind one with a longer interval.
func (m *Manager) forgetExpired(now time.Time) {
	for _, e := range m.instances {
		if now.After(e.Value.(*instance).expires) {
			m.forget(e)
		}
	}
}
