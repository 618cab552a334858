package listener

import (
	"errors"
	"net"
	"slices"
	"strconv"
	"strings"

	"ottla/protocol/config"
)

// The names of the settings that this package reads.
const (
	listenersKey     = "listeners"
	advertisedKey    = "advertised.listeners"
	protocolMapKey   = "listener.security.protocol.map"
	controllersKey   = "controller.listener.names"
	interBrokerKey   = "inter.broker.listener.name"
	interProtocolKey = "security.inter.broker.protocol"
	earlyStartKey    = "early.start.listeners"
)

const (
	plaintext     = "PLAINTEXT"
	settingPrefix = "listener.name."
)

// endpoint is an entry of listeners or advertised.listeners.
type endpoint struct {
	name string // upper case
	host string // without brackets; empty is every interface
	port uint16
}

func (e endpoint) address() string { return net.JoinHostPort(e.host, strconv.Itoa(int(e.port))) }

// settings are a node's properties with the protocol map parsed.
type settings struct {
	properties map[string]string
	protocols  map[string]string // listener name to security protocol, both upper case
}

// parseSettings returns usable settings even with an error: they lack the malformed map entries.
func parseSettings(properties map[string]string) (settings, error) {
	s := settings{properties, map[string]string{}}
	value := strings.TrimRight(properties[protocolMapKey], ", \t") // Kafka allows trailing commas here
	if value == "" {
		return s, nil
	}
	var failed []error
	spelling := map[string]string{}
	for entry := range strings.SplitSeq(value, ",") {
		colon := strings.LastIndexByte(entry, ':')
		written := strings.TrimSpace(entry[:max(colon, 0)])
		name, protocol := strings.ToUpper(written), strings.ToUpper(strings.TrimSpace(entry[colon+1:]))
		switch other, seen := spelling[name]; {
		case name == "":
			failed = append(failed, s.refuse(protocolMapKey, "%q is not NAME:PROTOCOL", entry))
		case !slices.Contains(securityProtocols, protocol):
			failed = append(failed, s.refuse(protocolMapKey, "the protocol in %q is not one of %s",
				entry, strings.Join(securityProtocols, ", ")))
		case seen && other != written: // with the same spelling the last entry counts, as in Kafka
			failed = append(failed, s.refuse(protocolMapKey, "listener %s is mapped twice", name))
		default:
			s.protocols[name], spelling[name] = protocol, written
		}
	}
	return s, errors.Join(failed...)
}

// refuse is the error about one setting. If the value may hold a secret, the arguments are hidden,
// since they are parts of the value.
func (s settings) refuse(key, format string, args ...any) error {
	value := s.properties[key]
	if config.Mask(value) != value {
		for i, arg := range args {
			if _, isText := arg.(string); isText {
				args[i] = config.Hidden
			}
		}
	}
	return config.Refuse(key, value, format, args...)
}

// list is the non-empty items of a setting.
func (s settings) list(key string) []string {
	var items []string
	for item := range strings.SplitSeq(s.properties[key], ",") {
		if item = strings.TrimSpace(item); item != "" {
			items = append(items, item)
		}
	}
	return items
}

// names is the listener names, in upper case, in a setting of NAME or NAME://ADDRESS items.
func (s settings) names(key string) []string {
	names := s.list(key)
	for i, item := range names {
		name, _, _ := strings.Cut(item, "://")
		names[i] = strings.ToUpper(name)
	}
	return names
}

func (s settings) isController(name string) bool {
	return slices.Contains(s.names(controllersKey), name)
}

// protocol is a listener's security protocol, or "" if the settings give it none. A listener that the
// map omits has the protocol that it is named after. Without a map, controllers use PLAINTEXT,
// unless another listener is secured: then the operator must say so.
func (s settings) protocol(name string) string {
	switch protocol, mapped := s.protocols[name]; {
	case mapped:
		return protocol
	case slices.Contains(securityProtocols, name):
		return name
	case len(s.protocols) == 0 && s.isController(name) && !slices.ContainsFunc(s.names(listenersKey), isSecuredName):
		return plaintext
	}
	return ""
}

func isSecuredName(name string) bool { return slices.Contains(securityProtocols[1:], name) }

// route is a listener name with its protocol. A name without a protocol is PLAINTEXT.
func (s settings) route(name string) Route {
	return Route{name, Protocol(max(0, slices.Index(securityProtocols, s.protocol(name))))}
}

func (s settings) isSecured(name string) bool { return s.route(name).Protocol != Plaintext }

// endpoints parses listeners or advertised.listeners. A setting that a flag has overridden may hold
// malformed addresses, which are skipped. Its names must still have a known protocol.
func (s settings) endpoints(key string, overridden bool) ([]endpoint, error) {
	var endpoints []endpoint
	for _, entry := range s.list(key) {
		name, address, ok := strings.Cut(entry, "://")
		if !ok || name == "" {
			return nil, s.refuse(key, "%q is not NAME://HOST:PORT", entry)
		}
		name = strings.ToUpper(name)
		if s.protocol(name) == "" && !s.isController(name) {
			return nil, s.refuseUnmapped(key, name)
		}
		host, port, err := config.ParseAddress(address)
		switch {
		case err != nil && overridden:
			continue
		case err != nil:
			return nil, s.refuse(key, "%q: %w", entry, err)
		case !overridden && slices.ContainsFunc(endpoints, func(e endpoint) bool { return e.name == name }):
			return nil, s.refuse(key, "listener %s appears twice: each listener needs its own name", name)
		}
		endpoints = append(endpoints, endpoint{name, host, port})
	}
	return endpoints, nil
}

func (s settings) refuseUnmapped(key, name string) error {
	return s.refuse(key, "listener %q has no security protocol: add it to "+protocolMapKey, name)
}
