package decide

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/protocol"
	"ottla/protocol/config"
)

func recovered(survivor *image.Image) *image.Image {
	img, _ := survivor.Apply(survivor.Offset()+image.OffsetGap, 1, survivor.JournalUnreadRecords())
	return img
}

func inheritFrom(t *testing.T, journaled *image.Image) kmsg.Request {
	req, err := InheritRequest(1, journaled, 3, JournalGaps{})
	if err != nil {
		t.Fatal(err)
	}
	return req
}

func TestARecoveredTopicHasTheNewerRetention(t *testing.T) {
	b := newTableBench(t)
	b.expect(b.createWith("t", tieringConfig, "true"), "")
	first := b.img
	b.expect(b.set(config.Broker, "", "log.retention.ms", "-1"), "")
	byDefault := b.img
	b.expect(b.set(config.Topic, "t", "retention.ms", "5000"), "")
	for name, c := range map[string]struct {
		survivor, journaled *image.Image
		want                string
	}{
		"a missed config":         {first, b.img, "5000"},
		"a missed default":        {first, byDefault, "-1"},
		"a known default":         {byDefault, byDefault, ""},
		"an older journal":        {b.img, first, "5000"},
		"two recoveries in a row": {recovered(first), b.img, "5000"},
	} {
		b.img = recovered(c.survivor)
		b.apply(inheritFrom(t, c.journaled))
		if got := b.img.Config(config.Topic, "t")["retention.ms"]; got != c.want {
			t.Errorf("%s: retention.ms is %q, want %q", name, got, c.want)
		}
	}
}

func TestAJournalSwitchesTieringOnOnlyIfTheRecoveryMissedThat(t *testing.T) {
	b := newTableBench(t)
	b.expect(b.createWith("t", "remote.log.delete.on.disable", "true"), "")
	history := []*image.Image{b.img}
	for _, value := range []string{"true", "false", "true", "false"} {
		b.expect(b.set(config.Topic, "t", tieringConfig, value), "")
		history = append(history, b.img)
	}
	for i, survivor := range history {
		for j, journaled := range history {
			b.img = recovered(survivor)
			b.apply(inheritFrom(t, journaled))
			got, want := config.Tiered(b.img.Config(config.Topic, "t")), i%2 == 1 || j > i && j%2 == 1
			if g := b.img.InheritedGeneration(); got != want || g != 3 {
				t.Errorf("metadata after %d switches, journal after %d: tiered is %t, generation %d", i, j, got, g)
			}
		}
	}
}

func TestARecoveryCreatesTheTieredTopicsThatItHasMissed(t *testing.T) {
	b := newTableBench(t)
	before := b.img
	b.expect(b.createWith("t", tieringConfig, "true"), "")
	with := b.img
	id, other := with.Topic("t").ID, protocol.TopicID{99}
	next := func(img *image.Image, r *record.Record) *image.Image {
		img, _ = img.Apply(img.Offset()+1, 1, []*record.Record{r})
		return img
	}
	grown := next(with, record.Of(&record.Partition{
		TopicId: id[:], Partition: int32(len(with.Topic("t").Partitions)), Replicas: []int32{1}, Isr: []int32{1},
		Directories: make([]byte, 16),
	}))
	namesake := next(before, record.Of(&record.Topic{Name: "t", Id: other[:]}))
	for name, c := range map[string]struct {
		survivor, journaled *image.Image
		want                bool
	}{
		"a topic":         {before, with, true},
		"a partition":     {with, grown, true},
		"a deleted topic": {next(with, record.Of(&record.TopicDeletion{TopicId: id[:]})), with, false},
		"a topic that was deleted and created again": {namesake, grown, true},
		"a name that another cluster has used again": {namesake, recovered(grown), false},
	} {
		b.img = recovered(c.survivor)
		b.apply(inheritFrom(t, c.journaled))
		last := b.img.Partition(id, int32(len(c.journaled.Topic("t").Partitions)-1))
		if (last != nil) != c.want || config.Tiered(b.img.Config(config.Topic, "t")) != c.want ||
			c.want && last.LeaderEpoch < image.EpochGap {
			t.Errorf("%s: the last partition is %+v, with the configs %v", name, last, b.img.Config(config.Topic, "t"))
		}
		if loss := b.img.CatalogLoss(); loss != b.img.Offset() {
			t.Errorf("%s: the catalog's loss is at offset %d, want %d", name, loss, b.img.Offset())
		}
	}
}

func TestARecoveredTopicKeepsAllIfADefaultWasRemoved(t *testing.T) {
	for _, c := range []struct{ name, was, want string }{
		{"retention.ms", "5000000", "-1"}, {"retention.bytes", "5000000", "-1"}, {"cleanup.policy", "compact", ""},
	} {
		b := newTableBench(t)
		b.expect(b.set(config.Broker, "", "log."+c.name, c.was), "")
		b.expect(b.createWith("t", tieringConfig, "true"), "")
		removed, _ := b.img.Apply(b.img.Offset()+1, 1,
			[]*record.Record{record.Of(&record.Config{ResourceType: int32(config.Broker), Name: "log." + c.name})})
		b.img = recovered(b.img)
		b.apply(inheritFrom(t, removed))
		if got, set := b.img.Config(config.Topic, "t")[c.name]; !set || got != c.want {
			t.Errorf("%s is %q (set: %t), want %q", c.name, got, set, c.want)
		}
		b.expect(b.set(config.Topic, "t", "max.message.bytes", "4096"), "") // the configs are valid
		b.expect(b.set(config.Topic, "t", c.name, c.was), "")
	}
}

func TestAnEmptyPolicyDoesNotAcceptTheLossOfCompactedRecords(t *testing.T) {
	b := newTableBench(t)
	b.expect(b.createWith("t", tieringConfig, "true", "remote.log.delete.on.disable", "true", "cleanup.policy", ""), "")
	b.expect(b.set(config.Topic, "t", tieringConfig, "false"), compactedLoss)
	b.expect(b.set(config.Topic, "t", "cleanup.policy", "delete"), "")
	b.expect(b.set(config.Topic, "t", tieringConfig, "false"), "")
}

func TestAnUncleanElectionOfTheCatalogIsReportedUntilItIsDismissed(t *testing.T) {
	level := &record.FeatureLevel{Name: record.Feature, Level: int32(record.LevelOfCustody)}
	img, _ := image.Empty().Apply(0, 1, []*record.Record{record.Of(level)})
	expect := func(want int, after string, change func(*decision) (Outcome, error)) {
		t.Helper()
		d := &decision{view: img, now: time.Unix(1e9, 0)}
		if _, err := change(d); err != nil {
			t.Fatal(err)
		}
		img, _ = img.Apply(img.Offset()+1, 1, d.records)
		if got := img.RecoveryNotices(); len(got) != want {
			t.Fatalf("after %s: %+v", after, got)
		}
	}
	expect(1, "the election", func(d *decision) (Outcome, error) {
		d.noteCatalogLoss()
		return Outcome{}, nil
	})
	expect(1, "a replacement of all configs", func(d *decision) (Outcome, error) {
		return d.replaceConfigs(&kmsg.AlterConfigsRequest{
			Resources: []kmsg.AlterConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeBroker}},
		})
	})
	expect(0, "the dismissal", func(d *decision) (Outcome, error) {
		cluster := []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeBroker,
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{
				{Name: config.RecoveryIncomplete, Op: kmsg.IncrementalAlterConfigOpDelete},
			},
		}}
		return d.alterConfigs(&kmsg.IncrementalAlterConfigsRequest{Resources: cluster})
	})
	if left := img.RecoveryDismissalRecords(); len(left) > 0 {
		t.Errorf("the metadata keeps %v", left)
	}
}
