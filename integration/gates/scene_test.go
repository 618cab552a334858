//go:build gates

package gates

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/log/segment"
)

// scene is a node with topics and a group of one member, and a connection to it.
type scene struct {
	conn       *conn
	member     string
	generation int32
}

// set makes the scene on the node at address.
func set(t *testing.T, address string) *scene {
	t.Helper()
	s := &scene{conn: dial(t, address)}
	for name, partitions := range map[string]int32{"one": 1, "eight": 8, "small": 1, "large": 1, "empty": 1} {
		s.must(t, create(name, partitions), created)
	}
	for _, name := range manyTopics() {
		s.must(t, create(name, 1), created)
	}
	for range 2 {
		s.must(t, produce("small", records(1000), 1), produced)
		s.must(t, produce("large", records(128<<10), 1), produced)
	}
	s.must(t, produce("one", records(1000), 1), produced)
	s.join(t)
	s.must(t, committing(s, 0), offsetCommitted)
	return s
}

// fillPool has the node make so many chunks for what is written behind, by a request to as many partitions. How many a load needs at a time depends on where a timer falls, so left to
// itself the pool may grow in every round.
func (s *scene) fillPool(t *testing.T, chunks int32) {
	t.Helper()
	s.must(t, create("wide", chunks), created)
	for range 2 {
		s.must(t, produce("wide", records(1000), chunks), produced)
	}
}

// must repeats a request while its answer says that this will help.
func (s *scene) must(t *testing.T, req kmsg.Request, check func(kmsg.Response) int16) kmsg.Response {
	t.Helper()
	for {
		resp, err := s.conn.ask(req)
		if err == nil {
			err = kerr.ErrorForCode(check(resp))
		}
		switch {
		case err == nil:
			return resp
		case kerr.IsRetriable(err) && t.Context().Err() == nil:
		default:
			t.Fatalf("%s: %v", kmsg.NameForKey(req.Key()), err)
		}
	}
}

// awaitWritten returns when the logs' files have all records: what is written behind counts for the round that brought it, wherever a timer falls. No log here has a second segment.
func (s *scene) awaitWritten(t *testing.T) {
	t.Helper()
	resp := s.must(t, &kmsg.DescribeLogDirsRequest{Version: 4}, func(r kmsg.Response) int16 { return r.(*kmsg.DescribeLogDirsResponse).Dirs[0].ErrorCode })
	dir := resp.(*kmsg.DescribeLogDirsResponse).Dirs[0]
	for _, topic := range dir.Topics {
		for _, p := range topic.Partitions {
			if p.Size > 0 {
				awaitSize(t, filepath.Join(dir.Dir, fmt.Sprint(topic.Topic, "-", p.Partition), segment.Name(0, segment.LogSuffix)), p.Size)
			}
		}
	}
}

func awaitSize(t *testing.T, file string, size int64) {
	t.Helper()
	for deadline, look := time.Now().Add(patience), time.Tick(5*time.Millisecond); ; <-look {
		switch info, err := os.Stat(file); {
		case err != nil:
			t.Fatal(err)
		case info.Size() >= size:
			return
		case time.Now().After(deadline):
			t.Fatalf("%s has %d of %d bytes", file, info.Size(), size)
		}
	}
}

func (s *scene) join(t *testing.T) {
	t.Helper()
	s.must(t, finding(s, 0), func(r kmsg.Response) int16 { return r.(*kmsg.FindCoordinatorResponse).Coordinators[0].ErrorCode })
	join := kmsg.NewPtrJoinGroupRequest()
	join.Version, join.Group, join.ProtocolType, join.SessionTimeoutMillis, join.RebalanceTimeoutMillis = 3, group, "consumer", 300_000, 300_000
	join.Protocols = []kmsg.JoinGroupRequestProtocol{{Name: "range"}}
	joined := s.must(t, join, func(r kmsg.Response) int16 { return r.(*kmsg.JoinGroupResponse).ErrorCode }).(*kmsg.JoinGroupResponse)
	s.member, s.generation = joined.MemberID, joined.Generation
	sync := kmsg.NewPtrSyncGroupRequest()
	sync.Version, sync.Group, sync.MemberID, sync.Generation = 3, group, s.member, s.generation
	sync.GroupAssignment = []kmsg.SyncGroupRequestGroupAssignment{{MemberID: s.member}}
	s.must(t, sync, func(r kmsg.Response) int16 { return r.(*kmsg.SyncGroupResponse).ErrorCode })
}
