package decide

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/protocol"
	"ottla/protocol/config"
)

const week = 7 * 24 * time.Hour

// upgrading is a cluster of two brokers at the first released level, and its clock.
type upgrading struct {
	t   *testing.T
	v   *image.Image
	now time.Time
}

func newUpgrading(t *testing.T) *upgrading {
	u := &upgrading{t: t, v: image.Empty(), now: time.UnixMilli(1e12)}
	u.apply(record.Of(&record.FeatureLevel{Name: record.Feature, Level: int32(firstReleasedLevel)}))
	u.run(1, firstReleasedLevel)
	u.run(2, firstReleasedLevel)
	return u
}

// apply writes records, and then what ReviewUpgrade makes of them.
func (u *upgrading) apply(rs ...*record.Record) (due time.Time) {
	u.t.Helper()
	for range 5 {
		u.v, _ = u.v.Apply(u.v.Offset()+1, 1, rs)
		if rs, due = ReviewUpgrade(nil, u.v, u.now); len(rs) == 0 {
			return due
		}
		for _, r := range rs {
			if record.Level(r) > u.v.MetadataLevel() {
				u.t.Fatalf("the previous version cannot read %v", r)
			}
		}
	}
	u.t.Fatal("ReviewUpgrade does not come to rest")
	return due
}

func (u *upgrading) run(id int32, level int16) time.Time {
	return u.apply(record.Of(&record.BrokerRegistration{
		Id: id, IncarnationId: make([]byte, 16), Features: featuresUpTo(level),
	}))
}

func featuresUpTo(level int16) []*record.FeatureRange {
	list := []*record.FeatureRange{feature(record.Feature, record.MinLevel, level)}
	for _, f := range dependentFeatures {
		if f.metadataLevel <= level {
			list = append(list, feature(f.name, 0, f.level))
		}
	}
	return list
}

func (u *upgrading) set(afterMs string) {
	u.apply(record.Of(&record.Config{ResourceType: int32(config.Broker), Name: "ottla.finalize.after.ms", Value: &afterMs}))
}

func (u *upgrading) wantAfter(d time.Duration, level int16) {
	u.t.Helper()
	u.now = u.now.Add(d)
	if u.apply(); u.v.MetadataLevel() != level {
		u.t.Fatalf("level %d, want %d", u.v.MetadataLevel(), level)
	}
}

func TestAnUpgradeIsFinalizedAWeekAfterTheLastNode(t *testing.T) {
	u := newUpgrading(t)
	u.run(1, record.MaxLevel)
	u.wantAfter(2*week, firstReleasedLevel)
	if got := DescribeUpgrade(nil, u.v); !slices.Equal(got.Outdated, []int32{2}) || got.FinalizeAtMs != 0 {
		t.Errorf("with one old node: %+v", got)
	}
	want := u.now.Add(week)
	if due := u.run(2, record.MaxLevel); !due.Equal(want) || DescribeUpgrade(nil, u.v).FinalizeAtMs != want.UnixMilli() {
		t.Errorf("due at %v, want %v: %+v", due, want, DescribeUpgrade(nil, u.v))
	}
	u.wantAfter(week-time.Millisecond, firstReleasedLevel)
	u.run(2, record.MaxLevel) // a restart does not reset the clock
	u.wantAfter(time.Millisecond, record.MaxLevel)
	for _, f := range dependentFeatures {
		if on := u.v.Feature(f.name) > 0; on != (f.metadataLevel > firstReleasedLevel) {
			t.Errorf("%s is at level %d", f.name, u.v.Feature(f.name))
		}
	}
	if got := DescribeUpgrade(nil, u.v); got != nil || u.v.Config(internalResource, "") != nil {
		t.Errorf("after finalization: %+v, %v", got, u.v.Config(internalResource, ""))
	}
}

func TestARollbackRestartsTheUpgradeClock(t *testing.T) {
	u := newUpgrading(t)
	u.run(1, record.MaxLevel)
	u.run(2, record.MaxLevel)
	u.wantAfter(week-time.Hour, firstReleasedLevel)
	u.run(1, firstReleasedLevel)
	u.run(1, record.MaxLevel)
	u.wantAfter(week-time.Hour, firstReleasedLevel)
	u.wantAfter(time.Hour, record.MaxLevel)
}

func TestAutomaticFinalizationWaitsForBrokersThatAreDown(t *testing.T) {
	u := newUpgrading(t)
	u.run(1, record.MaxLevel)
	u.run(2, record.MaxLevel)
	u.apply(record.Of(&record.BrokerFencing{Id: 2, Epoch: int64(u.v.Broker(2).Epoch), Fenced: true}))
	u.wantAfter(2*week, firstReleasedLevel)
	u.run(2, record.MaxLevel)
	u.wantAfter(0, record.MaxLevel)
}

func TestFinalizationCanBeSetToNeverOrAtOnce(t *testing.T) {
	for _, never := range []string{"-1", "9223372036854775807", "7 days"} {
		u := newUpgrading(t)
		u.set(never)
		u.run(1, record.MaxLevel)
		u.run(2, record.MaxLevel)
		u.wantAfter(1000*week, firstReleasedLevel)
		u.set("0")
		u.wantAfter(0, record.MaxLevel)
	}
}

func TestLevelsThatEveryReleaseSupportsDoNotWait(t *testing.T) {
	u := &upgrading{t: t, v: image.Empty()}
	u.run(1, record.MaxLevel)
	u.wantAfter(0, firstReleasedLevel)
	if got := u.v.Feature(record.Transactions); got != record.MaxTransactions {
		t.Errorf("%s is at level %d", record.Transactions, got)
	}
}

func TestUpdateFeaturesRespectsDependenciesOnTheMetadataLevel(t *testing.T) {
	const dependent = record.Transactions
	for name, c := range map[string]struct {
		updates map[string]int16
		want    int16 // the level of the dependent feature
		refusal string
	}{
		"alone":              {map[string]int16{dependent: 1}, 0, "level 4. Run `ottla cluster finalize`"},
		"with a low level":   {map[string]int16{dependent: 1, record.Feature: 3}, 0, "depends on ottla.metadata level 4"},
		"with its level":     {map[string]int16{dependent: 1, record.Feature: 4}, 1, ""},
		"kept off":           {map[string]int16{dependent: 0, record.Feature: 4}, 0, ""},
		"comes with a level": {map[string]int16{record.Feature: 4}, record.MaxTransactions, ""},
	} {
		v, _ := image.Empty().Apply(1, 1, []*record.Record{record.Of(&record.BrokerRegistration{
			Id: 1, IncarnationId: make([]byte, 16), Features: featuresUpTo(record.MaxLevel),
		})})
		req := kmsg.NewPtrUpdateFeaturesRequest()
		req.Version = 2
		for feature, level := range c.updates {
			req.FeatureUpdates = append(req.FeatureUpdates,
				kmsg.UpdateFeaturesRequestFeatureUpdate{Feature: feature, MaxVersionLevel: level, UpgradeType: upgrade})
		}
		outcome, err := Decide(Env{}, v, time.Time{}, protocol.Itself, req)
		if err != nil {
			t.Fatal(err)
		}
		message := outcome.Reply.(*kmsg.UpdateFeaturesResponse).ErrorMessage
		if (message == nil) != (c.refusal == "") || message != nil && !strings.Contains(*message, c.refusal) {
			t.Errorf("%s: %+v", name, outcome.Reply)
		}
		if v, _ = v.Apply(2, 1, outcome.Records); v.Feature(dependent) != c.want {
			t.Errorf("%s: level %d, want %d", name, v.Feature(dependent), c.want)
		}
	}
}

func TestFinalizationRestartsTheRetentionOfOffsets(t *testing.T) {
	for name, finalize := range map[string]func(*upgrading){
		"by itself": func(u *upgrading) { u.wantAfter(week, record.MaxLevel) },
		"at once":   func(u *upgrading) { u.set("0") },
		"on request": func(u *upgrading) {
			req := &kmsg.UpdateFeaturesRequest{Version: 2, FeatureUpdates: []kmsg.UpdateFeaturesRequestFeatureUpdate{
				{Feature: record.Feature, MaxVersionLevel: record.MaxLevel, UpgradeType: upgrade},
			}}
			outcome, err := Decide(Env{}, u.v, u.now, protocol.Itself, req)
			if err != nil {
				t.Fatal(err)
			}
			u.apply(outcome.Records...)
		},
	} {
		u := newUpgrading(t)
		u.run(1, record.MaxLevel)
		u.run(2, record.MaxLevel)
		finalize(u)
		want := u.now
		finalize(u)
		if got := u.v.OffsetRetentionStart(); !got.Equal(want) {
			t.Errorf("%s: the retention starts at %v, want %v", name, got, want)
		}
	}
}
