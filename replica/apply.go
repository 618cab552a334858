package replica

import (
	"context"
	"errors"
	"log/slog"
	"math"
	"slices"

	"ottla/controller/image"
	"ottla/controller/record"
	mirror "ottla/internal/meta/mirror/state"
	"ottla/log"
	"ottla/protocol"
	"ottla/protocol/config"
)

// topicSettings is the part of a topic's configuration that is put to use here.
type topicSettings struct {
	log                log.Config    // see logConfig
	mirrored           *mirror.Topic // nil unless a mirror has created the topic
	restoring          bool          // see image.Image.Unfinished
	undo               *undo
	minInSync          int32             // see image.Image.ConfiguredMinISR
	sending, receiving throttledReplicas // replicas that are copied slowly
	// registrationIsStale says that the metadata still registers an earlier process as this broker. The leaderships
	// that it shows are that process's.
	registrationIsStale bool
}

func (m *Manager) topicSettings(img *image.Image, t *image.Topic) topicSettings {
	s := m.configuredSettings(img, t.Name)
	s.minInSync = int32(img.ConfiguredMinISR(t.Name))
	s.mirrored = img.MirroredTopic(t.ID)
	s.restoring = img.Unfinished(t.ID)
	s.undo = undoOf(img, t)
	s.log.CompactionPaused = img.InRepartition(t)
	s.log.Diskless.Pointers = img.HasPointers(t.Name)
	if img.InheritedGeneration() == image.JournalUnread { // the topic may be tiered, and have another retention
		s.keepAsTiered()
	}
	if t.Trashed != nil { // retention and compaction pause, and a merge needs the producers' last batches
		s.log.ProducerExpirationMs = math.MaxInt64 / 2
		s.log.Delete, s.log.MinCompactionLagMs = false, math.MaxInt64/2
	}
	return s
}

// keepAsTiered has a log keep all its segments, and a log start offset below them.
func (s *topicSettings) keepAsTiered() {
	s.log.Tiering, s.log.Delete = log.Tiering{Enabled: true, LocalRetentionMs: -1, LocalRetentionBytes: -1}, false
}

func (m *Manager) configuredSettings(img *image.Image, topic string) topicSettings {
	override := img.Config(config.Topic, topic)
	if override == nil && m.standard != nil {
		return *m.standard
	}
	v := m.o.Settings()
	v.DynamicDefault, v.DynamicBroker = img.Config(config.Broker, ""), img.Config(config.Broker, m.name)
	v.Override = override
	b := img.Broker(m.o.Broker)
	s := topicSettings{log: log.ConfigFrom(v), registrationIsStale: b != nil && b.Incarnation != m.o.Incarnation}
	if img.MetadataLevel() < record.LevelOfSafeDefaults {
		s.log.TrustTimestamps(v)
	}
	if override == nil {
		m.standard = &s
		return s
	}
	s.sending, s.receiving = throttledOn(m.name, v.List("leader.replication.throttled.replicas")), throttledOn(m.name, v.List("follower.replication.throttled.replicas"))
	return s
}

// Apply makes the partitions here those of img, which is d further than the image before. The first call, with the
// whole of what is known, also finds the directories that nobody knows any more. It runs on the controller's goroutine.
func (m *Manager) Apply(img *image.Image, d *image.Delta) {
	m.applying <- struct{}{}
	defer func() { <-m.applying }()
	if len(d.Configs)+len(d.Brokers) > 0 || d.Features {
		m.standard = nil
	}
	first := m.image.Load() == nil
	m.newest.Store(img)
	if first || len(d.Configs) > 0 {
		m.setRates(img)
	}
	if mark := img.Unfit(m.o.Broker); mark != nil {
		m.o.Store.SetSlow(mark.Directories)
	} else {
		m.o.Store.SetSlow(nil)
	}
	if first {
		m.o.Store.ResolveUnproven(func(f log.PartitionDir) bool { return m.belongs(img, f) })
		m.findRenames(img)
		m.removeStrays(img, func(f log.PartitionDir) bool { return m.renames.pending[f.ID] == nil })
	}
	for i := range d.Topics {
		if c := &d.Topics[i]; c.New == nil {
			m.deleteTopic(c.Old)
			m.abandonRename(img, c.Old.ID)
		} else if c.Renamed() {
			m.beginRename(c.Old)
		}
	}
	waits := func(c image.TopicChange) bool { return c.New != nil && c.New.Trashed == nil && m.renames.blocks(c.New) }
	if len(m.renames.pending) > 0 && (first || slices.ContainsFunc(d.Topics, waits)) {
		m.renameNow(img)
	}
	for i := range d.Topics {
		if c := &d.Topics[i]; c.New != nil {
			m.updateTopic(img, c.Old, c.New, nil)
		}
	}
	if !first {
		m.reconfigure(img, d)
		m.followTables(img, d)
	}
	m.image.Store(img)
	if d.Mirrors {
		m.mirrorChanges.notify()
	}
	m.o.Metrics.partitions.Set(float64(m.count))
	returned := slices.ContainsFunc(d.Brokers, func(c image.BrokerChange) bool { return c.New != nil && c.New.Active() })
	mayBeNeeded := len(d.Topics)+len(d.Configs) > 0 && img.HasUnfit()
	if returned || mayBeNeeded {
		m.isrMonitor.brokerReturned.Store(true)
		m.wakeUp()
	}
	if len(d.Brokers) > 0 {
		m.checkDeletions()
	}
	if first {
		m.resumeMoves()
	}
}

// updateTopic opens the partitions of t that are new here, closes those that went, and tells the others what they are. was is t before, nil if it is new.
// highWatermarks are those of replicas that were open under another name.
func (m *Manager) updateTopic(img *image.Image, was, t *image.Topic, highWatermarks map[int32]protocol.Offset) {
	if m.renames.blocks(t) {
		return
	}
	if was == nil {
		m.vacateTopic(t)
	}
	settings := m.topicSettings(img, t)
	old := m.table.topic(t.ID)
	next := make([]*Partition, len(t.Partitions))
	copy(next, old)
	hosted := false
	for n := range t.Partitions {
		here := hosts(&t.Partitions[n], m.o.Broker)
		switch p := next[n]; {
		case here && p == nil:
			next[n] = m.open(t, int32(n), settings)
			if next[n] != nil && highWatermarks != nil {
				next[n].highWatermark.Store(int64(highWatermarks[int32(n)]))
			}
		case !here && p != nil:
			m.delete(p)
			next[n] = nil
		case here && m.missedSwitchOff(img, t, int32(n)):
			p.resign()
			m.count--
			m.deletions.hold(p)
			next[n] = m.open(t, int32(n), settings)
		}
		hosted = hosted || next[n] != nil
		m.repairs.applyImage(t, int32(n))
	}
	if !hosted {
		next = nil
	}
	if !slices.Equal(next, old) { // mostly it is leaders that change
		m.table.set(t.ID, next) // before any of them follows: a link finds in the table whom it has to tell, and whom an answer is for
	}
	for n, p := range next {
		if p == nil {
			continue
		}
		var before *image.Partition
		if was != nil && n < len(was.Partitions) {
			before = &was.Partitions[n]
		}
		if before != nil && unclean(img, before, &t.Partitions[n]) {
			p.uncleanEpoch.Store(int32(t.Partitions[n].LeaderEpoch))
		}
		if before != nil && t.Partitions[n].Leader == m.o.Broker {
			m.o.Metrics.countISRChange(before, &t.Partitions[n])
		}
		p.noteElection(img, before, &t.Partitions[n], &settings)
		p.configure(settings.logConfig(int32(n)))
		p.update(&t.Partitions[n], settings)
		m.places.check(p, &t.Partitions[n])
	}
}

// unclean tells whether somebody has come to lead who need not have what is committed.
func unclean(img *image.Image, was, is *image.Partition) bool {
	return is.Leader != protocol.NoBroker && is.LeaderEpoch > was.LeaderEpoch && !slices.Contains(was.ISR, is.Leader) && !slices.Contains(was.ELR, is.Leader) && !moved(img, was, is)
}

// moved tells whether a reassignment has ended, and one who was added leads. It ends with the change that has them in sync, which the leader before has asked for: that one is up.
func moved(img *image.Image, was, is *image.Partition) bool {
	leader := img.Broker(was.Leader)
	return was.Reassignment != nil && is.Reassignment == nil && slices.Contains(was.Reassignment.Adding, is.Leader) && leader != nil && leader.Active()
}

// newPartition returns a replica without a log.
func (m *Manager) newPartition(t *image.Topic) *Partition {
	p := &Partition{hostedTopic: m.hosted(t), staleEpoch: protocol.NoLeaderEpoch}
	p.leaderEpoch.Store(int32(protocol.NoLeaderEpoch))
	p.firstEpoch.Store(int32(protocol.NoLeaderEpoch))
	p.uncleanEpoch.Store(int32(protocol.NoLeaderEpoch))
	return p
}

// open returns a replica that is newly assigned to this broker, or nil if it cannot have a log now. The next change of
// the topic tries again. The log is loaded at its first use, unless an earlier assignment has left it.
func (m *Manager) open(t *image.Topic, partition int32, settings topicSettings) *Partition {
	p, err := m.openLog(t, partition, settings)
	if err == nil {
		m.count++
		return p
	}
	level := slog.LevelError
	if errors.Is(err, errAwaitsLeader) || m.lacksDirectory(&t.Partitions[partition]) {
		level = slog.LevelDebug // the controller elects a leader or assigns a directory, or the node reports the loss
	}
	tp := protocol.TopicPartition{Topic: t.Name, Partition: partition}
	m.o.Logger.Log(context.Background(), level, "cannot open replica",
		slog.String("partition", tp.String()), slog.Any("error", err))
	return nil
}

func (m *Manager) openLog(t *image.Topic, partition int32, settings topicSettings) (p *Partition, err error) {
	if err := m.removeOutdated(t, partition, settings); err != nil {
		return nil, err
	}
	if p = m.takeBack(t, partition, settings); p != nil {
		return p, nil
	}
	tp := protocol.TopicPartition{Topic: t.Name, Partition: partition}
	m.vacate(tp)
	p, settings.log = m.newPartition(t), settings.logConfig(partition)
	p.log, err = m.opened(tp, t, settings, p)
	return p, err
}

// takeTopic forgets a topic, and returns its replicas by partition.
func (m *Manager) takeTopic(t *image.Topic) []*Partition {
	ps := m.table.topic(t.ID)
	m.repairs.forget(t)
	m.topics.forget(t.ID)
	m.table.set(t.ID, nil)
	return ps
}

func (m *Manager) deleteTopic(t *image.Topic) {
	for _, p := range m.takeTopic(t) {
		if p != nil {
			m.delete(p)
		}
	}
}

// delete fails those who wait, and has the log deleted.
func (m *Manager) delete(p *Partition) {
	p.resign()
	m.count--
	m.checkpoint.markDirty()
	m.discard(p)
}

// hosts tells whether a broker is to have a replica. It has none of a partition that it has given up: see repair.go.
func hosts(state *image.Partition, broker protocol.BrokerID) bool {
	at := slices.Index(state.Replicas, broker)
	return at >= 0 && state.Directories[at] != image.Lost
}

// reconfigure applies changed configs to open partitions: those of a topic, or of all if the broker's changed.
func (m *Manager) reconfigure(img *image.Image, d *image.Delta) {
	before := m.image.Load()
	all := d.Features || img.InheritedGeneration() != before.InheritedGeneration() ||
		img.ConfiguredMinISR("") != before.ConfiguredMinISR("")
	for _, c := range d.Configs {
		all = all || c.Scope == config.Broker && (c.Name == "" || c.Name == m.name)
	}
	if all {
		for t := range img.Topics() {
			m.reconfigureTopic(img, t)
		}
		return
	}
	for _, restored := range img.SwappingTopics() { // the swap may have begun to hold the live topic
		if t := img.Topic(img.Swap(restored.ID).Name); t != nil && img.HeldUntilMs(t) != before.HeldUntilMs(t) {
			m.reconfigureTopic(img, t)
		}
	}
	for _, c := range d.Configs {
		if c.Scope != config.Topic {
			continue
		}
		if t := img.Topic(c.Name); t != nil {
			m.reconfigureTopic(img, t)
		}
	}
}

func (m *Manager) reconfigureTopic(img *image.Image, t *image.Topic) {
	ps := m.table.topic(t.ID)
	if ps == nil {
		return
	}
	settings := m.topicSettings(img, t)
	for n, p := range ps {
		if p != nil {
			c := settings.logConfig(int32(n))
			p.configureTiering(&c)
			p.log.SetConfig(c)
			p.update(&t.Partitions[n], settings)
		}
	}
}
