package node

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"ottla/internal/feature"
	"ottla/internal/meta/report"
	"ottla/protocol"
	"ottla/protocol/server"
)

// reportUsage serves private.UsageTag.
func (n *Node) reportUsage(_ struct{}, mayDescribe feature.DescribeCheck) (report.Usage, error) {
	return n.metrics.usage.Report(time.Now(), func(topic string) bool {
		return mayDescribe(protocol.Resource{Type: protocol.ResourceTopic, Name: topic})
	}), nil
}

// maxListedName bounds a client id or a user's name in the list of connections, in bytes.
const maxListedName = 200

// clientLister serves protocol.ClientsTag, which the consoles of earlier releases send.
type clientLister struct{ server *server.Server }

func (l clientLister) answer(q report.ClientsQuery, _ feature.DescribeCheck) (report.Clients, error) {
	search := strings.ToLower(q.Search)
	matches := func(field string) bool { return strings.Contains(strings.ToLower(field), search) }
	var found []report.Connection
	for _, conn := range l.server.Clients() {
		c := describeConnection(conn)
		if slices.ContainsFunc([]string{c.Address, c.User, c.ClientID, c.Software, c.Listener}, matches) {
			found = append(found, c)
		}
	}
	slices.SortFunc(found, func(a, b report.Connection) int { return cmp.Compare(a.IdleMs, b.IdleMs) })
	listed := min(len(found), report.MaxClients)
	return report.Clients{Connections: found[:listed], Omitted: len(found) - listed}, nil
}

func describeConnection(conn *server.Conn) report.Connection {
	a := conn.Activity()
	software, version := conn.Software()
	c := report.Connection{
		Address: conn.RemoteAddr().String(), ClientID: listedName(a.ClientID), Listener: conn.Listener(),
		Software: strings.TrimSpace(software + " " + version), Requests: a.Requests, LastKey: a.LastKey,
		AgeMs: time.Since(a.Opened).Milliseconds(), IdleMs: time.Since(a.LastRequest).Milliseconds(),
	}
	if !a.LoggingIn {
		c.User = listedName(conn.Principal().Name)
	}
	return c
}

func listedName(name string) string {
	if len(name) > maxListedName {
		return name[:maxListedName] + "…"
	}
	return name
}
