package decide

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/protocol/config"
)

func recovered(survivor *image.Image) *image.Image {
	img, _ := survivor.Apply(survivor.Offset()+image.OffsetGap, 1, survivor.JournalUnreadRecords())
	return img
}

func inheritFrom(t *testing.T, journaled *image.Image) kmsg.Request {
	req, err := InheritRequest(journaled, 3, config.Values{})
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

func TestARemovedDefaultOnlyLengthensARecoveredRetention(t *testing.T) {
	b := newTableBench(t)
	b.expect(b.createWith("t", tieringConfig, "true"), "")
	b.expect(b.set(config.Broker, "", "log.retention.ms", "5000000"), "")
	survivor := b.img
	removed, _ := b.img.Apply(b.img.Offset()+1, 1,
		[]*record.Record{record.Of(&record.Config{ResourceType: int32(config.Broker), Name: "log.retention.ms"})})
	for hours, want := range map[string]string{"1": "", "2": "7200000", "-2": "-1"} {
		req, err := InheritRequest(removed, 3, config.Values{Static: map[string]string{"log.retention.hours": hours}})
		if err != nil {
			t.Fatal(err)
		}
		b.img = recovered(survivor)
		b.apply(req)
		if got := b.img.Config(config.Topic, "t")["retention.ms"]; got != want {
			t.Errorf("with %s hours on the broker, retention.ms is %q, want %q", hours, got, want)
		}
	}
}
