package replica

import (
	"ottla/log"
	"ottla/protocol"
)

// readTiered is Remote.Read. The follower of a diskless partition has no Remote, but reads the bucket too, because
// the clients in its zone take it for the leader.
func (p *Partition) readTiered(o log.ReadOptions, limit protocol.Offset, out *log.ReadResult) error {
	if p.followerReadsBucket() {
		return p.manager.tiered.readFollowed(p.log, o, limit, out)
	}
	remote, err := p.remote()
	if err != nil {
		return err
	}
	return remote.Read(o, limit, out)
}

func (p *Partition) followerReadsBucket() bool {
	return p.flags.has(servesZone) && p.follower.Load() != nil && p.manager.tiered.readFollowed != nil
}

// reviveWaiters lets fetches wait on a follower whose lists were failed when it lost the leadership. Until the next
// record they would return at once, and their consumers would spin. Offset 0 acknowledges no write.
func (p *Partition) reviveWaiters() {
	p.waiters.Advance(0, 0)
	if s := p.stable.Load(); s != nil {
		s.waiters.Advance(0, 0)
	}
}

// Replicating reports whether this replica is a follower whose leader answers it, and without errors.
func (p *Partition) Replicating() bool {
	f := p.follower.Load()
	if f == nil || !f.link.connected.Load() {
		return false
	}
	f.link.mu.Lock()
	defer f.link.mu.Unlock()
	return f.state != backingOff
}
