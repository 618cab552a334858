package node

// This file has the rules that the gateways, which are the schema registry, the SQS API and the Iceberg catalog,
// have in common.

import (
	"net/http"

	"ottla/internal/httpserver"
)

func (n *Node) gatewaysNeedLogin() bool {
	return n.secured() || n.static().String(httpSecurityKey) == "on"
}

// consoleGivesControl reports whether a gateway of a node without security is on by itself. An upgrade must open
// nothing, so it is only where the console gives the same clients full control already.
func (n *Node) consoleGivesControl() bool {
	return n.http.onLoopback() && n.consoleOff() == "" && !n.static().Bool("ottla.console.read.only")
}

// misdirected reports whether a request to a gateway without a login may come from DNS rebinding. Clients may call
// a gateway that the operator has chosen to turn on by any name. Only a browser sends Origin.
func misdirected(r *http.Request, hosts []string, chosen bool) bool {
	return (!chosen || r.Header.Get("Origin") != "") && !httpserver.KnowsHost(hosts, r.Host)
}
