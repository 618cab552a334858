package admin

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/protocol"
)

// slowCluster is brokers 1 and 2, at one:9092 and two:9092, for a synctest bubble. Broker 1 answers at once.
type slowCluster struct {
	stall    time.Duration // broker 2 sends nothing for this long after the start
	latency  time.Duration // of each answer of broker 2
	fencedAt time.Duration // when broker 2 is fenced; 0 for never
	lostFrom time.Duration // when broker 1 finds the quorum lost; 0 for never
	dead     bool          // broker 2 refuses connections
	report   string        // that both brokers give, as JSON
	options  []kgo.Opt     // of the operation's client

	began   time.Time
	serving sync.WaitGroup
}

func (c *slowCluster) dial(_ context.Context, _, address string) (net.Conn, error) {
	if c.dead && address == "two:9092" {
		return nil, &net.OpError{Op: "dial", Err: errors.New("connection refused")}
	}
	client, server := net.Pipe()
	c.serving.Go(func() {
		defer server.Close()
		for c.serve(server, address == "two:9092") == nil {
		}
	})
	return client, nil
}

func (c *slowCluster) serve(conn net.Conn, slow bool) error {
	request := make([]byte, 4)
	if _, err := io.ReadFull(conn, request); err != nil {
		return err
	}
	request = append(request, make([]byte, binary.BigEndian.Uint32(request))...)
	if _, err := io.ReadFull(conn, request[4:]); err != nil {
		return err
	}
	if slow {
		time.Sleep(max(c.latency, c.stall-time.Since(c.began)))
	}
	resp := requestKey(request).Response()
	resp.SetVersion(int16(binary.BigEndian.Uint16(request[6:])))
	c.fill(resp)
	body := slices.Clone(request[8:12])
	if resp.IsFlexible() && resp.Key() != kmsg.ApiVersions.Int16() {
		body = append(body, 0)
	}
	body = resp.AppendTo(body)
	_, err := conn.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(body))), body...))
	return err
}

func (c *slowCluster) fill(resp kmsg.Response) {
	switch resp := resp.(type) {
	case *kmsg.ApiVersionsResponse:
		for _, key := range []kmsg.Key{kmsg.Produce, kmsg.Metadata, kmsg.ListGroups, kmsg.DescribeCluster,
			kmsg.DescribeConfigs} {
			resp.ApiKeys = append(resp.ApiKeys, kmsg.ApiVersionsResponseApiKey{ApiKey: key.Int16(), MaxVersion: 1})
		}
	case *kmsg.MetadataResponse:
		resp.Brokers = []kmsg.MetadataResponseBroker{
			{NodeID: 1, Host: "one", Port: 9092}, {NodeID: 2, Host: "two", Port: 9092}}
	case *kmsg.DescribeClusterResponse:
		resp.Brokers = []kmsg.DescribeClusterResponseBroker{
			{NodeID: 1, Host: "one", Port: 9092}, {NodeID: 2, Host: "two", Port: 9092}}
		if c.fencedAt > 0 && time.Since(c.began) >= c.fencedAt {
			resp.Brokers = resp.Brokers[:1]
		}
		if c.report != "" {
			resp.UnknownTags.Set(protocol.ReportTag, []byte(c.report))
		}
		var lostFor time.Duration
		if c.lostFrom > 0 {
			lostFor = max(time.Since(c.began)-c.lostFrom, 0)
		}
		resp.UnknownTags.Set(protocol.ContactTag,
			binary.BigEndian.AppendUint64([]byte{0, 0, 0, 1}, uint64(lostFor.Milliseconds())))
	}
}

// watch calls run with a started watch and its client, in a synctest bubble.
func (c *slowCluster) watch(t *testing.T, run func(*testing.T, *Watch, *kgo.Client)) {
	synctest.Test(t, func(t *testing.T) {
		c.began = time.Now()
		defer c.serving.Wait()
		w := NewWatch(t.Context(), Seeds{Addresses: []string{"one:9092"}, Options: []kgo.Opt{kgo.Dialer(c.dial)}}, nil)
		defer w.Close()
		opts := append(w.Options(c.dial), kgo.SeedBrokers("one:9092"), kgo.WithContext(w.Context()))
		cl, err := kgo.NewClient(append(opts, c.options...)...)
		if err != nil {
			t.Fatal(err)
		}
		defer cl.Close()
		w.Start(cl)
		run(t, w, cl)
	})
}

// askBrokerTwo sends a request that only broker 2 can answer, without retries.
func askBrokerTwo(w *Watch, cl *kgo.Client) error {
	_, err := cl.Broker(2).Request(w.Context(), kmsg.NewPtrListGroupsRequest())
	return err
}

// franz-go may pick the dead broker for every attempt at a request that any broker can answer.
func TestAnotherBrokerAnswersForADeadOneUnlessItIsMeant(t *testing.T) {
	configs := func(kind kmsg.ConfigResourceType, name string) kmsg.Request {
		return &kmsg.DescribeConfigsRequest{
			Resources: []kmsg.DescribeConfigsRequestResource{{ResourceType: kind, ResourceName: name}}}
	}
	report := kmsg.NewPtrDescribeClusterRequest()
	report.UnknownTags.Set(protocol.ReportTag, []byte{0})
	for name, c := range map[string]struct {
		request  kmsg.Request
		answered bool
	}{
		"the brokers":          {kmsg.NewPtrDescribeClusterRequest(), true},
		"a topic's configs":    {configs(kmsg.ConfigResourceTypeTopic, "t"), true},
		"cluster-wide configs": {configs(kmsg.ConfigResourceTypeBroker, ""), true},
		"its report":           {report, false},
		"its configs":          {configs(kmsg.ConfigResourceTypeBroker, "2"), false},
		"its groups":           {kmsg.NewPtrListGroupsRequest(), false},
	} {
		(&slowCluster{dead: true}).watch(t, func(t *testing.T, w *Watch, cl *kgo.Client) {
			if _, err := cl.Broker(2).Request(w.Context(), c.request); (err == nil) != c.answered {
				t.Errorf("asking dead broker 2 for %s: %v", name, err)
			}
		})
	}
}

func TestACommandWaitsForABrokerThatPauses(t *testing.T) {
	(&slowCluster{stall: 8 * time.Second}).watch(t, func(t *testing.T, w *Watch, cl *kgo.Client) {
		if err := askBrokerTwo(w, cl); err != nil {
			t.Error(err)
		}
	})
}

func TestACommandNamesAFrozenBrokerThatIsFenced(t *testing.T) {
	for _, at := range []time.Duration{2 * time.Second, 5 * time.Second} {
		c := &slowCluster{stall: time.Minute, fencedAt: at}
		c.watch(t, func(t *testing.T, w *Watch, cl *kgo.Client) {
			err := askBrokerTwo(w, cl)
			if silent, ok := errors.AsType[*NoAnswerError](err); !ok || silent.Node != 2 || !w.Outage().IsSilent(2) {
				t.Errorf("got %v in the outage %q, want no answer from node 2", err, w.Outage().Cause())
			}
		})
	}
}

// The storage commands allow a request minutes, so only the watch ends this wait.
func TestALongCommandDoesNotWaitForAFencedBroker(t *testing.T) {
	const stall = 4 * time.Minute
	for _, askAt := range []time.Duration{0, 40 * time.Second} { // before and after the fencing
		c := &slowCluster{stall: stall, fencedAt: 20 * time.Second,
			options: []kgo.Opt{kgo.RequestTimeoutOverhead(StorageCommandTimeout)}}
		c.watch(t, func(t *testing.T, w *Watch, cl *kgo.Client) {
			time.Sleep(askAt)
			err := askBrokerTwo(w, cl)
			if silent, ok := errors.AsType[*NoAnswerError](err); !ok || silent.Node != 2 || !w.persists() {
				t.Errorf("asked at %v: got %v, want no answer from node 2", askAt, err)
			}
			time.Sleep(stall)
			if err := askBrokerTwo(w, cl); err != nil {
				t.Errorf("asked at %v: the broker is back, and the request fails: %v", askAt, err)
			}
		})
	}
}

func TestAPageDoesNotWaitForAFrozenBroker(t *testing.T) {
	(&slowCluster{stall: 4 * time.Second}).watch(t, func(t *testing.T, w *Watch, cl *kgo.Client) {
		w.Hurry()
		err := askBrokerTwo(w, cl)
		if silent, ok := errors.AsType[*NoAnswerError](err); !ok || silent.Node != 2 {
			t.Errorf("got %v, want no answer from node 2", err)
		}
	})
}

func TestADistantBrokerIsNotSilent(t *testing.T) {
	(&slowCluster{latency: 2 * time.Second}).watch(t, func(t *testing.T, w *Watch, _ *kgo.Client) {
		w.nextSurvey.Stop() // it would wait for a mutex, which stops the bubble's clock
		if o := w.Survey(); o.Any() {
			t.Error(o.Cause())
		}
	})
}

func TestAQuorumThatIsLostDuringASurveyEndsTheWait(t *testing.T) {
	c := &slowCluster{stall: time.Minute, lostFrom: 4500 * time.Millisecond}
	c.watch(t, func(t *testing.T, w *Watch, cl *kgo.Client) {
		err := askBrokerTwo(w, cl)
		if _, ok := errors.AsType[*NoAnswerError](err); !ok || !w.Outage().Stale() || w.persists() {
			t.Errorf("got %v in the outage %q; the operation persists: %v", err, w.Outage().Cause(), w.persists())
		}
	})
}

func TestARefusedConnectionNamesItsAddress(t *testing.T) {
	got := PlainText("cannot describe queue jobs: unable to dial: dial tcp 10.0.0.7:9092: connect: connection refused")
	if want := "cannot describe queue jobs: nothing listens at 10.0.0.7:9092"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

// RunWatchedCommand is a command that takes the given time, against brokers that all give the same report.
func RunWatchedCommand(t *testing.T, report string, runs time.Duration, start func(context.Context, Seeds) func()) {
	c := &slowCluster{report: report}
	c.watch(t, func(_ *testing.T, w *Watch, _ *kgo.Client) {
		stop := start(w.Context(), w.seeds)
		time.Sleep(runs)
		stop()
	})
}
