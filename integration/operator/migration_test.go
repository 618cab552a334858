package operator

// This file plays the histories of a migration: an operator moves topics, a queue and a group from a source into the
// cluster, with rehearsals and a table.

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/log/vfs"
)

const (
	mirrorName, groupName = "old", "billing"
	// The topics. The queue has the name of its topic, and the source creates lateTopic during the history.
	ordersTopic, jobsTopic, lateTopic = "orders", "jobs", "refunds"
)

// migration is one such history. The embedded one is that of the cluster which receives the copy.
type migration struct {
	*history
	source *history

	streams  []*stream
	exists   bool // the mirror
	promoted bool
	forced   bool // the source is gone
	queue    queueModel
	group    groupModel
	table    *tableModel // nil unless ordersTopic has a table here
}

// migrationStep is like step.
type migrationStep struct {
	name   string
	weight int
	when   func(*migration) bool
	run    func(*migration)
}

var migrationSteps = []migrationStep{
	{"source: produce", 4, usesSource, func(m *migration) { m.write(m.source, pick(m.history, m.streams...)) }},
	{"source: new topic", 2, func(m *migration) bool { return usesSource(m) && m.stream(lateTopic) == nil },
		(*migration).addLateTopic},
	{"source: work", 3, func(m *migration) bool { return usesSource(m) && !m.queue.moved },
		func(m *migration) { m.work(m.source, 1+m.rng.IntN(3)) }},
	{"source: commit", 2, func(m *migration) bool { return usesSource(m) && !m.group.moved },
		func(m *migration) { m.commit(m.source) }},
	{"source: delete records", 1, isMirroring, func(m *migration) { m.deleteRecords(m.source) }},
	{"source: outage", 1, isMirroring, (*migration).sourceOutage},
	{"source: forgotten producer", 2, func(m *migration) bool { return m.exists && m.promoted && !m.forced },
		(*migration).forgottenProducer},

	{"mirror create", 12, func(m *migration) bool { return !m.exists && !m.promoted }, (*migration).createMirror},
	{"mirror alter", 3, isMirroring, (*migration).alterMirror},
	{"mirror forward", 5, isMirroring, (*migration).switchForwarding},
	{"mirror rehearsal ends", 2, isMirroring, (*migration).endRehearsal},
	{"mirror promote", 2, isMirroring, func(m *migration) { m.promote(m.chance(30)) }},
	{"mirror promote --force", 1, isMirroring, (*migration).promoteByForce},

	{"migrated: produce", 4, hasTopics, func(m *migration) { m.write(m.history, pick(m.history, m.streams...)) }},
	{"migrated: work", 3, hasTopics, func(m *migration) { m.work(m.history, 1+m.rng.IntN(3)) }},
	{"migrated: commit", 1, hasTopics, func(m *migration) { m.commit(m.history) }},
	{"migrated: table", 3, func(m *migration) bool { return hasTopics(m) && m.table == nil }, (*migration).enableTable},
	{"migrated: delete records", 3, func(m *migration) bool { return m.promoted },
		func(m *migration) { m.deleteRecords(m.history) }},
	{"migrated: restart", 2, hasTopics, (*migration).restartBesideProducer},
}

func usesSource(m *migration) bool  { return !m.promoted }
func isMirroring(m *migration) bool { return m.exists && !m.promoted }
func hasTopics(m *migration) bool   { return m.exists || m.promoted }

// playMigration is like play.
func playMigration(p plan, tr *trace) *violation {
	m := &migration{history: newHistory(p, tr), source: newHistory(p, tr)}
	m.source.network, m.source.stores, m.source.hosts = m.network, vfs.NewMem(), 100
	defer m.source.end()
	return m.guard(func() {
		m.setUp()
		for i := range 8 + m.rng.IntN(8) {
			m.rng = rand.New(rand.NewPCG(p.seed, uint64(200+i)))
			s := m.nextStep()
			tr.count(s.name)
			s.run(m)
			time.Sleep(pick(m.history, 0, 0, time.Second, 3*time.Second))
		}
		m.rng = rand.New(rand.NewPCG(p.seed, 300))
		m.finish()
	})
}

func (m *migration) nextStep() migrationStep {
	var lots []migrationStep
	for _, s := range migrationSteps {
		if s.when(m) && !slices.Contains(m.without, s.name) {
			lots = append(lots, slices.Repeat([]migrationStep{s}, s.weight)...)
		}
	}
	return pick(m.history, lots...)
}

func (m *migration) setUp() {
	m.say("# a migration from node 11")
	m.must(m.source.addNode(11).failure)
	for id := range int32(m.nodes) {
		m.must(m.addNode(id + 1).failure)
	}
	m.awaitWhole()
	m.network.SetLatency(pick(m.history, 0, time.Millisecond)) // so that commands meet requests that are under way
	m.addStream(ordersTopic)
	m.must(m.source.createQueue())
	m.streams = append(m.streams, &stream{name: jobsTopic})
	for _, s := range m.streams {
		m.write(m.source, s)
	}
}

func (m *migration) addStream(name string) *stream {
	m.must(m.source.command("ottla topic create "+name, commandTimeout, func(ctx context.Context, cl *kgo.Client) error {
		_, err := kadm.NewClient(cl).CreateTopic(ctx, 1, 1, nil, name)
		return err
	}))
	m.streams = append(m.streams, &stream{name: name})
	return m.stream(name)
}

func (m *migration) stream(name string) *stream {
	if i := slices.IndexFunc(m.streams, func(s *stream) bool { return s.name == name }); i >= 0 {
		return m.streams[i]
	}
	return nil
}

func (m *migration) awaitWhole() {
	if !m.awaitReplicas() {
		m.fail(adviceWorks, "the cluster does not become healthy")
	}
}

// finish completes the migration, and checks what has arrived.
func (m *migration) finish() {
	m.say("# the end")
	if !m.exists && !m.promoted {
		m.createMirror()
	}
	if !m.promoted {
		m.checkSource()
		m.eventually(adviceWorks, repairWithin, func() error { return m.promote(false) })
	}
	m.checkGroup()
	m.deleteMirror()
	for _, s := range m.streams {
		if !m.write(m.history, s) {
			m.fail(adviceWorks, "the promoted topic %s takes no writes", s.name)
		}
		m.checkLog(m.history, s)
	}
	m.drainQueue()
	if m.table != nil {
		m.deleteTopicWithTable()
	}
	m.eventually(adviceWorks, noticeWithin, func() error {
		if !m.health() {
			return errUnwell
		}
		return nil
	})
}
