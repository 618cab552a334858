package operator

// This file plays the histories in which an operator deletes and restores the topic of a running application.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/admin/storageadmin"
	"ottla/internal/admin/trashadmin"
	"ottla/internal/meta/topicrestore"
	"ottla/internal/meta/trash"
	"ottla/protocol"
)

// stallTime lets a producer run into a stalled link.
const stallTime = 400 * time.Millisecond

// live is one such history.
type live struct {
	*history
	app *application
	id  protocol.TopicID // of the topic that the operator means
	// mayPurge says that num.partitions is the topic's count. Only a topic in the trash passes its count on to a
	// namesake, and a merge refuses another.
	mayPurge bool
}

// liveStep ends with the application's topic restored.
type liveStep struct {
	name   string
	weight int
	run    func(*live)
}

var liveSteps = []liveStep{
	{"live: delete", 3, func(l *live) { l.undoDeletion(false) }},
	{"live: delete --purge", 2, func(l *live) { l.undoDeletion(l.mayPurge) }},
	{"live: replace", 2, (*live).replaceAndUndo},
}

// liveOutcomes are like undoOutcomes.
var liveOutcomes = []string{
	"restored under a free name", "merged from the trash", "merged from the backup", "deleted twice",
	"node halted during a restore", "restore cancelled", "replacement undone", "restart before a restore",
}

// playLive is like play.
func playLive(p plan, tr *trace) *violation {
	l := &live{history: newHistory(p, tr)}
	return l.guard(func() {
		l.setUp()
		defer l.app.stop()
		var lots []liveStep
		for _, s := range liveSteps {
			if !slices.Contains(p.without, s.name) {
				lots = append(lots, slices.Repeat([]liveStep{s}, s.weight)...)
			}
		}
		l.awaitProducers()
		for i := range 3 + l.rng.IntN(2) {
			l.rng = rand.New(rand.NewPCG(p.seed, uint64(501+i)))
			s := pick(l.history, lots...)
			tr.count(s.name)
			s.run(l)
			l.checkAll()
		}
	})
}

func (l *live) reached(outcome string) { l.trace.count("live: " + outcome) }

func (l *live) setUp() {
	l.rng = rand.New(rand.NewPCG(l.seed, 500))
	p := pick(l.history, protocols{byName: true}, protocols{byName: true}, protocols{}, protocols{kip848: true})
	partitions := pick[int32](l.history, 1, 3, 3)
	automatic := pick(l.history, partitions, partitions, 2)
	p.forgets, l.mayPurge = l.chance(30), automatic == partitions
	l.say("# a running application: %+v, num.partitions=%d", p, automatic)
	maps.Copy(l.properties, map[string]string{
		"num.partitions": fmt.Sprint(automatic), "transaction.state.log.num.partitions": "1",
	})
	for id := range int32(l.nodes) {
		l.must(l.addNode(id + 1).failure)
	}
	if !l.awaitReplicas() {
		l.fail(adviceWorks, "the new cluster does not become healthy")
	}
	l.switchBackup(true)
	var configs map[string]*string
	if l.chance(35) {
		configs = map[string]*string{tieringConfig: new("true"), "local.retention.ms": new("1000")}
	}
	line := fmt.Sprintf("ottla topic create %s -p %d  # tiered: %t", ordersTopic, partitions, configs != nil)
	l.succeed(line, func(ctx context.Context, cl *kgo.Client) error {
		created, err := kadm.NewClient(cl).CreateTopic(ctx, partitions, -1, configs, ordersTopic)
		l.id = protocol.TopicID(created.ID)
		return err
	})
	latency := pick(l.history, 0, time.Millisecond, 10*time.Millisecond)
	l.say("# the network's latency is %s", latency)
	l.network.SetLatency(latency)
	l.app = startApplication(l.history, p)
}

// idle lets the application run, sometimes for so short a time that it notices nothing.
func (l *live) idle() {
	time.Sleep(time.Duration(1+l.rng.IntN(pick(l.history, 300, 4000, 4000))) * time.Millisecond)
}

// maybeStall holds up the traffic between two nodes, for too short a time to fence one. Then responses wait for a
// follower when their topic is deleted, or a broker acts on old metadata.
func (l *live) maybeStall() {
	if len(l.machines) == 1 || l.chance(60) {
		return
	}
	pair := l.rng.Perm(len(l.machines))
	a, b := l.machines[pair[0]], l.machines[pair[1]]
	d := time.Duration(500+l.rng.IntN(1300)) * time.Millisecond
	l.say("# the link between the nodes %d and %d stalls for %s", a.id, b.id, d)
	l.network.Cut(a.host, b.host)
	time.AfterFunc(d, func() { l.network.Heal(a.host, b.host) })
}

// maybeLoseResponses makes retries reach the next topic of the name, or the one after it.
func (l *live) maybeLoseResponses() {
	l.app.loseResponses(pick(l.history, 0, 2*time.Second, 5*time.Second, 12*time.Second))
	time.Sleep(stallTime)
}

// maybeRestart restarts one node or all, so that they know a topic in the trash only from their disks.
func (l *live) maybeRestart() {
	if l.chance(30) {
		l.restart(pick(l.history, l.machines, []*machine{pick(l.history, l.machines...)})...)
		l.awaitController()
		l.reached("restart before a restore")
	}
}

func (l *live) holders() (history trashadmin.History) {
	l.insist(func(ctx context.Context, cl *kgo.Client) (err error) {
		history, err = trashadmin.ReadHistory(ctx, cl, ordersTopic)
		return cmp.Or(err, history.BackupErr)
	})
	return history
}

// takeMoment returns the time of a new moment of the backup. It has nothing that was sent after that time, and all
// that was acknowledged before the flush began. Its cut lies in between.
func (l *live) takeMoment() (began, moment time.Time) {
	began = time.Now()
	l.say("ottla storage flush")
	l.insist(func(ctx context.Context, cl *kgo.Client) error {
		result, err := storageadmin.FlushStorage(ctx, cl, "")
		if err != nil {
			return err
		}
		if moment = result.BackupMoment; moment.IsZero() {
			return fmt.Errorf("the flush has taken no moment: %q", result.Problems)
		}
		return nil
	})
	return began, moment
}

func (l *live) deleteOrders(purge bool) (deleted protocol.TopicID) {
	l.succeed(fmt.Sprintf("ottla topic delete %s --purge=%t", ordersTopic, purge),
		func(ctx context.Context, cl *kgo.Client) error {
			for attempt := 1; ; attempt++ {
				results, err := storageadmin.DeleteTopics(ctx, cl, storageadmin.DeleteOptions{Purge: purge}, ordersTopic)
				deleted = protocol.TopicID(results[ordersTopic].ID)
				// A broker asks for the id that it knows, so a topic that has taken the name meanwhile is left alone.
				if !errors.Is(results[ordersTopic].Err, kerr.UnknownTopicID) || attempt == 3 {
					return cmp.Or(err, results[ordersTopic].Err)
				}
				l.say("    -> another topic has just taken the name")
				time.Sleep(time.Second)
			}
		})
	return deleted
}

// awaitName polls until a wanted topic has the name, and reports whether that has happened in time.
func (l *live) awaitName(within, pause time.Duration, isWanted func(protocol.TopicID) bool) bool {
	req := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: new(ordersTopic)}}}
	return nil == l.call(within, func(ctx context.Context, cl *kgo.Client) error {
		for ctx.Err() == nil {
			resp, err := req.RequestWith(ctx, cl)
			if err == nil && resp.Topics[0].ErrorCode == 0 && isWanted(resp.Topics[0].TopicID) {
				return nil
			}
			time.Sleep(pause)
		}
		return ctx.Err()
	})
}

func (l *live) awaitNamesake() {
	if !l.awaitName(time.Minute, 250*time.Millisecond, func(id protocol.TopicID) bool { return id != l.id }) {
		l.fail(restoreEnds, "no producer creates the deleted topic again")
	}
	l.idle()
}

// undoDeletion restores from the backup after a purge, and otherwise from the trash.
func (l *live) undoDeletion(purge bool) {
	l.app.fallBehind(pick(l.history, 0, 3*time.Second, 3*time.Second, 12*time.Second))
	var flushedAt time.Time
	if purge {
		flushedAt, _ = l.takeMoment()
	}
	l.idle()
	l.maybeStall()
	l.maybeLoseResponses()
	deleted := []protocol.TopicID{l.deleteOrders(purge)}
	deletedAt, original := time.Now(), l.id
	var flags topicrestore.Displacement
	if l.chance(30) {
		l.awaitNamesake()
		l.maybeStall()
		l.maybeLoseResponses()
		deleted = append(deleted, l.deleteOrders(false))
		flags.Merge = true
		l.reached("deleted twice")
	}
	l.idle()
	l.maybeRestart()

	r := l.beginRestore(flags, time.Time{}, original)
	if r.swaps && l.chance(35) {
		// A broker with a stalled link may still show the topic that was just deleted.
		l.awaitName(time.Minute, 50*time.Millisecond, func(id protocol.TopicID) bool {
			return id == r.ID || !slices.Contains(deleted, id)
		})
		l.awaitSomePhase(r)
		l.deleteOrders(false)
		l.idle()
		l.reached("restore cancelled")
		r = l.beginRestore(topicrestore.Displacement{Merge: true}, time.Time{}, r.ID, original)
	}
	if purge {
		l.excuse("it was purged after the last flush", func(o order) bool {
			return !o.sentAt.After(deletedAt) && (o.fate != acknowledged || !o.ackedAt.Before(flushedAt))
		})
	}
	l.finishRestore(r)
	switch {
	case !r.swaps:
		l.reached("restored under a free name")
	case purge:
		l.reached("merged from the backup")
	default:
		l.reached("merged from the trash")
	}
}

func (l *live) excuse(why string, applies func(order) bool) {
	for _, o := range l.app.orders() {
		if applies(o) {
			l.app.change([]int{o.number}, func(o *order) { o.excuse = cmp.Or(o.excuse, why) })
		}
	}
}

// replaceAndUndo takes the topic back to a moment, and then follows the command's note.
func (l *live) replaceAndUndo() {
	const copyName = "replaced"
	replace, original := topicrestore.Displacement{Replace: true}, l.id
	l.app.fallBehind(pick(l.history, 0, 3*time.Second, 12*time.Second))
	flushedAt, moment := l.takeMoment()
	l.idle()
	l.maybeLoseResponses()
	replacedAt := time.Now()
	r := l.beginRestore(replace, moment)
	l.finishRestore(r)
	replacement, servedAt := l.id, time.Now()
	l.awaitProducers()

	ledger := l.app.orders()
	found := l.readOrders(ordersTopic)
	l.requireOrders(slices.DeleteFunc(slices.Clone(ledger), func(o order) bool {
		return !o.ackedAt.Before(flushedAt) && !o.sentAt.After(servedAt)
	}), found)
	for _, o := range ledger {
		isLater := o.sentAt.Truncate(time.Millisecond).After(moment)
		if found[o.number] && isLater && o.fate == acknowledged && o.ackedAt.Before(replacedAt) {
			l.fail(undoIsExact, "the topic of %s has %s", l.clock(moment), l.describeOrder(o))
		}
	}

	l.maybeRestart()
	l.maybeLoseResponses()
	l.finishRestore(l.beginRestore(replace, time.Time{}, original))
	undoneAt := time.Now()
	l.awaitProducers() // otherwise they could follow the replacement's id to its next name
	l.insist(func(ctx context.Context, cl *kgo.Client) error {
		_, err := trashadmin.Restore(ctx, cl, trash.Entry{ID: replacement}, trash.Request{As: copyName})
		return err
	})
	found = l.readOrders(copyName)
	l.excuse("it was written to the replacement", func(o order) bool {
		wasInOriginal := o.fate == acknowledged && o.ackedAt.Before(replacedAt)
		return found[o.number] && !wasInOriginal && !o.sentAt.After(undoneAt)
	})
	l.succeed("ottla topic delete --purge "+copyName, func(ctx context.Context, cl *kgo.Client) error {
		results, err := storageadmin.DeleteTopics(ctx, cl, storageadmin.DeleteOptions{Purge: true}, copyName)
		return cmp.Or(err, results[copyName].Err)
	})
	l.reached("replacement undone")
}
