// Package keystores holds the key stores and trust stores of a node's listeners. It combines the static
// settings with the dynamic broker configs listener.name.NAME.ssl.* (KIP-226).
//
// A node needs its stores to reach the metadata that holds those configs, and after a renewal the
// static settings may name a file that has expired or is gone. The node therefore keeps a copy of the
// configs in its first log directory. The metadata replaces the copy as soon as the node has it.
package keystores

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"path"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"ottla/controller/image"
	"ottla/internal/base/async"
	"ottla/log/checkpoint"
	"ottla/log/vfs"
	"ottla/protocol/config"
	"ottla/protocol/listener"
	"ottla/protocol/listener/certs"
)

// Options describe the node.
type Options struct {
	FS      vfs.FS
	Dir     string            // the first log directory
	Static  map[string]string // the node's properties
	Plan    listener.Plan
	Logger  *slog.Logger
	Metrics func() *certs.Metrics // called only if a store is loaded
	// Complete adds defaults from outside the properties to the settings of a TLS listener.
	Complete func(Lookup) (Lookup, error)
}

// Lookup returns the value of a setting, and false if it is not set.
type Lookup = func(name string) (string, bool)

// Set is the stores of one node. Every call of Load must come before Run, Check, Accept and
// WithoutIgnored.
type Set struct {
	o       Options
	entries []*entry
	local   *localCopy

	wanted  atomic.Pointer[map[string]string] // the dynamic configs in the metadata
	changed chan struct{}
}

// entry is a store and the listener whose settings it uses.
type entry struct {
	*certs.Store
	name       string
	route      listener.Route
	properties atomic.Pointer[map[string]string] // static and dynamic
}

// Open reads the node's copy of the dynamic configs.
func Open(o Options) (*Set, error) {
	local, err := openCopy(o.FS, o.Dir)
	if err != nil {
		return nil, err
	}
	return &Set{o: o, local: local, changed: make(chan struct{}, 1)}, nil
}

// LoadFunc is certs.NewServer or certs.NewClient.
type LoadFunc func(certs.Options) (*certs.Store, error)

// Load loads a store with the settings of a listener. name is the listener's, or that of another user
// of its settings, such as the HTTP server.
func (s *Set) Load(name string, r listener.Route, load LoadFunc) (*certs.Store, error) {
	e := &entry{name: name, route: r}
	try := func(dynamic map[string]string) (err error) {
		e.properties.Store(new(s.withStatic(dynamic)))
		lookup := func(setting string) (string, bool) { return r.Lookup(*e.properties.Load())(setting) }
		if r.Protocol.TLS() {
			if lookup, err = s.o.Complete(lookup); err != nil {
				return err
			}
		}
		e.Store, err = load(certs.Options{Name: name, Lookup: lookup, Logger: s.o.Logger, Metrics: s.o.Metrics()})
		return err
	}
	dynamic := selected(s.local.saved, func(name string) bool { return strings.HasPrefix(name, r.Prefix()) })
	err := try(dynamic)
	if err != nil && len(dynamic) > 0 {
		// The static key store lets the node start, so that the config can be corrected. The static trust
		// store is no substitute: it may trust an authority that the operator has removed.
		ofTrustStore := func(name string) bool { return strings.HasPrefix(name, r.Prefix()+"ssl.truststore.") }
		if try(selected(dynamic, ofTrustStore)) != nil {
			return nil, fmt.Errorf("%w (with the dynamic configs %s; delete %s to start with the static settings)", err,
				strings.Join(slices.Sorted(maps.Keys(dynamic)), ", "), path.Join(s.o.Dir, checkpoint.TLSConfigsName))
		}
		s.o.Logger.Error("cannot load the dynamically configured key store: using the static one",
			"listener", name, "err", err)
		e.properties.Store(new(s.withStatic(dynamic))) // the store keeps trying
		err = nil
	}
	if err != nil {
		return nil, err
	}
	s.entries = append(s.entries, e)
	return e.Store, nil
}

func (s *Set) withStatic(dynamic map[string]string) map[string]string {
	all := map[string]string{}
	maps.Copy(all, s.o.Static)
	maps.Copy(all, dynamic)
	return all
}

func selected(configs map[string]string, keep func(name string) bool) map[string]string {
	kept := maps.Clone(configs)
	maps.DeleteFunc(kept, func(name, _ string) bool { return !keep(name) })
	return kept
}

// inUse reports whether a dynamic config is a store setting of one of the node's TLS listeners.
func (s *Set) inUse(name string) bool {
	return slices.ContainsFunc(s.entries, func(e *entry) bool { return e.owns(name) })
}

func (e *entry) owns(name string) bool {
	d := config.ListenerSetting(name)
	return config.IsStoreSetting(name) && e.name == e.route.Name && name == e.route.Prefix()+d.Name
}

// Check returns why the node must not have the dynamic configs after. touched names the configs that
// the request sets or deletes: one that keeps its value makes the node read the file again, as in Kafka.
func (s *Set) Check(after map[string]string, touched []string) error {
	for _, name := range touched {
		if _, set := after[name]; set && config.IsStoreSetting(name) && !s.inUse(name) && s.o.Plan.Secured() {
			return fmt.Errorf("%s: this node has no TLS listener of that name, which must be in lower case", name)
		}
	}
	properties := s.withStatic(s.inForce(after))
	maps.Copy(properties, s.requested(after, touched))
	for _, e := range s.entries {
		names := slices.DeleteFunc(slices.Clone(touched), func(name string) bool { return !e.owns(name) })
		if len(names) == 0 {
			continue
		}
		lookup, err := s.o.Complete(e.route.Lookup(properties))
		if err == nil {
			err = e.CheckChange(lookup, s.isBetweenNodes(e.route))
		}
		if err != nil {
			return fmt.Errorf("cannot change %s: %w", strings.Join(names, ", "), err)
		}
	}
	return nil
}

// Accept makes the node apply a change that has passed Check, once it is in the metadata.
func (s *Set) Accept(after map[string]string, touched []string) {
	if err := s.local.accept(s.requested(after, touched)); err != nil { // a full disk must not prevent a renewal
		s.logSaveFailure(err)
	}
	s.wake() // the metadata does not change if it has these values already
}

func (s *Set) requested(after map[string]string, touched []string) map[string]string {
	return selected(after, func(name string) bool { return s.inUse(name) && slices.Contains(touched, name) })
}

// inForce returns those of the dynamic configs that override the node's properties.
func (s *Set) inForce(dynamic map[string]string) map[string]string {
	all := selected(dynamic, func(name string) bool { return s.inUse(name) && s.local.applies(name, dynamic[name]) })
	for name, value := range all {
		// With a lost cluster secret, the node's copy is the only readable one.
		if saved, ok := s.local.savedValue(name); ok && image.IsSealed(value) {
			all[name] = saved
		}
	}
	return all
}

// WithoutIgnored removes the dynamic configs for the node's stores that are not in force.
func (s *Set) WithoutIgnored(v config.Values) config.Values {
	own := v.DynamicBroker
	v.DynamicBroker = selected(own, func(name string) bool { return !s.inUse(name) || s.local.applies(name, own[name]) })
	v.DynamicDefault = selected(v.DynamicDefault, func(name string) bool { return !s.inUse(name) })
	return v
}

func (s *Set) isBetweenNodes(r listener.Route) bool {
	return r == s.o.Plan.InterBroker || r == s.o.Plan.Quorum ||
		slices.ContainsFunc(s.o.Plan.Listeners, func(l listener.Listener) bool { return l.Route == r && l.Controller })
}

// Update passes the node's dynamic broker configs to Run. It does not block, and only reads the map.
func (s *Set) Update(dynamic map[string]string) {
	if previous := s.wanted.Swap(&dynamic); previous == nil || !maps.Equal(*previous, dynamic) {
		s.wake()
	}
}

func (s *Set) wake() { async.Signal(s.changed) }

// saveRetry is the time between attempts to write the copy, for example on a full disk.
const saveRetry = 10 * time.Second

// Run reloads the stores when their files or their dynamic configs change, until ctx ends.
func (s *Set) Run(ctx context.Context) error {
	var watching sync.WaitGroup
	defer watching.Wait()
	for _, e := range s.entries {
		watching.Go(func() { e.Watch(ctx) })
	}
	var retry <-chan time.Time
	var logged map[string]string
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-s.changed:
		case <-retry:
		}
		wanted := s.wanted.Load()
		if wanted == nil {
			continue
		}
		dynamic := selected(*wanted, config.IsStoreSetting)
		inForce := s.inForce(dynamic)
		if !maps.Equal(dynamic, logged) {
			logged = dynamic
			s.logConfigs(dynamic, inForce)
		}
		if err := s.apply(inForce); err != nil {
			s.logSaveFailure(err)
			retry = time.After(saveRetry)
		}
	}
}

func (s *Set) logSaveFailure(err error) {
	s.o.Logger.Error("cannot save the dynamic TLS configs: a restart would begin with the previous ones", "err", err)
}

// logConfigs logs no values, because they can be passwords.
func (s *Set) logConfigs(dynamic, inForce map[string]string) {
	for _, name := range slices.Sorted(maps.Keys(dynamic)) {
		switch _, applied := inForce[name]; {
		case applied && !s.local.hasAccepted(name, dynamic[name]):
			s.o.Logger.Warn(name + " overrides the properties of this node, which has started with an empty " +
				"directory: if the value is out of date, unset it")
		case applied:
			s.o.Logger.Info("a dynamic config takes precedence over the node's properties", "config", name)
		case s.inUse(name):
			s.o.Logger.Warn(name + " has no effect, because an earlier release has stored it or " +
				checkpoint.TLSConfigsName + " was deleted: set it again, or unset it")
		default:
			s.o.Logger.Warn(name + " has no effect: this node has no TLS listener of that name")
		}
	}
}

// apply saves the configs first, so that a node that serves the new certificate also restarts with it.
func (s *Set) apply(dynamic map[string]string) error {
	err := s.local.save(dynamic)
	properties := s.withStatic(dynamic)
	for _, e := range s.entries {
		e.properties.Store(&properties)
		e.Reload()
	}
	return err
}
