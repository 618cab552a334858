package cluster

import (
	"context"
	"net"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin/trashadmin"
	"ottla/internal/meta/trash"
	"ottla/protocol"
)

func (r trashRig) warnings(req trash.Request) string {
	cl := r.nodes[0].client(r.t)
	defer cl.Close()
	return strings.Join(trashadmin.Warnings(trashadmin.Foresee(r.t.Context(), cl, req)), "\n")
}

func deleting(names ...string) trash.Request { return trash.Request{Deleting: names} }

func TestAPurgeForDiskSpaceIsForeseen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := trashRig{prepareDisklessRig(t, 3)}
		r.disk.SetCapacity(512 << 20) // the trash gives way below 77 MiB, and writes end at 26 MiB
		r.startVoters()
		for _, topic := range []string{"small", "big", "live"} {
			r.createOn(0, topic, 3) // the client asks node 1
			r.put(topic, "a")
		}
		r.check(r.produceBlocks("big", 40))
		leave := func(bytes int64) {
			space, err := r.disk.Space("/data0")
			r.check(err)
			r.check(r.produceBlocks("live", int((space.Free-bytes)>>18)))
			time.Sleep(15 * time.Second)
		}
		leave(82 << 20)
		same(t, "with enough space", r.warnings(deleting("small", "big")), "")
		replace := trash.Request{Deleting: []string{"big"}, Displacement: replacing}
		matches(t, "beside a copy from the backup", r.warnings(replace), "topic big.*a disk of node 3")
		replace.ID = protocol.TopicID{1}
		same(t, "beside a topic from the trash", r.warnings(replace), "")

		leave(72 << 20)
		matches(t, "without enough", r.warnings(deleting("small", "big", "absent")),
			"^only a backup could bring topic big back: a disk of node 3 [^\n]*$")
		r.remove("small", "big")
		time.Sleep(5 * time.Second)
		r.expectTrash("small")
	})
}

func TestTopicsThatSkipTheTrashAndASilentBrokerAreForeseen(t *testing.T) {
	withTrash(t, 3, func(r trashRig) {
		r.createTopic("t", 1)
		r.createTopic("__consumer_offsets", 1)
		matches(r.t, "an internal topic", r.warnings(deleting("t", "__consumer_offsets")),
			"topic __consumer_offsets back: the trash takes no internal topic")
		cl := r.nodes[0].client(r.t, kgo.Dialer(func(ctx context.Context, network, address string) (net.Conn, error) {
			if address == r.address(2) {
				return nil, syscall.ECONNREFUSED
			}
			return r.network.Dial(ctx, network, address)
		}))
		warnings := trashadmin.Warnings(trashadmin.Foresee(r.t.Context(), cl, deleting("t")))
		matches(r.t, "a silent broker", strings.Join(warnings, "\n"), "cannot tell whether this can be undone: node 3")
	})
}

func TestAPurgeOfSeveralTopicsStopsAtOneThatIsRepeatedOrNotInTheTrash(t *testing.T) {
	withTrash(t, 1, func(r trashRig) {
		for _, topic := range []string{"a", "b", "c", "d", "e"} {
			r.createTopic(topic, 1)
			r.remove(topic)
		}
		all := r.entries()
		r.restoreOldest("")
		purge := func(entries ...trash.Entry) int {
			purged, err := trashadmin.PurgeFirst(r.t.Context(), r.nodes[0].client(r.t), entries)
			r.check(err)
			return purged
		}
		same(r.t, "up to a repetition", purge(all[1], all[2], all[1], all[3]), 2)
		same(r.t, "up to a restored topic", purge(all[3], all[0], all[4]), 1)
		r.expectTrash("e")
	})
}
