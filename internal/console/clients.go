package console

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/admin"
	"ottla/internal/meta/report"
)

func clientRoutes() []route { return []route{get(Prefix+"clients", listClients)} }

type clientRow struct {
	*report.Connection
	Node int32
}

func (c clientRow) Age() time.Duration  { return time.Duration(c.AgeMs) * time.Millisecond }
func (c clientRow) Idle() time.Duration { return time.Duration(c.IdleMs) * time.Millisecond }
func (c clientRow) LastRequest() string { return kmsg.NameForKey(c.LastKey) }

func listClients(r *request) error {
	answers, err := admin.ListClients(r.ctx, r.client, strings.TrimSpace(r.arg("q")))
	if err != nil {
		return err
	}
	var rows []clientRow
	var notes []string
	for _, b := range answers {
		switch {
		case denied(b.Err):
			return admin.Cannot("list the clients", b.Err, "")
		case b.Err != nil:
			notes = append(notes, admin.BrokerAbsence(b.Broker, b.Err)+", so its clients are not listed.")
		case b.Answer.Omitted > 0:
			notes = append(notes, fmt.Sprintf("Node %d has %s, which were used less recently. A search covers them.",
				b.Broker, plural(int64(b.Answer.Omitted), "more connection")))
		}
		for i := range b.Answer.Connections {
			rows = append(rows, clientRow{&b.Answer.Connections[i], b.Broker})
		}
	}
	slices.SortFunc(rows, func(a, b clientRow) int {
		return cmp.Or(cmp.Compare(a.ClientID, b.ClientID), cmp.Compare(a.Node, b.Node), cmp.Compare(a.Address, b.Address))
	})
	return r.render(page{
		Template: "clients", Section: "clients", Title: "Clients",
		Subtitle: "The open connections of all brokers, without those of nodes and consoles.",
		Data: struct {
			listing[clientRow]
			Notes []string
		}{paged(r, sorted(r, rows, clientColumns())), notes},
	})
}
