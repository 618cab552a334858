package storage

import (
	"log/slog"
	"testing"

	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/internal/storage/bucket/buckettest"
	"ottla/protocol"
)

func TestOneBrokerRenewsTheSharedVotes(t *testing.T) {
	first, second := protocol.ID{1}, protocol.ID{2}
	img, _ := image.Empty().Apply(1, 1, []*record.Record{
		record.Of(&record.BrokerRegistration{Id: 1, IncarnationId: first[:]}),
		record.Of(&record.BrokerRegistration{Id: 2, IncarnationId: second[:]}),
	})
	for _, c := range []struct {
		own, listed protocol.ID
		votes       int
	}{{first, first, 1}, {second, second, 0}, {second, first, 1}} {
		m := buckettest.NewMemory()
		s := &Store{raw: m, writtenID: "id", o: storeOptions{
			ClusterID: "cluster", Incarnation: c.own, Logger: slog.New(slog.DiscardHandler),
			Image: func() *image.Image { return img },
		}}
		s.refresh(t.Context(), 1, []marker{{1, c.listed}})
		if len(m.Keys("writers/")) != 1 || len(m.Keys("id/")) != c.votes || len(m.Keys("generations/")) != c.votes {
			t.Errorf("%+v: wrote %q", c, m.Keys(""))
		}
	}
}
