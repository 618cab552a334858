package membership

import (
	"log/slog"
	"testing"

	"ottla/controller/decide"
	"ottla/controller/image"
	"ottla/protocol"
	"ottla/protocol/config"
	"ottla/protocol/peer"
)

var quiet = slog.New(slog.DiscardHandler)

// fakeStore has the methods that a registration needs.
type fakeStore struct {
	Disks
	Epochs
	previous protocol.BrokerEpoch
}

func (s fakeStore) Directories() []protocol.DirectoryID { return nil }
func (s fakeStore) Previous() protocol.BrokerEpoch      { return s.previous }

// newTestMember returns a Member that is attached to no metadata.
func newTestMember(store fakeStore, properties map[string]string) *Member {
	self := NewSelf(protocol.RoleBroker|protocol.RoleController, protocol.NewID(), peer.Secret{}, nil)
	return NewMember(NewDiscovery(self, DiscoveryOptions{NodeID: 1, Logger: quiet}), Options{
		Disks: store, Epochs: store, Settings: func() config.Values { return config.Values{Static: properties} },
	})
}

func TestOnlyMembershipChangesWakeTheWaitingGoroutines(t *testing.T) {
	m := newTestMember(fakeStore{}, nil)
	signals := []signal{m.self.wakeRun, m.self.wakeHeartbeat, m.self.wakeStart}
	for range 2 {
		m.Published(image.Empty(), &image.Delta{Brokers: []image.BrokerChange{{}}})
		for i, s := range signals {
			if len(s) == 0 {
				t.Fatalf("a broker change did not raise signal %d", i)
			}
			<-s
		}
		m.Published(image.Empty(), &image.Delta{Topics: []image.TopicChange{{}}})
		for i, s := range signals {
			if len(s) > 0 {
				t.Fatalf("a topic change raised signal %d", i)
			}
		}
	}
}

func TestRegistrationSaysWhetherUnflushedDataWasLost(t *testing.T) {
	for _, tt := range []struct {
		durability string
		previous   protocol.BrokerEpoch
		want       int64
	}{
		{"durable", 42, 42}, {"memory", 42, 42},
		{"durable", -1, decide.CacheLost}, {"memory", -1, decide.CacheLostInMemory},
	} {
		m := newTestMember(fakeStore{previous: tt.previous}, map[string]string{"ottla.durability": tt.durability})
		if got := m.brokerRegistration().PreviousBrokerEpoch; got != tt.want {
			t.Errorf("%+v: the registration has the previous epoch %d", tt, got)
		}
	}
}
