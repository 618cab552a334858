package cluster

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/admin/loss"
	"ottla/protocol"
	"ottla/protocol/config"
)

// writeWithWrongClocks writes a record from the future, and one from 1970 half a minute later.
func writeWithWrongClocks(t *testing.T, cl *kgo.Client, topic string) {
	for _, at := range []time.Time{time.Now().AddDate(3, 0, 0), time.UnixMilli(time.Now().Unix())} {
		if err := cl.ProduceSync(t.Context(), &kgo.Record{Topic: topic, Timestamp: at}).FirstErr(); err != nil {
			t.Fatal(err)
		}
		time.Sleep(30 * time.Second)
	}
}

func TestMirrorsAndTheirFollowersAgreeOnArrivals(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newMirrorRig(t, 1, 3)
		r.source.createTopic("t", 1, "segment.ms", "10000")
		between := time.Now().Add(15 * time.Second)
		writeWithWrongClocks(t, r.source.all.client(t), "t")
		r.create()
		r.awaitCaughtUp()
		p := kmsg.NewListOffsetsRequestTopicPartition()
		p.Timestamp = between.UnixMilli()
		p.UnknownTags.Set(protocol.ByArrivalTag, nil)
		req := kmsg.NewPtrListOffsetsRequest()
		req.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: "t", Partitions: []kmsg.ListOffsetsRequestTopicPartition{p}}}
		for i := range r.target.nodes { // one of them leads, and hands over
			r.target.restart(i)
			time.Sleep(5 * time.Second)
			resp, err := req.RequestWith(t.Context(), r.target.all.client(t))
			if err != nil {
				t.Fatal(err)
			}
			if got := resp.Topics[0].Partitions[0]; got.ErrorCode != 0 || got.Offset != 1 {
				t.Fatalf("after the restart of node %d: %+v", i, got)
			}
		}
	})
}

func TestRetentionAndItsForecastGoByArrival(t *testing.T) {
	for name, configs := range map[string][]string{
		"local":    {"segment.ms", "10000"},
		"tiered":   {"remote.storage.enable", "true", "local.retention.ms", "1000"},
		"diskless": {"diskless.enable", "true", "local.retention.ms", "1000"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := prepareTopicRestoreRig(t, 1, "log.retention.check.interval.ms", "1000",
					"log.diskless.enable", "false")
				r.startVoters()
				values := map[string]*string{"retention.ms": new("90000")}
				for i := 0; i < len(configs); i += 2 {
					values[configs[i]] = &configs[i+1]
				}
				cl, adm := r.all.client(t), r.all.admin(t)
				_, err := adm.CreateTopic(t.Context(), 1, 1, values, "t")
				r.check(err)
				writeWithWrongClocks(t, cl, "t")
				forecast := loss.Forecast(t.Context(), cl, config.Topic, "t", loss.Edits{"retention.ms": new("45000")})
				if got := strings.Join(forecast, "; "); !strings.Contains(got, "up to 1 of 2 records") {
					t.Errorf("the forecast is %q", got)
				}
				for want := range int64(3) { // at 80, 110 and 140 seconds
					time.Sleep(20 * time.Second)
					starts, err := adm.ListStartOffsets(t.Context(), "t")
					r.check(err)
					if got := starts["t"][0]; got.Offset != want {
						t.Fatalf("the log starts at %+v, want offset %d", got, want)
					}
					time.Sleep(10 * time.Second)
				}
			})
		})
	}
}
