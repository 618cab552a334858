package handlers

// This file is the part of Fetch for clients that name their zone.

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/image"
	"ottla/log"
	"ottla/protocol"
)

// zoneFetch is the state of such a client's fetch.
type zoneFetch struct {
	tagged bool
	// checks has the positions about which the leaders are asked, by index into fetchCall.reads.
	checks     map[int]*forwardedQuery
	forwarding forwarding
}

// findInZone is findReplica for a tagged client. A follower that is not, or is no longer, its zone replica refuses it,
// because a client that sends no leader epoch would stay there.
func (f *fetchCall) findInZone(r *fetchRead, topic *image.Topic) (part Partition, err error) {
	index := r.asked.Index
	if part, r.asZoneReplica = f.h.zoneReplica(f.c, f.img, topic, index); r.asZoneReplica {
		return part, nil
	}
	r.staysHere = zoneOf(f.c, f.img, topic) != ""
	if r.staysHere || f.rack == "" {
		return f.h.leader(topic, true, index)
	}
	return f.findReplica(topic, index)
}

// readAsZoneReplica is Partition.Read into f.out. The replica may have left the ISR without knowing it, so only
// the leader may tell a consumer to give up its position. The result is empty until the leader has been asked,
// which needs canWait.
func (f *fetchCall) readAsZoneReplica(r *fetchRead, o *log.ReadOptions, canWait bool) error {
	topic, index := f.img.TopicByID(r.asked.ID), r.asked.Index
	epoch := topic.Partitions[index].LeaderEpoch
	if o.LastFetchedEpoch == epoch {
		o.LastFetchedEpoch = protocol.NoLeaderEpoch // it cannot diverge, and a follower learns epochs only from records
	}
	err := r.part.Read(*o, &f.out)
	atEmptyLog := o.From == f.out.Offsets.LogStart && o.From == f.out.Offsets.LogEnd
	if atEmptyLog && o.LastFetchedEpoch < epoch && errors.Is(err, kerr.OffsetOutOfRange) {
		err = nil // the consumer's epoch is checked once there is a record
	}
	if !f.out.Diverging.Found && !errors.Is(err, kerr.OffsetOutOfRange) {
		if err == nil && f.out.Size() == 0 && f.h.isCutOff(r.part) {
			return kerr.NotLeaderForPartition // the consumer might wait here for ever
		}
		return err
	}
	f.out = log.ReadResult{Offsets: f.out.Offsets}
	z, at := &f.zone, len(f.reads)-1
	if check := z.checks[at]; check != nil {
		answer, err := check.result()
		f.out.Diverging = log.Diverging{Found: err == nil, Epoch: answer.LeaderEpoch, EndOffset: answer.Offset}
		return err
	}
	if canWait {
		if z.checks == nil {
			z.checks = map[int]*forwardedQuery{}
		}
		z.checks[at] = f.h.forwardIfZoned(&z.forwarding, f.c, f.img, topic, index, leaderQuery{
			API: kmsg.Fetch, Offset: o.From, CurrentEpoch: o.CurrentEpoch, Epoch: r.asked.LastFetchedEpoch,
		})
	}
	return nil
}

// isCutOff reports whether a follower gets no more records, and cannot learn that it has left the ISR.
func (h *Handlers) isCutOff(part Partition) bool {
	return h.OutOfContact != nil && h.OutOfContact() > 0 && !part.Replicating()
}

// checkPositions asks the leaders, and makes the fetch wait for them as it would for the disk.
func (f *fetchCall) checkPositions() {
	answered := make(chan struct{})
	f.h.sendForwarded(f.zone.forwarding, 0, func() { close(answered) })
	f.found.urgent, f.found.io = true, append(f.found.io, answered)
}
