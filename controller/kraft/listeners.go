package kraft

import (
	"fmt"

	"ottla/protocol"
)

// Listener is an endpoint that a broker registered.
type Listener struct {
	Name string
	// SecurityProtocol is PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL.
	SecurityProtocol string
}

var securityProtocols = map[int16]string{0: "PLAINTEXT", 1: "SSL", 2: "SASL_PLAINTEXT", 3: "SASL_SSL"}

// registerBroker reads a RegisterBrokerRecord up to its endpoints.
func (s *State) registerBroker(version uint64, f *fields) {
	broker := protocol.BrokerID(f.int32())
	if version >= 2 {
		f.int8() // is migrating from ZooKeeper
	}
	f.id()    // incarnation
	f.int64() // broker epoch
	var listeners []Listener
	n, _ := f.count(1)
	for ; n > 0 && f.err == nil; n-- {
		name := f.string()
		f.string() // host
		f.int16()  // port
		id := f.int16()
		f.skipTags()
		security, known := securityProtocols[id]
		if !known {
			security = fmt.Sprintf("security protocol %d", id)
		}
		listeners = append(listeners, Listener{Name: name, SecurityProtocol: security})
	}
	s.Listeners[broker] = listeners
}
