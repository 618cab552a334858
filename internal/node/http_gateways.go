package node

// This file has the rules that the gateways, which are the schema registry, the SQS API and the Iceberg catalog,
// have in common.

import "ottla/internal/httpserver"

// gatewayPolicy decides who may use a gateway that is not turned off. notChosen is the refusal of a
// node without security that waits for the operator's choice. If it is "", the node does not wait.
func (n *Node) gatewayPolicy(chosen bool, notChosen string) httpserver.Policy {
	switch {
	case n.secured() || n.static().String(httpSecurityKey) == "on":
		return httpserver.Policy{Chosen: chosen, Guard: n.sharedGuard()}
	case chosen || notChosen == "" || n.consoleGivesControl():
		return httpserver.Policy{Chosen: chosen, Anonymous: true}
	}
	return httpserver.Policy{Off: notChosen}
}

// consoleGivesControl reports whether a gateway of a node without security is on by itself. An upgrade must open
// nothing, so it is only where the console gives the same clients full control already.
func (n *Node) consoleGivesControl() bool {
	return n.http.onLoopback() && n.consoleOff() == "" && !n.static().Bool("ottla.console.read.only")
}
