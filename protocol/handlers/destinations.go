package handlers

// This file keeps strangers from choosing where brokers connect to. A stranger is a client without a login on a node
// that the network can reach. The node that receives the request decides, so one open node of a cluster is no way to
// the closed ones, and what is stored already keeps working.

import (
	"cmp"
	"net"
	"net/url"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/meta/endpoint"
	mirror "ottla/internal/meta/mirror/api"
	"ottla/protocol"
	"ottla/protocol/config"
)

// addressLists are the dynamic broker configs whose entries brokers connect to.
var addressLists = []string{config.PushAllow, config.LostNodes, config.RunningOldNodes, config.StoppedOldNodes}

const strangerRefusal = "This node is open to the network, so a client without a login cannot choose where it " +
	"connects to."

// isStranger also finds the user of another node's console, whose request a closed node may get.
func (r *request) isStranger() bool {
	c := r.call.Conn
	if r.Nodes == nil || r.Nodes.OpenToAnyone == nil || r.principal() != protocol.Anonymous || isNode(r.call) {
		return false
	}
	return r.Nodes.OpenToAnyone() || c.ActsAsUser() && !c.IP().IsLoopback()
}

// checkDestinations refuses a stranger's changes that add a destination. A nil value deletes a config.
func (r *request) checkDestinations(of configResource, changes map[string]*string) error {
	if !r.isStranger() {
		return nil
	}
	img, own := r.Controller.Image(), r.Settings().Static
	const remedy = "List the destinations in " + config.PushAllow + " in the properties of each broker, such as with " +
		"`ottla serve --set " + config.PushAllow + "=HOST:PORT`, and unset the dynamic config of that name."
	for name, value := range changes {
		stored := img.Config(config.Scope(of.of), of.name)[name]
		switch {
		case value == nil || *value == stored:
		case config.Scope(of.of) == config.Broker && slices.Contains(addressLists, name):
			if isSublist(*value, stored+","+own[name]) {
				continue
			}
			if name != config.PushAllow {
				return protocol.Errorf(kerr.PolicyViolation, "%s The cluster sets %s itself.", strangerRefusal, name)
			}
			return protocol.Errorf(kerr.PolicyViolation, "%s %s", strangerRefusal, remedy)
		case config.Scope(of.of) == config.Group && name == config.PushURL:
			// The pusher checks each connection against the list in force, which has to be the operator's.
			for _, broker := range img.ConfigResources(config.Broker) {
				if !isSublist(img.Config(config.Broker, broker)[config.PushAllow], own[config.PushAllow]) {
					return protocol.Errorf(kerr.PolicyViolation, "%s %s", strangerRefusal, remedy)
				}
			}
		}
	}
	return nil
}

// isSublist reports whether each entry of one comma-separated list is in another.
func isSublist(list, of string) bool {
	entries := func(text string) []string { return strings.Fields(strings.ReplaceAll(text, ",", " ")) }
	allowed := entries(of)
	return !slices.ContainsFunc(entries(list), func(entry string) bool { return !slices.Contains(allowed, entry) })
}

// checkMirrorSource refuses a stranger's source unless the operator has listed it. A mirror's present brokers pass,
// so that its password can change.
func (r *request) checkMirrorSource(req mirror.Request) error {
	if req.Source == nil || !r.isStranger() {
		return nil
	}
	allowed, err := endpoint.ParseAllowList(r.Settings().String(config.MirrorAllow))
	if err != nil {
		return err
	}
	addresses := slices.Clone(req.Source.Brokers)
	if m := r.Controller.Image().Mirror(req.Mirror); m != nil {
		addresses = slices.DeleteFunc(addresses, func(a string) bool { return slices.Contains(m.Source.Brokers, a) })
	}
	if text := strings.TrimSpace(req.Source.Properties["sasl.oauthbearer.token.endpoint.url"]); text != "" {
		u, err := url.Parse(text)
		if err != nil {
			return protocol.Errorf(kerr.InvalidRequest, "The source's token endpoint is not a URL.")
		}
		addresses = append(addresses, net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), "443")))
	}
	if addresses = slices.DeleteFunc(addresses, allowed.Lists); len(addresses) > 0 {
		return protocol.Errorf(kerr.PolicyViolation, "%s List all of the source's brokers in the properties of each "+
			"broker, such as with `ottla serve --set %s=%.300s`.",
			strangerRefusal, config.MirrorAllow, protocol.Printable(strings.Join(addresses, ",")))
	}
	return nil
}
