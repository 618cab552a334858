package cluster

import (
	"bytes"
	"context"
	"errors"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/admin/groupadmin"
	"ottla/log/batch"
	"ottla/log/vfs"
	"ottla/protocol"
	"ottla/protocol/queueheader"
)

// redriveTest has the queue q with two partitions, whose dead letters alternate between them.
type redriveTest struct {
	*testing.T
	*node
	disk    *vfs.Mem
	letters int
	// completed counts the letters that runs have sent for another one.
	completed atomic.Int64
}

func withLetters(t *testing.T, test func(*redriveTest)) {
	synctest.Test(t, func(t *testing.T) {
		disk := vfs.NewMem()
		r := &redriveTest{T: t, node: startBubbleNode(t, disk, smallShareTopics), disk: disk}
		r.topic(t, "again", 1)
		r.createQueue(t, groupadmin.QueueSpec{Name: "q", Partitions: 2})
		r.addLetters(10)
		test(r)
	})
}

func (r *redriveTest) addLetters(n int) {
	var letters []*kgo.Record
	for range n {
		number := []byte(strconv.Itoa(r.letters))
		letters = append(letters, &kgo.Record{Topic: "dlq.q", Value: number, Headers: []kgo.RecordHeader{
			{Key: queueheader.DeadLetterTopic, Value: []byte("q")}, {Key: queueheader.DeadLetterGroup, Value: []byte("q")},
			{Key: queueheader.DeadLetterPartition, Value: []byte(strconv.Itoa(r.letters % 2))},
			{Key: queueheader.DeadLetterOffset, Value: number},
		}})
		r.letters++
	}
	if err := r.client(r.T).ProduceSync(r.Context(), letters...).FirstErr(); err != nil {
		r.Fatal(err)
	}
}

// requestTap lets a test decide about each request. write sends it.
type requestTap struct {
	net.Conn
	tap func(key kmsg.Key, write func()) (broken bool)
}

func (c requestTap) Write(b []byte) (n int, err error) {
	if c.tap(kmsg.Key(b[4])<<8|kmsg.Key(b[5]), func() { n, err = c.Conn.Write(b) }) {
		c.Close()
		return 0, net.ErrClosed
	}
	return n, err
}

func (r *redriveTest) tapped(tap func(key kmsg.Key, write func()) (broken bool)) *kgo.Client {
	dial := r.client(r.T).OptValue(kgo.Dialer).(func(context.Context, string, string) (net.Conn, error))
	return r.client(r.T, kgo.Dialer(func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return requestTap{conn, tap}, nil
	}))
}

func (r *redriveTest) run(cl *kgo.Client, o groupadmin.RedriveOptions) int64 {
	done, err := groupadmin.Redrive(r.Context(), cl, "q", o)
	if err != nil {
		r.Errorf("redrive: %v", err)
	}
	r.completed.Add(done.SentBefore)
	return done.Sent
}

// crash runs a redrive of which no request arrives after its first n. It reports whether that was not enough.
func (r *redriveTest) crash(n int, counts func(kmsg.Key) bool, o groupadmin.RedriveOptions) bool {
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	var left atomic.Int64
	left.Store(int64(n))
	cl := r.tapped(func(key kmsg.Key, write func()) bool {
		if left.Load() <= 0 {
			cancel()
			return true
		}
		if counts(key) {
			left.Add(-1)
		}
		write()
		return false
	})
	_, err := groupadmin.Redrive(ctx, cl, "q", o)
	cl.Close()
	return err != nil
}

func isProduce(key kmsg.Key) bool { return key == kmsg.Produce }

// expectEachOnce checks that no letter is pending, and that the topics have one record for each.
func (r *redriveTest) expectEachOnce() {
	r.Helper()
	pending, err := groupadmin.DeadLetters(r.Context(), r.client(r.T), "q", groupadmin.LetterID{}, 1)
	if err != nil || len(pending) > 0 {
		r.Errorf("pending letters: %d (%v)", len(pending), err)
	}
	values := slices.Concat(r.storedValues(r.T, "q"), r.storedValues(r.T, "again"))
	slices.Sort(values)
	if len(values) != r.letters || len(slices.Compact(slices.Clone(values))) != r.letters {
		r.Errorf("%d letters were sent as %v", r.letters, values)
	}
}

func TestARedriveThatCrashesAtAnyRequestSendsEachLetterOnce(t *testing.T) {
	withLetters(t, func(r *redriveTest) {
		isStep := func(key kmsg.Key) bool { return key != kmsg.Metadata && key != kmsg.ApiVersions }
		for requests := 1; r.crash(requests, isStep, groupadmin.RedriveOptions{}); requests++ {
			r.addLetters(3) // so that the next run's batches differ
			r.run(r.client(r.T), groupadmin.RedriveOptions{})
			r.addLetters(4)
		}
		r.expectEachOnce()
	})
}

func TestARedriveFindsWhatACrashedOneHasSent(t *testing.T) {
	for name, o := range map[string]groupadmin.RedriveOptions{
		"the same": {}, "to another topic": {To: "again"}, "to all readers": {AllReaders: true},
	} {
		t.Run(name, func(t *testing.T) {
			withLetters(t, func(r *redriveTest) {
				if !r.crash(1, isProduce, groupadmin.RedriveOptions{}) {
					r.Fatal("the redrive did not crash")
				}
				r.node = startBubbleNode(r.T, r.disk.CrashClone(nil, 0), smallShareTopics)
				if sent := r.run(r.client(r.T), o); sent == 10 {
					r.Error("the crashed redrive has sent nothing")
				}
				r.expectEachOnce()
			})
		})
	}
}

func TestARedriveThatCrashedOnItsWayToAnotherTopicMustBeCompleted(t *testing.T) {
	withLetters(t, func(r *redriveTest) {
		elsewhere := groupadmin.RedriveOptions{To: "again"}
		if !r.crash(1, isProduce, elsewhere) {
			r.Fatal("the redrive did not crash")
		}
		r.node = startBubbleNode(r.T, r.disk.CrashClone(nil, 0), smallShareTopics)
		_, err := groupadmin.Redrive(r.Context(), r.client(r.T), "q", groupadmin.RedriveOptions{})
		if err == nil || !strings.Contains(err.Error(), "run it again with the same destination") {
			r.Errorf("a redrive to the queue: %v", err)
		}
		r.run(r.client(r.T), elsewhere)
		r.expectEachOnce()
	})
}

func TestARedriveDoesNotRepeatACrashedOneWhoseRecordsAreGone(t *testing.T) {
	withLetters(t, func(r *redriveTest) {
		elsewhere := groupadmin.RedriveOptions{To: "again"}
		r.crash(1, isProduce, elsewhere)
		time.Sleep(time.Second)
		same(r.T, "deleting the records", r.trim(r.T, "again", 10), nil)
		r.run(r.client(r.T), elsewhere)
		r.expectEndOffset(r.T, "again", 10)
	})
}

// clientList collects the clients that have it as a hook.
type clientList []*kgo.Client

func (c *clientList) OnNewClient(cl *kgo.Client) { *c = append(*c, cl) }

func TestARedriveRefusesLettersWhoseBatchMayBeForgotten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := vfs.NewMem()
		var before clientList
		r := &redriveTest{T: t, node: startBubbleNode(t, disk, smallShareTopics)}
		r.opts = append(r.opts, kgo.WithHooks(&before))
		r.topic(t, "again", 1)
		r.createQueue(t, groupadmin.QueueSpec{Name: "q"})
		r.setResourceConfigs(t, kmsg.ConfigResourceTypeTopic, "dlq.q", "retention.ms", "-1")
		r.addLetters(3)
		r.crash(1, isProduce, groupadmin.RedriveOptions{})
		for _, cl := range before { // they would keep dialling all week
			cl.Close()
		}
		closeNode(t, r.Node)
		time.Sleep(8 * 24 * time.Hour)
		r.node = startBubbleNode(t, disk, smallShareTopics)
		_, err := groupadmin.Redrive(t.Context(), r.client(t), "q", groupadmin.RedriveOptions{})
		if err == nil || !strings.Contains(err.Error(), "may have sent 3 dead letters") {
			t.Errorf("the redrive after 8 days: %v", err)
		}
		start := kadm.OffsetsList{{Topic: "dlq.q"}}.Offsets()
		_, err = r.admin(t).AlterShareGroupOffsets(t.Context(), "ottla.redrive.q", start)
		same(t, "resetting the group", err, nil)
		same(t, "the letters sent", r.run(r.client(t), groupadmin.RedriveOptions{}), int64(3))
	})
}

func TestOverlappingRedrivesWithDifferentOptionsSendEachLetterOnce(t *testing.T) {
	for name, o := range map[string]groupadmin.RedriveOptions{"to": {To: "again"}, "all readers": {AllReaders: true}} {
		t.Run(name, func(t *testing.T) {
			withLetters(t, func(r *redriveTest) {
				var started atomic.Bool
				r.run(r.tapped(func(key kmsg.Key, write func()) bool {
					if isProduce(key) && !started.Swap(true) {
						r.run(r.client(r.T), o)
					}
					write()
					return false
				}), groupadmin.RedriveOptions{})
				r.expectEachOnce()
			})
		})
	}
}

func TestLettersThatATopicRefusesCanGoElsewhere(t *testing.T) {
	withLetters(t, func(r *redriveTest) {
		r.topic(r.T, "keyed", 1, "cleanup.policy", "compact")
		_, err := groupadmin.Redrive(r.Context(), r.client(r.T), "q", groupadmin.RedriveOptions{To: "keyed"})
		if !errors.Is(err, kerr.InvalidRecord) {
			r.Errorf("a redrive of letters without keys: %v", err)
		}
		time.Sleep(time.Second)
		r.node = startBubbleNode(r.T, r.disk.CrashClone(nil, 0), smallShareTopics)
		r.run(r.client(r.T), groupadmin.RedriveOptions{})
		r.expectEachOnce()
	})
}

func TestARedriveThatLosesResponsesSendsEachLetterOnce(t *testing.T) {
	withLetters(t, func(r *redriveTest) {
		var produced atomic.Int64
		cl := r.tapped(func(key kmsg.Key, write func()) bool {
			write()
			lost := isProduce(key) && produced.Add(1) <= 3
			if lost {
				time.Sleep(time.Second)
			}
			return lost
		})
		if sent := r.run(cl, groupadmin.RedriveOptions{}); sent != 10 || produced.Load() <= 3 {
			r.Errorf("sent %d letters in %d requests", sent, produced.Load())
		}
		r.expectEachOnce()
	})
}

func TestARedriveThatIsOvertakenLeavesOutTheOthersLetters(t *testing.T) {
	for name, overtake := range map[string]func(r *redriveTest) (sent int64){
		"the same letters": func(r *redriveTest) int64 { return r.run(r.client(r.T), groupadmin.RedriveOptions{}) },
		"fewer letters":    func(r *redriveTest) int64 { return r.run(r.client(r.T), groupadmin.RedriveOptions{Max: 3}) },
		"as many other letters": func(r *redriveTest) (sent int64) {
			letters, err := groupadmin.DeadLetters(r.Context(), r.client(r.T), "q", groupadmin.LetterID{Offset: 8}, 1)
			if err != nil {
				r.Error(err)
				return 0
			}
			return r.run(r.client(r.T), groupadmin.RedriveOptions{Chosen: []groupadmin.LetterID{letters[0].ID()}})
		},
	} {
		for _, most := range []int64{1, 10} {
			t.Run(name+"/"+strconv.Itoa(int(most)), func(t *testing.T) {
				withLetters(t, func(r *redriveTest) {
					var started atomic.Bool
					var others int64
					cl := r.tapped(func(key kmsg.Key, write func()) bool {
						if isProduce(key) && !started.Swap(true) {
							others = overtake(r)
						}
						write()
						return false
					})
					sent := r.run(cl, groupadmin.RedriveOptions{Max: most}) + r.run(cl, groupadmin.RedriveOptions{})
					if r.completed.Load() == 0 || sent+others != 10 {
						r.Errorf("the runs report %d and %d letters", sent, others)
					}
					r.expectEachOnce()
				})
			})
		}
	}
}

func TestConcurrentRedrivesSendEachLetterOnce(t *testing.T) {
	withLetters(t, func(r *redriveTest) {
		r.addLetters(2500)
		var all sync.WaitGroup
		var sent atomic.Int64
		for range 4 {
			cl := r.client(r.T)
			all.Go(func() { sent.Add(r.run(cl, groupadmin.RedriveOptions{})) })
		}
		all.Wait()
		if sent.Load() != int64(r.letters) {
			r.Errorf("the runs report %d of %d letters", sent.Load(), r.letters)
		}
		r.expectEachOnce()
	})
}

func TestARedriveAfterAResetOfItsGroupSendsTheLettersAgain(t *testing.T) {
	withLetters(t, func(r *redriveTest) {
		for range 2 {
			if sent := r.run(r.client(r.T), groupadmin.RedriveOptions{}); sent != 10 {
				r.Errorf("sent %d letters", sent)
			}
			start := kadm.OffsetsList{{Topic: "dlq.q"}}.Offsets()
			if _, err := r.admin(r.T).AlterShareGroupOffsets(r.Context(), "ottla.redrive.q", start); err != nil {
				r.Fatal(err)
			}
		}
	})
}

// laneless stands for a leader of release 1.0, whose answers have no lane.
type laneless struct {
	net.Conn
	hidden *atomic.Bool
}

func (c laneless) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if at := bytes.Index(b[:n], []byte(`"lane":`)); at >= 0 {
		copy(b[at:], `"none":`)
		c.hidden.Store(true)
	}
	return n, err
}

func TestARedriveWithoutLanesSendsTheLettersOfEveryPartition(t *testing.T) {
	withLetters(t, func(r *redriveTest) {
		if _, err := r.admin(r.T).UpdatePartitions(r.Context(), 2, "dlq.q"); err != nil {
			r.Fatal(err)
		}
		time.Sleep(time.Second)
		letters := r.consumeAll(r.T, "dlq.q", 10)
		for i, l := range letters {
			letters[i] = &kgo.Record{Topic: l.Topic, Partition: 1, Value: []byte(strconv.Itoa(10 + i)), Headers: l.Headers}
		}
		r.letters += len(letters)
		producer := r.client(r.T, kgo.RecordPartitioner(kgo.ManualPartitioner()))
		if err := producer.ProduceSync(r.Context(), letters...).FirstErr(); err != nil {
			r.Fatal(err)
		}
		var hidden atomic.Bool
		dial := producer.OptValue(kgo.Dialer).(func(context.Context, string, string) (net.Conn, error))
		cl := r.client(r.T, kgo.Dialer(func(ctx context.Context, network, address string) (net.Conn, error) {
			conn, err := dial(ctx, network, address)
			if err != nil {
				return nil, err
			}
			return laneless{conn, &hidden}, nil
		}))
		if sent := r.run(cl, groupadmin.RedriveOptions{AllReaders: true}); sent != 20 || !hidden.Load() {
			r.Fatalf("sent %d letters; lanes hidden: %t", sent, hidden.Load())
		}
		r.expectEachOnce()
	})
}

// markless stands for a leader that answers a request to mark letters without the marks.
type markless struct{ net.Conn }

func (c markless) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	copy(b, bytes.ReplaceAll(b[:n], []byte(`"finished":`), []byte(`"whatever":`)))
	return n, err
}

func TestARedriveFailsIfTheLeaderDoesNotMarkTheLetters(t *testing.T) {
	withLetters(t, func(r *redriveTest) {
		dial := r.client(r.T).OptValue(kgo.Dialer).(func(context.Context, string, string) (net.Conn, error))
		cl := r.client(r.T, kgo.Dialer(func(ctx context.Context, network, address string) (net.Conn, error) {
			conn, err := dial(ctx, network, address)
			if err != nil {
				return nil, err
			}
			return markless{conn}, nil
		}))
		_, err := groupadmin.Redrive(r.Context(), cl, "q", groupadmin.RedriveOptions{})
		if err == nil || !strings.Contains(err.Error(), "has not marked the dead letters") {
			r.Errorf("the redrive ended with %v", err)
		}
		r.run(r.client(r.T), groupadmin.RedriveOptions{})
		r.expectEachOnce()
	})
}

func TestTheProducerIDOfARedriveIsOnlyForItsQueue(t *testing.T) {
	withLetters(t, func(r *redriveTest) {
		for named, want := range map[string]error{"q": nil, "other": kerr.InvalidRecord, "": kerr.InvalidRecord} {
			b := batch.NewBuilder()
			b.ProducerID, b.ProducerEpoch, b.BaseSequence = protocol.RedriveProducer("q", 1, true), 0, 0
			b.Add(1, nil, nil, batch.RecordHeader{Key: queueheader.RedriveGroup, Value: []byte(named)})
			topics, err := r.admin(r.T).ListTopics(r.Context(), "q")
			if err != nil {
				r.Fatal(err)
			}
			req := kmsg.NewPtrProduceRequest()
			req.Topics = []kmsg.ProduceRequestTopic{{Topic: "q", TopicID: topics["q"].ID,
				Partitions: []kmsg.ProduceRequestTopicPartition{{Records: b.Build(nil)}}}}
			resp, err := req.RequestWith(r.Context(), r.client(r.T))
			if err != nil {
				r.Fatal(err)
			}
			if got := kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode); got != want {
				r.Errorf("a record that names the queue %q: %v, want %v", named, got, want)
			}
		}
	})
}
