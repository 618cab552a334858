package node

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"

	"ottla/controller/decide"
	"ottla/internal/base/typo"
	"ottla/internal/storage"
	"ottla/log/vfs"
	"ottla/protocol"
	"ottla/protocol/config"
	"ottla/protocol/listener"
)

// Check returns why a node with an empty data directory would refuse c. It runs the first steps of Start on a
// file system in memory and on listeners without a socket, and it dials nothing.
// With needsAdmin, LocalAdmin must work too.
func Check(ctx context.Context, c Config, needsAdmin bool) error {
	c.FS, c.ListenFunc = vfs.NewMem(), new(unboundPorts).listen
	s, err := c.resolve()
	if err != nil {
		return err
	}
	s.checkOnly = true
	n := newNode(s)
	n.host.HTTP.Listen = c.ListenFunc
	steps := append(n.settingsSteps(), n.checkListeners, n.checkNodeCertificates, n.checkNames)
	if err := n.runSteps(ctx, steps); err != nil {
		return err
	}
	if needsAdmin {
		_, err = n.LocalAdmin()
	}
	return errors.Join(err, n.close(ctx))
}

// checkComponents refuses the settings of those components that open only once the node has found its cluster.
func (n *Node) checkComponents(context.Context) error {
	var users, console, tables error
	if n.has(protocol.RoleController) {
		_, users = decide.InitialUsers(n.Properties)
	}
	if n.http != nil && n.http.console.Off == "" {
		_, console = consoleRegistry(n.static())
	}
	if n.has(protocol.RoleBroker) {
		tables = n.tables.CheckSettings(storage.BucketConfig(n.static()))
	}
	return errors.Join(users, console, tables)
}

// checkNames refuses the likely mistakes among the names that Start only warns of, because the log of a check that
// passes is seldom read. Other unknown names may be those of an earlier Kafka, or unrelated variables.
func (n *Node) checkNames(context.Context) error {
	const maxTypos = 2
	known := config.All(config.Broker)
	var mistakes []error
	for _, name := range n.unknownNames {
		isClose := func(d *config.Definition) bool { return typo.Distance(name, d.Name, maxTypos) <= maxTypos }
		if i := slices.IndexFunc(known, isClose); i >= 0 {
			mistakes = append(mistakes, fmt.Errorf("%s is not a broker setting: did you mean %s?", name, known[i].Name))
		}
	}
	for _, name := range n.topicNames {
		mistakes = append(mistakes, fmt.Errorf("%s is not a broker setting, but a topic config", name))
	}
	return errors.Join(mistakes...)
}

func (n *Node) checkListeners(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	cancel() // so that an empty advertised host is not looked up in DNS
	return n.bindListeners(ctx)
}

// checkNodeCertificates assumes that the other nodes have this node's trust store. Start does not, because theirs
// may differ.
func (n *Node) checkNodeCertificates(context.Context) error {
	if len(n.Join) == 0 {
		return nil
	}
	var failed []error
	betweenNodes := []listener.Route{n.addresses.InterBroker, n.addresses.Quorum}
	for _, l := range n.addresses.Listeners {
		if !l.Protocol.TLS() || !slices.Contains(betweenNodes, l.Route) {
			continue
		}
		host, _, _ := net.SplitHostPort(l.Advertise) // empty unless the settings name one
		if err := n.security.stores[l.Name].CheckOwn(host); err != nil {
			failed = append(failed, fmt.Errorf("listener %s: other nodes would refuse its certificate: %w", l.Name, err))
		}
	}
	return errors.Join(failed...)
}
