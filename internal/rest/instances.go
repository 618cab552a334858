package rest

// This file keeps the consumer instances of v2, which live in the memory of one node.

import (
	"context"
	"sync"
	"time"

	"ottla/internal/rest/kafka"
	"ottla/protocol"
	"ottla/protocol/sasl"
)

var errNoInstance = errorf(instanceNotFound, "Consumer instance not found. An instance exists only for its user, "+
	"until the node that created it stops, the user is deleted or the instance is idle for 5 minutes. "+
	"Other nodes find a named one only at its base_uri. Create a new one.")

type instanceKey struct {
	owner       protocol.Principal
	group, name string
}

type instanceTable struct{ sync.Map } // from instanceKey to *instance

type instance struct {
	key instanceKey
	instanceConfig
	ofSCRAMUser bool
	scope       string              // in which its name is unique, or "" if the node has chosen the name
	unasked     []protocol.BrokerID // that may have an earlier instance with this key; only tend uses it

	// lock guards the rest. It is a channel so that a wait for it can end.
	lock     chan struct{}
	consumer *kafka.Consumer
	lastUsed time.Time
	release  func()
	closed   chan struct{}
}

// answersIn reports whether a request with that scope means this instance, and not a namesake on another node.
func (in *instance) answersIn(scope string) bool { return in.scope == "" || in.scope == scope }

// addInstance takes a slot, and starts the instance's goroutine.
func (r *request) addInstance(key instanceKey, config instanceConfig) error {
	s := r.s
	release, err := s.slots.take(r.user)
	if err != nil {
		return err
	}
	config.OnSkipRisk = s.riskRecorder(key)
	consumer, err := s.cluster.NewConsumer(r.user, config.ConsumerConfig)
	if err != nil {
		release()
		return err
	}
	in := &instance{
		key: key, instanceConfig: config, lock: make(chan struct{}, 1), consumer: consumer,
		lastUsed: time.Now(), release: release, closed: make(chan struct{}), ofSCRAMUser: s.isSCRAMUser(key.owner),
	}
	if config.id != "" || config.name != "" {
		in.scope = r.scope()
	}
	if !s.running.TryRLock() {
		s.closeInstance(in)
		return errStopping
	}
	if _, exists := s.instances.LoadOrStore(key, in); exists {
		s.running.RUnlock()
		s.closeInstance(in)
		return errInstanceExists(key)
	}
	// Asking after the store means that of two nodes that create a name at once, at least one sees the other.
	others := search{owner: protocol.NoBroker}
	if in.scope != "" {
		others = s.find(r.ctx, key, in.scope)
	}
	if others.owner != protocol.NoBroker {
		s.instances.CompareAndDelete(key, in) // tend closes it
		err = errInstanceExists(key)
	}
	in.unasked = others.unasked
	go func() {
		defer s.running.RUnlock()
		for s.tend(in) {
			s.evictNamesakes(in)
		}
	}()
	return err
}

func errInstanceExists(key instanceKey) error {
	return errorf(instanceExists, "The group %s already has a consumer instance named %s.", key.group, key.name)
}

// acquire fails if the instance is closed, or ctx ends.
func (in *instance) acquire(ctx context.Context) error {
	select {
	case in.lock <- struct{}{}:
	case <-ctx.Done():
		return errorf(retriableError, "The instance is busy with another request.")
	}
	select {
	case <-in.closed:
		in.unlock()
		return errNoInstance
	default:
		return nil
	}
}

func (in *instance) unlock() { <-in.lock }

// tend waits for the next heartbeat and sends it. It reports whether the instance still exists.
func (s *service) tend(in *instance) bool {
	select {
	case <-time.After(kafka.HeartbeatInterval):
	case <-s.reading.Done():
	case <-in.closed:
	}
	if in.acquire(context.Background()) != nil {
		return false
	}
	defer in.unlock()
	ownerDeleted := in.ofSCRAMUser && !s.isSCRAMUser(in.key.owner)
	listed, _ := s.instances.Load(in.key)
	if s.reading.Err() != nil || ownerDeleted || listed != in || time.Since(in.lastUsed) > kafka.MaxPollInterval {
		s.closeInstance(in)
		return false
	}
	ctx, cancel := context.WithTimeout(s.reading, operationTimeout/3)
	defer cancel()
	if err := in.consumer.KeepAlive(ctx); err != nil { // the next poll meets the same error, and tells the client
		s.Logger.Debug("heartbeat of a REST consumer instance failed", "group", in.key.group, "cause", err)
	}
	return true
}

func (s *service) isSCRAMUser(user protocol.Principal) bool { return s.storedKeys(user.Name) != "" }

// storedKeys changes when a user's SCRAM credentials are changed or deleted.
func (s *service) storedKeys(user string) (keys string) {
	for _, m := range []sasl.ScramMechanism{sasl.SHA256, sasl.SHA512} {
		if stored := s.Image().ScramCredential(user, int8(m)); stored != nil {
			keys += string(stored.StoredKey)
		}
	}
	return keys
}

// closeInstance needs the instance's lock.
func (s *service) closeInstance(in *instance) {
	in.consumer.Close(s.writing)
	s.instances.CompareAndDelete(in.key, in)
	in.release()
	close(in.closed)
}

// ofInstance runs the requests of an instance one at a time.
func ofInstance(h func(*request, *instance) error) handler {
	return v2(func(r *request) error {
		key := instanceKey{r.user.Principal, r.PathValue("group"), r.PathValue("instance")}
		if err := r.require(protocol.OpRead, protocol.ResourceGroup, key.group); err != nil {
			return err
		}
		found, _ := r.s.instances.Load(key)
		in, ok := found.(*instance)
		if r.forwarded == nil && (!ok || !in.answersIn(r.scope())) {
			owner, err := r.locate(key)
			if err != nil {
				return err
			}
			if owner != protocol.NoBroker {
				return r.forward(key, owner)
			}
		}
		if !ok {
			return errNoInstance
		}
		if err := in.acquire(r.ctx); err != nil {
			return err
		}
		defer in.unlock()
		defer r.beginOperation()()
		in.lastUsed = time.Now()
		return h(r, in)
	})
}

// deleteInstance also deletes one whose last commit fails, and reports that.
func deleteInstance(r *request, in *instance) error {
	err := in.consumer.Unsubscribe(r.ctx)
	r.s.closeInstance(in)
	return r.done(err)
}
