package image

import (
	"slices"
	"time"

	"ottla/controller/record"
	"ottla/internal/meta/fitness"
	"ottla/protocol"
)

// Unfit returns why a broker, or one of its log directories, has stepped aside. It is nil if none has.
func (i *Image) Unfit(id protocol.BrokerID) *fitness.Mark {
	if b := i.Broker(id); b != nil {
		return b.Unfit
	}
	return nil
}

// UnfitFor is Unfit if the mark applies to the broker's replica of p, and otherwise nil.
func (i *Image) UnfitFor(p *Partition, id protocol.BrokerID) *fitness.Mark {
	mark := i.Unfit(id)
	if mark == nil {
		return nil
	}
	if at := slices.Index(p.Replicas, id); at < 0 || !mark.Covers(p.Directories[at]) {
		return nil
	}
	return mark
}

// HasUnfit reports whether a broker that is in service has stepped aside.
func (i *Image) HasUnfit() bool {
	return slices.ContainsFunc(i.brokers, func(b *Broker) bool { return b.Unfit != nil && b.Active() })
}

// StoresNothing reports whether a broker's replicas get no records: it is fenced, or its disk is stalled.
func (b *Broker) StoresNothing() bool {
	return b.Fenced || (b.Unfit != nil && b.Unfit.Cause == fitness.DiskStalled && !b.Unfit.Recovering)
}

// SetUnfit writes a mark into a registration that has none. A nil mark changes nothing.
func SetUnfit(k *record.BrokerRegistration, mark *fitness.Mark) {
	if mark == nil {
		return
	}
	k.UnfitCause, k.UnfitSinceMs, k.UnfitRecovering = int32(mark.Cause), mark.SinceMs, mark.Recovering
	k.UnfitMicros, k.UnfitPeerMicros = mark.Latency.Microseconds(), mark.PeerLatency.Microseconds()
	k.UnfitDirectories = idBytes(mark.Directories)
	for _, id := range mark.Unreached {
		k.UnfitUnreached = append(k.UnfitUnreached, int32(id))
	}
}

func unfitOf(k *record.BrokerRegistration) *fitness.Mark {
	if k.UnfitCause == 0 {
		return nil
	}
	mark := &fitness.Mark{
		Cause: fitness.Cause(k.UnfitCause), Directories: directoryIDs(k.UnfitDirectories),
		Latency:     time.Duration(k.UnfitMicros) * time.Microsecond,
		PeerLatency: time.Duration(k.UnfitPeerMicros) * time.Microsecond,
		SinceMs:     k.UnfitSinceMs, Recovering: k.UnfitRecovering,
	}
	for _, id := range k.UnfitUnreached {
		mark.Unreached = append(mark.Unreached, protocol.BrokerID(id))
	}
	return mark
}
