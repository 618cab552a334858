package setup

import (
	"fmt"
	"net"
	"net/netip"
	"path/filepath"
	"strconv"
	"strings"

	"ottla/protocol/sasl"
)

const (
	clientListener = "CLIENT"

	superUsersKey = "super.users"
	secretKey     = "ottla.cluster.secret"
	usersKey      = sasl.InitialUsersSetting
)

// shared is the settings that all nodes have in common.
type shared struct {
	admin, users, secret string
	quorumKey, quorum    string // how the node finds the others
}

// escape spells a value for a properties file.
func escape(value string) string { return strings.NewReplacer(`\`, `\\`, "\n", `\n`).Replace(value) }

func serverProperties(n Node, dir string, s shared) []byte {
	bind := "" // all interfaces, because the advertised name may be that of a load balancer or a NAT
	if ip, err := netip.ParseAddr(n.Host); n.Host == "localhost" || err == nil && ip.IsLoopback() {
		bind = n.Host
	}
	listen := func(offset int) string { return net.JoinHostPort(bind, strconv.Itoa(n.Port+offset)) }
	lines := []string{
		"# Written by `ottla security`. This file holds secrets: keep it private.",
		fmt.Sprint("node.id=", n.ID),
		s.quorumKey + "=" + s.quorum,
		"",
		"# Clients log in over TLS. Nodes need a certificate and the cluster's secret.",
		fmt.Sprintf("listeners=%s://%s,NODES://%s", clientListener, listen(0), listen(1)),
		fmt.Sprintf("advertised.listeners=%s://%s,NODES://%s", clientListener, n.address(0), n.address(1)),
		fmt.Sprintf("listener.security.protocol.map=%s:SASL_SSL,NODES:SSL", clientListener),
		"inter.broker.listener.name=NODES",
		"listener.name.nodes.ssl.client.auth=required",
		secretKey + "=" + escape(s.secret),
		"",
		"# The node loads these files again when they change.",
		"ssl.keystore.type=PEM",
		"ssl.keystore.location=" + escape(filepath.Join(dir, storeFile)),
		"ssl.truststore.type=PEM",
		"ssl.truststore.location=" + escape(filepath.Join(dir, caFile)),
		"",
		"# The initial user is created once, with the cluster. `ottla user` manages users after that.",
		"sasl.enabled.mechanisms=SCRAM-SHA-512,SCRAM-SHA-256",
		usersKey + "=" + escape(s.users),
		"# A deleted user or a changed password ends the open connections within an hour.",
		"connections.max.reauth.ms=3600000",
		"",
		"# Everything is denied until `ottla acl allow` allows it.",
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
		superUsersKey + "=" + escape(s.admin),
	}
	return []byte(strings.Join(lines, "\n") + "\n")
}

// clientProperties includes the authority's certificate, so that the file works wherever it is copied.
func clientProperties(nodes []Node, user, password string, authority []byte) []byte {
	var addresses []string
	for _, n := range nodes {
		addresses = append(addresses, n.address(0))
	}
	lines := []string{
		"# For --command-config of ottla's commands and Kafka's tools. This file holds a password.",
		"bootstrap.servers=" + strings.Join(addresses, ","),
		"security.protocol=SASL_SSL",
		"sasl.mechanism=" + sasl.ScramSHA512,
		fmt.Sprintf("sasl.jaas.config=%s required username=%q password=%q;", sasl.ScramModule, user, password),
		"ssl.truststore.type=PEM",
		"ssl.truststore.certificates=" + strings.ReplaceAll(strings.TrimSpace(string(authority)), "\n", "\\n\\\n  "),
	}
	return []byte(strings.Join(lines, "\n") + "\n")
}
