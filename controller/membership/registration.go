package membership

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/decide"
	"ottla/controller/image"
	"ottla/internal/base/retry"
	"ottla/protocol"
)

// retryDelay is the pause before the node repeats one of its own requests.
const retryDelay = 100 * time.Millisecond

// RegisterBroker registers this incarnation and waits until the controller has unfenced it.
//
// The session of the previous incarnation may last a little longer. A session that outlasts
// heartbeatTiming.registrationTimeout belongs to another running process. That time counts only
// while one active controller keeps refusing; see refusals.
func (m *Member) RegisterBroker(ctx context.Context) error {
	var refused refusals
	for {
		sent := time.Now()
		epoch, err := m.registerOnce(ctx)
		if err == nil {
			m.epoch.Store(epoch)
			m.o.Epochs.Registered(protocol.BrokerEpoch(epoch))
			m.self.Wake()
			return m.awaitUnfenced(ctx)
		}
		duplicate := errors.Is(err, kerr.DuplicateBrokerRegistration)
		img := m.image()
		refused.note(refusal{err: err, sent: sent, controller: img.ControllerID(), term: img.Term()})
		switch {
		case errors.Is(err, kerr.NotController), errors.Is(err, kerr.RequestTimedOut):
		case duplicate && refused.outlasting(m.timing.registrationTimeout()) == nil:
		case duplicate:
			return fmt.Errorf("register: another process runs as node %d, or that node id belongs to another "+
				"log directory: %w", m.id, err)
		case errors.Is(err, kerr.UnsupportedVersion):
			return fmt.Errorf("register: the cluster has finalized a feature level that this version does not "+
				"support; upgrade this node: %w", err)
		default:
			return fmt.Errorf("register: %w", err)
		}
		if !retry.Sleep(ctx, retryDelay) {
			return fmt.Errorf("register: %w", errors.Join(ctx.Err(), err))
		}
	}
}

func (m *Member) registerOnce(ctx context.Context) (epoch int64, err error) {
	req := m.brokerRegistration()
	resp, err := m.submit(ctx, req)
	if err != nil {
		return -1, err
	}
	if id := decide.StoreToInherit(resp.(*kmsg.BrokerRegistrationResponse)); id != "" && m.o.Inherit != nil {
		if err := m.inherit(ctx, id); err != nil {
			return -1, err
		}
		return m.registerOnce(ctx)
	}
	if id := decide.RequiredStore(resp.(*kmsg.BrokerRegistrationResponse)); id != "" && m.o.CheckStore != nil {
		if err := m.o.CheckStore(ctx, id); err != nil {
			return -1, err
		}
		req = m.brokerRegistration()
		decide.SetSeenStore(req, id)
		if resp, err = m.submit(ctx, req); err != nil {
			return -1, err
		}
	}
	m.timing.adopt(decide.SessionTimeout(resp), m.logger)
	r := resp.(*kmsg.BrokerRegistrationResponse)
	return r.BrokerEpoch, kerr.ErrorForCode(r.ErrorCode)
}

func (m *Member) inherit(ctx context.Context, storeID string) error {
	req, err := m.o.Inherit(ctx, storeID)
	if err != nil {
		return err
	}
	resp, err := m.submit(ctx, req)
	if err != nil {
		return err
	}
	if topics := resp.(*kmsg.EnvelopeResponse).ResponseData; len(topics) > 0 {
		m.logger.Warn("the recovery had missed changes to tiered or diskless topics; took their partitions, and "+
			"their storage and retention configs, from the object store", "topics", string(topics))
	}
	return nil
}

// submit has the active controller decide one of the node's own requests, and waits for the result.
func (m *Member) submit(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	type result struct {
		resp kmsg.Response
		err  error
	}
	results := make(chan result, 1)
	m.Peers.metadata.Submit(protocol.Itself, req, func(resp kmsg.Response, err error) { results <- result{resp, err} })
	select {
	case r := <-results:
		return r.resp, r.err
	case <-ctx.Done():
		return nil, ctx.Err()
	case <-m.o.Failure.Done():
		return nil, m.o.Failure.Err()
	}
}

func (m *Member) awaitUnfenced(ctx context.Context) error {
	for ; ; m.heartbeatLocally() {
		if b := m.registered(); b != nil && !b.Fenced {
			return nil
		}
		if err := m.awaitChange(ctx, "register: the broker is still fenced"); err != nil {
			return err
		}
	}
}

// AwaitControllerRegistration waits until Run has registered a controller-only node.
func (m *Member) AwaitControllerRegistration(ctx context.Context) error {
	for !m.controllerIsCurrent(m.image()) {
		if err := m.awaitChange(ctx, "register controller"); err != nil {
			return err
		}
	}
	return nil
}

// awaitChange waits for Self.Wake. operation prefixes the error if ctx ends.
func (m *Member) awaitChange(ctx context.Context, operation string) error {
	select {
	case <-ctx.Done():
		return fmt.Errorf("%s: %w", operation, ctx.Err())
	case <-m.o.Failure.Done():
		return m.o.Failure.Err()
	case <-m.self.wakeStart:
		return nil
	}
}

// registered returns the registration of this incarnation, or nil if the image has none.
func (m *Member) registered() *image.Broker {
	b := m.image().Broker(m.id)
	if b == nil || b.Incarnation != m.self.incarnation {
		return nil
	}
	return b
}

// Run keeps the registrations up to date until ctx ends. It works only when Self.Wake is called.
func (m *Member) Run(ctx context.Context) error {
	for {
		m.heartbeatLocally()
		if !m.updateRegistrations(ctx) {
			m.self.Wake()
			if !retry.Sleep(ctx, 10*retryDelay) {
				return nil
			}
		}
		select {
		case <-m.self.wakeRun:
		case <-ctx.Done():
			return nil
		}
	}
}

// updateRegistrations repeats each registration that is out of date. It returns false on a failure.
func (m *Member) updateRegistrations(ctx context.Context) bool {
	img := m.image()
	if b := m.registered(); b != nil && !m.stopping.Load() {
		if !slices.Equal(b.Endpoints, m.self.brokerEndpoints()) {
			if _, err := m.registerOnce(ctx); err != nil {
				m.logger.Debug("updating the broker registration failed; retrying", "error", err)
				return false
			}
		}
	}
	if m.Peers.quorum == nil {
		err := m.discovery.saveControllers(img)
		if err != nil {
			m.logger.Warn("saving the controller addresses failed; retrying", "error", err)
		}
		return err == nil
	}
	if m.controllerIsCurrent(img) {
		return true
	}
	err := m.registerController(ctx, "")
	if err != nil {
		m.logger.Debug("controller registration failed; retrying", "error", err)
	}
	return err == nil
}

// registerController fails the node if its broker, which has yet to register, does not see the cluster's
// object store. seenStore is the id of the store that it has seen, or "".
func (m *Member) registerController(ctx context.Context, seenStore string) error {
	req := m.Peers.controllerRegistration()
	if m.self.has(protocol.RoleBroker) && m.o.CheckStore != nil && m.Epoch() < 0 {
		decide.SetStoreSeenByController(req, seenStore)
	}
	answer, err := m.submit(ctx, req)
	if err != nil {
		return err
	}
	resp := answer.(*kmsg.ControllerRegistrationResponse)
	id := decide.StoreRequiredOfController(resp)
	if id == "" || seenStore != "" {
		return kerr.ErrorForCode(resp.ErrorCode)
	}
	if err := m.o.CheckStore(ctx, id); err != nil {
		if ctx.Err() == nil {
			m.o.Failure.Report(err)
		}
		return err
	}
	return m.registerController(ctx, id)
}

// controllerIsCurrent reports whether img has the controller registration that this node would
// send. Below metadata level 2, controllers do not register.
func (m *Member) controllerIsCurrent(img *image.Image) bool {
	if img.Offset() == protocol.NoOffset {
		return false
	}
	if img.MetadataLevel() < 2 {
		return true
	}
	c := img.Controller(m.id)
	return c != nil && c.RaftID == m.Peers.quorum.RaftID() && c.Directory == m.self.directory &&
		slices.Equal(c.Endpoints, m.self.controllerEndpoints()) && reflect.DeepEqual(c.Features, decide.Supported())
}

func (m *Member) brokerRegistration() *kmsg.BrokerRegistrationRequest {
	req := kmsg.NewPtrBrokerRegistrationRequest()
	req.Version = req.MaxVersion()
	req.BrokerID, req.ClusterID, req.IncarnationID = int32(m.id), m.Peers.clusterID, m.self.incarnation
	req.Listeners = m.self.brokerListeners()
	for name, r := range decide.Supported() {
		f := kmsg.NewBrokerRegistrationRequestFeature()
		f.Name, f.MinSupportedVersion, f.MaxSupportedVersion = name, r.Min, r.Max
		req.Features = append(req.Features, f)
	}
	settings := m.o.Settings()
	if rack := settings.String("broker.rack"); rack != "" {
		req.Rack = &rack
	}
	for _, d := range m.o.Disks.Directories() {
		req.LogDirs = append(req.LogDirs, d)
	}
	req.PreviousBrokerEpoch = int64(m.o.Epochs.Previous())
	if req.PreviousBrokerEpoch == decide.CacheLost && settings.String("ottla.durability") == "memory" {
		req.PreviousBrokerEpoch = decide.CacheLostInMemory
	}
	return req
}

func (p *Peers) controllerRegistration() *kmsg.ControllerRegistrationRequest {
	req := kmsg.NewPtrControllerRegistrationRequest()
	req.ControllerID, req.IncarnationID = int32(p.id), p.self.incarnation
	req.Listeners = p.self.controllerListeners()
	for name, r := range decide.Supported() {
		f := kmsg.NewControllerRegistrationRequestFeature()
		f.Name, f.MinSupportedVersion, f.MaxSupportedVersion = name, r.Min, r.Max
		req.Features = append(req.Features, f)
	}
	decide.SetMember(req, p.quorum.RaftID(), p.self.directory)
	return req
}
