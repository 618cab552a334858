package listener

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"

	"ottla/protocol/config"
)

// This file has the checks of Resolve that decide nothing.

func checkFlags(o Options) error {
	if _, _, err := net.SplitHostPort(cmp.Or(o.Listen, DefaultAddress)); err != nil {
		return fmt.Errorf("listen: %w", err)
	}
	if o.Advertise == "" {
		return nil
	}
	host, port, err := config.ParseAddress(o.Advertise)
	if err == nil {
		_, _, err = net.SplitHostPort(o.Advertise) // a flag needs the brackets around an IPv6 address
	}
	switch {
	case err != nil:
	case host == "" || port == 0:
		err = errors.New("no host, or port 0: clients could not connect to it")
	default:
		return nil
	}
	return fmt.Errorf("advertised address %s: %w", config.Mask(o.Advertise), err)
}

// checkPorts refuses two listeners on one port, unless one is IPv4 and the other IPv6.
func (r *resolver) checkPorts() error {
	for i, a := range r.listeners {
		for _, b := range r.listeners[:i] {
			if a.port != b.port || a.port == 0 || differInFamily(a.host, b.host) {
				continue
			}
			// The nodes of an ottla cluster meet where clients connect, and its files may say so.
			if a.host == b.host && (len(r.Quorum) > 1 || r.Joins) && r.isController(a.name) != r.isController(b.name) {
				continue
			}
			return r.refuse(listenersKey, "listeners %s and %s share port %d: each needs its own", b.name, a.name, a.port)
		}
	}
	return nil
}

func differInFamily(a, b string) bool {
	x, y := net.ParseIP(a), net.ParseIP(b)
	return x != nil && y != nil && (x.To4() == nil) != (y.To4() == nil)
}

// checkControllerNames holds controller.listener.names against listeners and the node's roles.
func (r *resolver) checkControllerNames() error {
	for _, written := range r.list(controllersKey) {
		name := strings.ToUpper(written)
		if !slices.Contains(r.names(listenersKey), name) {
			continue
		}
		if !r.Controller {
			return r.refuse(listenersKey, "%s is a controller listener, but process.roles has no controller", name)
		}
		// Kafka wants upper case here. Another spelling passes if listeners has the same.
		if written != name && !strings.Contains(r.properties[listenersKey], written+"://") {
			return r.refuse(controllersKey, "write %s in upper case", written)
		}
	}
	return nil
}

func (r *resolver) checkEarlyStart() error {
	for _, name := range r.names(earlyStartKey) {
		if r.named() && !slices.Contains(r.names(listenersKey), name) && !r.isController(name) {
			return r.refuse(earlyStartKey, "listener %s is in neither listeners nor "+controllersKey, name)
		}
	}
	return nil
}

// checkNothingIsLeftOpen refuses a secured listener that the settings name but the node would replace
// with a plaintext one.
func (r *resolver) checkNothingIsLeftOpen() error {
	for _, key := range []string{advertisedKey, controllersKey} {
		for i, name := range r.names(key) {
			expected := key == advertisedKey && r.Broker && !r.isController(name) ||
				key == controllersKey && r.Controller && i == 0
			if expected && r.isSecured(name) && r.find(name) == nil {
				return r.insecure(key, "listener %s uses %s, but is not in listeners", name, r.protocol(name))
			}
		}
	}
	return nil
}
