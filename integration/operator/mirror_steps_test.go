package operator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin/mirroradmin"
	"ottla/internal/meta/finding"
	"ottla/internal/meta/mirror/api"
	"ottla/internal/meta/mirror/state"
	"ottla/protocol"
)

var errUnwell = errors.New("health is not well")

func (m *migration) mirror(r api.Request) error {
	r.Mirror = mirrorName
	return m.command("ottla: "+r.String(), mirroradmin.MirrorCommandTimeout, func(ctx context.Context, cl *kgo.Client) error {
		resp, err := mirroradmin.AskMirror(ctx, cl, r)
		return cmp.Or(err, mirroradmin.MirrorRefusal(r, resp))
	})
}

// awaitStatus returns the first status that is as wanted.
func (m *migration) awaitStatus(fresh bool, wanted func(*api.Mirror) bool) (status *api.Mirror) {
	m.eventually(adviceWorks, noticeWithin, func() error {
		return m.call(mirroradmin.MirrorCommandTimeout, func(ctx context.Context, cl *kgo.Client) (err error) {
			status, err = mirroradmin.DescribeMirror(ctx, cl, api.Request{Mirror: mirrorName, Fresh: fresh})
			if err == nil && !wanted(status) {
				err = fmt.Errorf("the mirror's status is still %+v", *status)
			}
			return err
		})
	})
	return status
}

// catchUp waits until this cluster has all that the source has.
func (m *migration) catchUp() {
	m.say("ottla mirror status %s --wait", mirrorName)
	m.awaitStatus(true, func(s *api.Mirror) bool {
		return s.CaughtUp && len(mirroradmin.MirrorProblems(s)) == 0 && len(s.Topics) > len(m.streams) // and dead letters
	})
	for _, s := range m.streams {
		for _, r := range s.records {
			r.copied = true
		}
	}
}

func (m *migration) createMirror() {
	r := api.Request{Op: api.Create, ID: protocol.NewID(), Source: &state.Source{Brokers: addresses(m.source.machines)}}
	m.eventually(adviceWorks, noticeWithin, func() error { return m.mirror(r) })
	m.exists = true
	if m.chance(50) {
		m.catchUp()
	}
}

// alterMirror is planned work, so a producer without idempotence must not notice it.
func (m *migration) alterMirror() {
	r := api.Request{Op: api.Alter, Settings: &state.Settings{BytesPerSecond: (50 + m.rng.Int64N(50)) << 20}}
	switch m.rng.IntN(3) {
	case 0:
		r.Settings.ExcludeTopics = fmt.Sprint("scratch-", m.rng.IntN(100))
	case 1:
		r.Source = &state.Source{Brokers: slices.Repeat(addresses(m.source.machines), 1+m.rng.IntN(2))}
	}
	defer m.startProducer(m.history, m.stream(ordersTopic), false)()
	_ = m.mirror(r)
}

func (m *migration) switchForwarding() {
	defer m.startProducer(m.history, m.stream(ordersTopic), m.chance(50))()
	_ = m.mirror(api.Request{Op: pick(m.history, api.Forward, api.Forward, api.Forward, api.Unforward)})
}

// addLateTopic lets a producer that has moved use the source's new topic at once.
func (m *migration) addLateTopic() {
	s := m.addStream(lateTopic)
	if m.exists {
		m.write(m.history, s)
	}
	m.write(m.source, s)
}

func (m *migration) sourceOutage() {
	stop := m.startProducer(m.history, m.stream(ordersTopic), true)
	m.source.halt(m.source.machines...)
	time.Sleep(pick(m.history, time.Second, 20*time.Second))
	m.source.start(m.source.machines...)
	m.must(m.source.machines[0].failure)
	stop()
	m.catchUp()
}

func (m *migration) restartBesideProducer() {
	defer m.startProducer(m.history, pick(m.history, m.streams...), true)()
	m.restart(pick(m.history, m.machines...))
	m.awaitWhole()
}

// endRehearsal undoes the migration. The applications go on at the source, as if they had never run here.
func (m *migration) endRehearsal() {
	if m.table != nil {
		m.catchUp()
	}
	m.eventually(adviceWorks, noticeWithin, func() error {
		return m.mirror(api.Request{Op: api.Delete, DeleteTopics: true})
	})
	m.checkSource()
	if m.table != nil {
		m.checkTable()
	}
	m.exists, m.table, m.queue.moved, m.queue.doneHere, m.group.moved = false, nil, false, nil, false
	for _, s := range m.streams {
		for _, r := range s.records {
			r.copied = false
		}
	}
}

// promote returns why the topics are not promoted afterwards. With crash, a node loses its power meanwhile.
func (m *migration) promote(crash bool) error {
	defer m.startProducer(m.history, m.stream(ordersTopic), crash || m.chance(50))()
	var err error
	if crash {
		m.crashDuringPromotion()
	} else {
		err = m.mirror(api.Request{Op: api.Promote})
	}
	status := m.awaitStatus(false, func(s *api.Mirror) bool { return len(mirroradmin.MirrorTopicsIn(s, state.Promoting)) == 0 })
	if len(mirroradmin.MirrorTopicsIn(status, state.Promoted)) == 0 {
		return cmp.Or(err, errors.New("no topic is promoted"))
	}
	if status.State != state.Promoted {
		m.eventually(adviceWorks, repairWithin, func() error { return m.mirror(api.Request{Op: api.Promote}) })
	}
	m.trace.count("promotions")
	m.promoted = true
	return nil
}

func (m *migration) crashDuringPromotion() {
	m.say("ottla mirror promote %s &", mirrorName)
	cl, done := m.client(kgo.RequestTimeoutOverhead(mirroradmin.MirrorCommandTimeout)), make(chan struct{})
	go func() {
		defer close(done)
		_, _ = mirroradmin.AskMirror(context.Background(), cl, api.Request{Op: api.Promote, Mirror: mirrorName}) // see the status
	}()
	defer func() {
		cl.Close()
		<-done
	}()
	time.Sleep(pick(m.history, 0, time.Millisecond, 100*time.Millisecond, 3*time.Second))
	victim := pick(m.history, m.machines...)
	m.crash(victim)
	m.start(victim)
	m.awaitWhole()
	<-done
}

// promoteByForce may lose only what was written to the source directly, after the copy had last caught up.
func (m *migration) promoteByForce() {
	if m.chance(50) || m.stream(lateTopic) != nil {
		m.catchUp()
	}
	m.write(m.source, m.stream(ordersTopic))
	m.source.crash(m.source.machines...)
	m.eventually(adviceWorks, repairWithin, func() error { return m.mirror(api.Request{Op: api.Promote, Force: true}) })
	m.promoted, m.forced = true, true
	if !m.stream(jobsTopic).records[0].copied { // the mirror has never caught up, so it may not have seen the queue
		m.eventually(adviceWorks, noticeWithin, m.createQueue)
	}
	for _, s := range m.streams {
		for _, r := range s.records {
			if r.atSource && !r.copied {
				r.excuse = "a forced promotion"
			}
		}
	}
}

// forgottenProducer writes to the source after the promotion, which health has to report.
func (m *migration) forgottenProducer() {
	left := &stream{name: ordersTopic}
	if !m.write(m.source, left) {
		return
	}
	m.eventually(reportsAreTrue, noticeWithin, func() error {
		m.health()
		if !slices.ContainsFunc(m.findings, func(f finding.Finding) bool { return f.Kind == finding.MirrorDiverged }) {
			return errors.New("health does not report the records that the source has got after the promotion")
		}
		return nil
	})
	if m.mirror(api.Request{Op: api.Delete}) == nil {
		m.fail(reportsAreTrue, "the mirror was deleted without --force, and with it the report of the missing records")
	}
	m.checkGroup()
	m.must(m.mirror(api.Request{Op: api.Delete, Force: true}))
	m.exists = false
}

func (m *migration) deleteMirror() {
	if m.exists {
		m.eventually(adviceWorks, noticeWithin, func() error { return m.mirror(api.Request{Op: api.Delete}) })
		m.exists = false
	}
}
