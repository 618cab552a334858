package throwaway

// This file chooses the ports, listeners and security of a Cluster's nodes.

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"net"
	"path/filepath"
	"strconv"
	"strings"

	"ottla/internal/admin/setup"
	"ottla/protocol/sasl"
)

const (
	listenersKey   = "listeners"
	advertisedKey  = "advertised.listeners"
	protocolsKey   = "listener.security.protocol.map"
	interBrokerKey = "inter.broker.listener.name"
	superUsersKey  = "super.users"
)

// Security is the login of the super user that Options.Secure creates.
type Security struct {
	CAFile    string `json:"ca_file"`
	Mechanism string `json:"mechanism"`
	Username  string `json:"username"`
	Password  string `json:"password"`
}

// hasNodeListener reports whether the nodes reach each other on a listener that clients do not use.
func (o *Options) hasNodeListener() bool { return o.Secure || len(o.Advertise) > 0 }

// check refuses what contradicts the cluster's own choices, and moves the property "port" into Port.
func (o *Options) check() error {
	refuse := func(applies bool, reason string, names ...string) error {
		for _, name := range names {
			if _, isSet := o.Properties[name]; isSet && applies {
				return fmt.Errorf("remove the setting %s: %s", name, reason)
			}
		}
		return nil
	}
	err := cmp.Or(
		refuse(true, "--nodes chooses each node's id and HTTP port", "node.id", "broker.id", "ottla.registry.address"),
		refuse(len(o.Nodes) > 1, "several nodes take --port and --advertise", listenersKey, advertisedKey, "port"),
		refuse(o.Port != 0, "--port chooses the port", listenersKey, "port"),
		refuse(o.hasNodeListener(), "--secure and --advertise choose the listeners",
			listenersKey, advertisedKey, interBrokerKey, "security.inter.broker.protocol"),
		refuse(strings.Contains(o.Properties[listenersKey]+",", ":0,"),
			"port 0 would change with each restart, and a free port is the default", listenersKey),
	)
	if err != nil {
		return err
	}
	if port := o.Properties["port"]; port != "" && o.Properties[listenersKey] == "" { // as in Kafka, listeners wins
		if o.Port, err = strconv.Atoi(strings.TrimSpace(port)); err != nil {
			return fmt.Errorf("invalid port %q: use a number", port)
		}
	}
	delete(o.Properties, "port")
	if highest := math.MaxUint16 + 1 - len(o.Nodes); o.Port < 0 || o.Port > highest {
		return fmt.Errorf("invalid port %d: use 1 to %d", o.Port, highest)
	}
	return o.checkAdvertise()
}

func (o *Options) checkAdvertise() error {
	if len(o.Advertise) > 0 && len(o.Advertise) != len(o.Nodes) {
		return fmt.Errorf("--advertise needs one address for each node: it has %d for %d",
			len(o.Advertise), len(o.Nodes))
	}
	seen := map[string]bool{}
	for _, address := range o.Advertise {
		host, port, splitErr := net.SplitHostPort(address)
		number, portErr := strconv.ParseUint(port, 10, 16)
		if errors.Join(splitErr, portErr) != nil || host == "" || number == 0 || seen[address] {
			return fmt.Errorf("invalid --advertise %q: give each node a HOST:PORT of its own", address)
		}
		seen[address] = true
	}
	return nil
}

// reservePorts completes the addresses of the nodes. Fixed ports come first, so that no free port is one of them.
func (c *Cluster) reservePorts(o Options) (err error) {
	reserve := func(address *string, port int) {
		if *address == "" && err == nil {
			*address, err = c.reserve(port)
		}
	}
	if o.Port != 0 {
		for i, n := range c.Nodes {
			reserve(&n.Kafka, o.Port+i)
		}
	}
	for _, n := range c.Nodes {
		reserve(&n.HTTP, 0)
		if o.Properties[listenersKey] == "" { // otherwise the node reports its address
			reserve(&n.Kafka, 0)
		}
		if o.hasNodeListener() {
			reserve(&n.interBroker, 0)
		} else {
			n.interBroker = n.Kafka
		}
	}
	return err
}

// setProperties gives each node the user's properties and the cluster's own.
func (c *Cluster) setProperties(o Options) error {
	shared, clientListener := map[string]string{}, "PLAINTEXT"
	maps.Copy(shared, o.Properties)
	if o.Secure {
		clientListener = "CLIENT"
		if err := c.secure(shared, o.Advertise); err != nil {
			return err
		}
	} else if o.hasNodeListener() {
		shared[protocolsKey] = cmp.Or(shared[protocolsKey], "PLAINTEXT:PLAINTEXT") + ",NODES:PLAINTEXT"
		shared[interBrokerKey] = "NODES"
	}
	if shared["authorizer.class.name"] != "" && !o.Secure { // a Member acts as a super user
		shared[superUsersKey] = strings.TrimPrefix(shared[superUsersKey]+";User:ottla-throwaway", ";")
	}
	for i, n := range c.Nodes {
		n.Properties = maps.Clone(shared)
		if !o.hasNodeListener() {
			continue
		}
		advertised := n.Kafka
		if len(o.Advertise) > 0 {
			advertised = o.Advertise[i]
		}
		n.Properties[listenersKey] = fmt.Sprintf("%s://%s,NODES://%s", clientListener, n.Kafka, n.interBroker)
		n.Properties[advertisedKey] = fmt.Sprintf("%s://%s,NODES://%s", clientListener, advertised, n.interBroker)
	}
	return nil
}

// secure adds the properties of `ottla security init`.
func (c *Cluster) secure(properties map[string]string, advertised []string) error {
	const user = "admin"
	hosts := []string{"localhost", "127.0.0.1"}
	for _, address := range advertised {
		host, _, _ := net.SplitHostPort(address) // checkAdvertise has parsed it
		hosts = append(hosts, host)
	}
	made, err := setup.Directory{Path: filepath.Join(c.dir.Path, "security"), Days: 365}.InitShared(user, hosts)
	if err != nil {
		return fmt.Errorf("cannot create the certificates: %w", err)
	}
	for name, value := range made.Properties {
		switch given, isSet := properties[name]; {
		case !isSet:
			properties[name] = value
		case name == superUsersKey:
			properties[name] = value + ";" + given
		case name != "connections.max.reauth.ms":
			return fmt.Errorf("remove the setting %s: --secure chooses it", name)
		}
	}
	c.security = &Security{CAFile: made.CAFile, Mechanism: sasl.ScramSHA512, Username: user, Password: made.Password}
	return nil
}

// addTo completes the settings of clients. Java's serializers read the registry's login from the same map.
func (s *Security) addTo(settings ClientSettings) {
	maps.Copy(settings.Librdkafka, map[string]string{
		"security.protocol": "SASL_SSL", "ssl.ca.location": s.CAFile,
		"sasl.mechanism": s.Mechanism, "sasl.username": s.Username, "sasl.password": s.Password,
	})
	maps.Copy(settings.Java, map[string]string{
		"security.protocol": "SASL_SSL", "ssl.truststore.type": "PEM", "ssl.truststore.location": s.CAFile,
		"sasl.mechanism": s.Mechanism,
		"sasl.jaas.config": fmt.Sprintf("%s required username=%q password=%q;",
			sasl.ScramModule, s.Username, s.Password),

		"basic.auth.credentials.source": "USER_INFO", "basic.auth.user.info": s.Username + ":" + s.Password,
	})
}
