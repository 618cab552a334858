package mirroradmin

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/meta/mirror/api"
	"ottla/internal/meta/mirror/state"
)

// mirrorBroker answers with a status, or ignores the tag if that is nil.
type mirrorBroker func(api.Request) (*api.Mirror, error)

func (b mirrorBroker) Request(_ context.Context, req kmsg.Request) (_ kmsg.Response, err error) {
	resp := kmsg.NewPtrDescribeClusterResponse()
	req.(*kmsg.DescribeClusterRequest).UnknownTags.Each(func(tag uint32, body []byte) {
		var r api.Request
		var m *api.Mirror
		if err = json.Unmarshal(body, &r); err != nil {
			return
		}
		if m, err = b(r); m != nil {
			body, err = json.Marshal(api.Response{Mirrors: []api.Mirror{*m}})
			resp.UnknownTags.Set(tag, body)
		}
	})
	return resp, err
}

func mirrorOf(t api.Topic, report api.Report) *api.Mirror {
	t.Name = "orders"
	return &api.Mirror{Name: "old", State: t.State, Lag: t.Lag, Topics: []api.Topic{t}, Report: report}
}

var (
	levelTopic   = api.Topic{State: state.Mirroring, Lag: api.Lag{CaughtUp: true}}
	copyingTopic = api.Topic{State: state.Mirroring,
		Lag: api.Lag{LagRecords: 600, SourceRecords: 1000, LagMs: api.Unknown, RemainingMs: 90_000}}
	stoppedTopic = api.Topic{State: state.Mirroring, Stopped: 1, Problems: []string{"truncated"}}
	deadSource   = api.Report{Problems: []api.Finding{{Text: "the source does not answer"}}}
)

func TestABrokerWithoutMirroringIsNoSuccess(t *testing.T) {
	kafka := mirrorBroker(func(api.Request) (*api.Mirror, error) { return nil, nil })
	if _, err := AskMirror(t.Context(), kafka, api.Request{Op: api.Promote}); !errors.Is(err, errNoMirroring) {
		t.Errorf("got %v", err)
	}
}

func TestOnlyAFreshStatusEndsTheWaitForAMirror(t *testing.T) {
	behind := api.Report{Groups: []api.Group{{Name: "billing", State: api.GroupBehind}}}
	for want, fresh := range map[string]*api.Mirror{
		"600 records behind, 40% copied, about 1m30s left": mirrorOf(copyingTopic, api.Report{}),
		"the source does not answer":                       mirrorOf(levelTopic, deadSource),
		"group offsets are behind: billing":                mirrorOf(levelTopic, behind),
	} {
		synctest.Test(t, func(t *testing.T) {
			asked := 0
			m, err := AwaitMirror(t.Context(), mirrorBroker(func(r api.Request) (*api.Mirror, error) {
				if !r.Fresh {
					return mirrorOf(levelTopic, api.Report{}), nil
				}
				asked++
				return fresh, nil
			}), api.Request{}, time.Minute, func(string) {})
			if m == nil || !strings.HasSuffix(fmt.Sprint(err), want) || asked > 10 {
				t.Errorf("got %v after %d fresh statuses, want %q", err, asked, want)
			}
		})
	}
}

func TestTheWaitForAMirrorPollsFromMemoryAndOutlastsARestart(t *testing.T) {
	for _, c := range []struct {
		last  *api.Mirror
		err   error
		want  string
		fresh int
	}{
		{last: mirrorOf(levelTopic, api.Report{}), want: "<nil>", fresh: 2},
		{last: mirrorOf(stoppedTopic, api.Report{}), want: "partitions of orders have stopped", fresh: 1},
		{err: kerr.ClusterAuthorizationFailed, want: "describe cluster", fresh: 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			began, asked := time.Now(), map[bool]int{}
			_, err := AwaitMirror(t.Context(), mirrorBroker(func(r api.Request) (*api.Mirror, error) {
				switch asked[r.Fresh]++; time.Since(began) {
				case 5 * time.Second:
					return nil, io.EOF
				case time.Minute:
					return c.last, c.err
				}
				return mirrorOf(copyingTopic, api.Report{}), nil
			}), api.Request{}, time.Hour, func(string) {})
			if !strings.Contains(fmt.Sprint(err), c.want) || asked[true] != c.fresh || time.Since(began) != time.Minute {
				t.Errorf("got %v after %v and the requests %v, want %q", err, time.Since(began), asked, c.want)
			}
		})
	}
}

func TestForceIsNotSuggestedWhileTheSourceAnswers(t *testing.T) {
	diverged := mirrorOf(levelTopic, api.Report{})
	diverged.Topics = append(diverged.Topics, api.Topic{State: state.Promoted, Problems: []string{"written since"}})
	clash := mirrorOf(levelTopic, api.Report{Problems: []api.Finding{{Topic: "new", Text: "new exists here"}}})
	for want, m := range map[string]*api.Mirror{"produce the missing records here": diverged, "by itself": clash} {
		if next := NextMirrorStep(m, nil); !strings.HasSuffix(next, want) {
			t.Errorf("got %q, want it to end in %q", next, want)
		}
	}
}

func TestADeadSourceIsOneProblem(t *testing.T) {
	m := mirrorOf(api.Topic{Problems: []string{"orders-0: no metadata: it is down", "orders-1: no leader"}},
		api.Report{Problems: []api.Finding{{Text: "No offsets: it is down"}, {Text: "It is down."}, {Text: "it is down"}}})
	if got := strings.Join(MirrorProblems(m), "|"); got != "It is down.|orders-1: no leader" {
		t.Errorf("got %q", got)
	}
}
