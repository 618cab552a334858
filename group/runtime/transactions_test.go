package runtime

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/log"
	"ottla/log/batch"
	"ottla/log/timeline"
	"ottla/protocol"
)

// in writes key=value in a producer's transaction.
func (g *rig) in(of protocol.ProducerID, guard log.Guard, key, value string) {
	name := key + "=" + value
	g.Write(0, func(*toy, time.Time) Effects {
		e := g.effects(name, Record{[]byte(key), []byte(value)})
		e.Transaction = &Transaction{ProducerID: of, ProducerEpoch: 3, Guard: guard}
		return e
	}, func(err error) { g.note("%s refused %s", name, codeOf(err)) })
}

// end ends a producer's transaction.
func (g *rig) end(of protocol.ProducerID, commit bool) {
	g.EndTransaction(0, log.TransactionEnd{ProducerID: of, ProducerEpoch: 3, Commit: commit}, func(err error) {
		if err != nil {
			g.note("end %d %s", of, codeOf(err))
		} else {
			g.note("end %d ok", of)
		}
	})
}

// waits is how many records wait for a transaction's end.
func (g *rig) waits() (n int) {
	synctest.Wait()
	g.Read(0, func(m *toy, _ protocol.Offset, _ time.Time) { n = m.pending.Len() }, func(err error) { g.t.Errorf("read: %v", err) })
	synctest.Wait()
	return n
}

func TestATransactionsRecordsCountWhenItIsCommitted(t *testing.T) {
	inBubble(t, Options[*toy]{}, func(t *testing.T, g *rig, p *partition) {
		release := g.busy(0)
		g.put(0, "plain", "1")
		g.in(7, 5, "a", "1")
		g.in(8, 0, "b", "1")
		g.put(0, "plain", "2")
		release()
		synctest.Wait()
		if got := g.waits(); got != 2 {
			t.Errorf("%d records wait", got)
		}
		p.commit(p.end)
		expect(t, g.answers(), "plain=1 ok", "a=1 ok", "b=1 ok", "plain=2 ok")
		now, _, _ := g.state(0)
		expectMap(t, "the state", now, "plain=2")
		if want := []log.Guard{0, 5, 0, 0}; !slices.Equal(p.guards, want) {
			t.Errorf("appended with the guards %d, want %d", p.guards, want)
		}

		g.end(7, true)
		now, committed, _ := g.state(0)
		expectMap(t, "the state", now, "plain=2", "a=1")
		expectMap(t, "what is committed", committed, "plain=2")
		expect(t, g.answers())
		p.commit(p.end)
		expect(t, g.answers(), "end 7 ok")
		g.end(8, false)
		g.end(9, true) // of which there is nothing here
		p.commit(p.end)
		synctest.Wait()
		p.commit(p.end)
		expect(t, g.answers(), "end 8 ok", "end 9 ok")
		now, _, _ = g.state(0)
		expectMap(t, "the state", now, "plain=2", "a=1")
		if got := g.waits(); got != 0 {
			t.Errorf("%d records wait", got)
		}
	})
}

func TestATransactionsBatchIsItsOwn(t *testing.T) {
	inBubble(t, Options[*toy]{}, func(t *testing.T, g *rig, p *partition) {
		release := g.busy(0)
		g.put(0, "a", "1")
		g.in(7, 0, "b", "1")
		g.put(0, "c", "1")
		release()
		synctest.Wait()
		for n, want := range []batch.Header{
			{ProducerID: protocol.NoProducerID, ProducerEpoch: protocol.NoProducerEpoch}, {ProducerID: 7, ProducerEpoch: 3}, {ProducerID: protocol.NoProducerID, ProducerEpoch: protocol.NoProducerEpoch},
		} {
			var h batch.Header
			if err := batch.ParseHeader(p.batches[n], &h); err != nil {
				t.Fatal(err)
			}
			if h.ProducerID != want.ProducerID || h.ProducerEpoch != want.ProducerEpoch || h.Attributes.Transactional() != (want.ProducerID >= 0) || h.BaseSequence != protocol.NoSequence {
				t.Errorf("batch %d is %+v", n, h)
			}
		}
	})
}

func TestWhatTheLogRefusesOfATransactionIsUndone(t *testing.T) {
	inBubble(t, Options[*toy]{}, func(t *testing.T, g *rig, p *partition) {
		g.in(7, 0, "a", "1")
		synctest.Wait()
		for _, fault := range []*kerr.Error{kerr.InvalidTxnState, kerr.InvalidProducerEpoch, kerr.TransactionCoordinatorFenced, kerr.NotEnoughReplicas} {
			p.refuse(fault)
			g.in(7, 1, "a", "2")
			g.end(7, true)
			synctest.Wait()
		}
		p.refuse(nil)
		p.commit(p.end)
		expect(t, g.answers(), "a=2 INVALID_TXN_STATE", "end 7 INVALID_TXN_STATE", "a=2 INVALID_PRODUCER_EPOCH", "end 7 INVALID_PRODUCER_EPOCH",
			"a=2 TRANSACTION_COORDINATOR_FENCED", "end 7 TRANSACTION_COORDINATOR_FENCED", "a=2 COORDINATOR_NOT_AVAILABLE", "end 7 COORDINATOR_NOT_AVAILABLE", "a=1 ok")
		if got := g.waits(); got != 1 {
			t.Errorf("%d records wait", got)
		}
		g.end(7, true)
		now, _, _ := g.state(0)
		expectMap(t, "the state", now, "a=1")
	})
}

// A producer that was fenced may try again and again: others' sessions end in time all the same.
func TestAProducersFaultHoldsUpNobody(t *testing.T) {
	inBubble(t, Options[*toy]{}, func(t *testing.T, g *rig, p *partition) {
		due := time.Now().Add(100 * time.Millisecond)
		g.Touch(0, func(m *toy, _ time.Time) { m.wants = due }, func(err error) { t.Error(err) })
		time.Sleep(99 * time.Millisecond)
		p.refuse(kerr.InvalidProducerEpoch)
		g.in(7, 0, "a", "1")
		time.Sleep(time.Millisecond)
		synctest.Wait()
		if got := g.machine().expired; len(got) != 1 || !got[0].Equal(due) {
			t.Errorf("expired at %v, want %v", got, due)
		}
	})
}

func TestLoadKnowsTransactions(t *testing.T) {
	prepare := func(p *partition) {
		data := batch.NewBuilder()
		data.Transactional = true
		of := func(id protocol.ProducerID, records ...string) {
			data.ProducerID, data.ProducerEpoch = id, 0
			p.add(build(data, records...), 0)
		}
		of(1, "committed=1")
		of(2, "aborted=1")
		of(3, "open=1", "open=2")
		p.add(marker(log.TransactionEnd{ProducerID: 1, Commit: true}), 0)
		p.add(marker(log.TransactionEnd{ProducerID: 2}), 0)
		p.commit(p.end)
	}
	loaded(t, prepare, func(t *testing.T, g *rig, p *partition) {
		now, _, _ := g.state(0)
		expectMap(t, "the state", now, "committed=1")
		g.end(3, true) // by whoever coordinates the transaction, after the change of leaders
		p.commit(p.end)
		synctest.Wait()
		p.commit(p.end)
		now, committed, _ := g.state(0)
		expectMap(t, "the state", now, "committed=1", "open=2")
		expectMap(t, "what is committed", committed, "committed=1", "open=2")
	})
	synctest.Test(t, func(t *testing.T) { // a machine that takes no part
		r := New(Options[blank]{Topic: topic, Logger: quiet, NewMachine: func(int32, *timeline.Timeline) blank { return blank{} }})
		p := &partition{}
		prepare(p)
		r.Lead(0, 0, term{p, 0})
		synctest.Wait()
		r.Read(0, func(blank, protocol.Offset, time.Time) {}, func(err error) { t.Error(err) })
		synctest.Wait()
		if err := r.Close(t.Context()); err != nil {
			t.Fatal(err)
		}
	})
}

func TestEnlistedAsksTheLeadersLog(t *testing.T) {
	inBubble(t, Options[*toy]{}, func(t *testing.T, g *rig, p *partition) {
		if guard, err := g.StartVerification(0, 7, 3); guard != 703 || err != nil {
			t.Errorf("guard %d, %v", guard, err)
		}
		if _, err := g.StartVerification(1, 7, 3); codeOf(err) != "NOT_COORDINATOR" {
			t.Errorf("of a shard that is not led: %v", err)
		}
		p.moves(9, everything) // and nobody has said so yet
		if _, err := g.StartVerification(0, 7, 3); codeOf(err) != "NOT_COORDINATOR" {
			t.Errorf("of a leadership that is over: %v", err)
		}
		g.Resign(0, 9)
		synctest.Wait()
		if _, err := g.StartVerification(0, 7, 3); codeOf(err) != "NOT_COORDINATOR" {
			t.Errorf("after resigning: %v", err)
		}
	})
}
