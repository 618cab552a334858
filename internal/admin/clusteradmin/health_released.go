package clusteradmin

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/internal/admin/mirroradmin"
	"ottla/internal/admin/storageadmin"
	"ottla/internal/health"
	"ottla/internal/meta/finding"
	"ottla/internal/meta/mirror/api"
	"ottla/protocol"
	"ottla/protocol/handlers"
)

// Releases up to level 8 of ottla.metadata report only their state, and some of it only in words. This file derives
// their findings, with the same functions that later brokers call themselves.

// deriveFindings returns the findings of the earlier brokers' logs and stores, and with forAll those that one broker
// raises for the whole cluster.
func (l *layout) deriveFindings(
	ctx context.Context, cl *kgo.Client, earlier []*brokerState, forAll bool,
) (found []finding.Raised) {
	for _, b := range earlier {
		found = append(found, l.deriveFromLogs(b, time.Now())...)
	}
	isEarlier := func(id int32) bool {
		return slices.ContainsFunc(earlier, func(b *brokerState) bool { return b.id == id })
	}
	asked := slices.DeleteFunc(l.reports(), func(n admin.NodeReport) bool { return !forAll && !isEarlier(n.ID) })
	stores, silent := storageadmin.ReadStores(ctx, cl, asked)
	for _, s := range stores {
		if isEarlier(s.Node) {
			found = append(found, health.OfStore(s)...)
		}
	}
	if forAll {
		found = slices.Concat(found, health.AcrossStores(stores), deriveFromMirrors(ctx, cl, asked))
	}
	return append(found, silent...)
}

func (l *layout) deriveFromLogs(b *brokerState, now time.Time) []finding.Raised {
	repairs := l.repairsOn(b)
	for i, r := range repairs {
		repairs[i].RecordsIntact = strings.HasPrefix(r.Why, "a producer snapshot is lost")
	}
	found := health.OfRepairs(b.id, repairs)
	admin.EachReplica(b.logDirs, func(tp protocol.TopicPartition, replica *admin.ReplicaLog) {
		if failure := handlers.Uncompacted(replica); failure != nil {
			found = append(found, health.Uncompacted(b.id, tp, failure, now))
		}
	})
	return found
}

// deriveFromMirrors asks a broker whose report says that there are mirrors. The report takes the same permission.
func deriveFromMirrors(ctx context.Context, cl *kgo.Client, nodes []admin.NodeReport) (found []finding.Raised) {
	at := slices.IndexFunc(nodes, func(n admin.NodeReport) bool { return n.Report.HasMirrors })
	if at < 0 {
		return nil
	}
	resp, err := mirroradmin.AskMirror(ctx, cl.Broker(int(nodes[at].ID)), api.Request{Op: api.Describe})
	if err != nil {
		return []finding.Raised{health.UnknownMirrors(nodes[at].ID, err)}
	}
	for i := range resp.Mirrors {
		markMissed(&resp.Mirrors[i])
		found = append(found, health.OfMirror(&resp.Mirrors[i])...)
	}
	return found
}

// markMissed sets api.Finding.Missed. Such warnings begin with their partitions' names.
func markMissed(m *api.Mirror) {
	for i, f := range m.Warnings {
		isOfPartitions := f.Topic != "" && strings.HasPrefix(f.Text, f.Topic+"-")
		m.Warnings[i].Missed = f.Missed || (isOfPartitions && !strings.HasSuffix(f.Text, api.QuotaWarning))
	}
}
