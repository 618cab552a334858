package group

import (
	"testing"
	"time"
)

// newBenchWithoutTopic has yet to get the topic "t".
func newBenchWithoutTopic(t *testing.T) growthBench {
	b := newGrowthBench(t, "group.consumer.session.timeout.ms=10000000", "group.consumer.max.session.timeout.ms=10000000")
	b.resize(0)
	return b
}

func (b growthBench) create() {
	b.advance(time.Second)
	b.resize(2)
	b.c.TopicCreated(b.topics.ids["t"], b.now)
	b.advance(time.Second)
}

func TestAGroupIsAtTheStartOfATopicThatItHasWaitedFor(t *testing.T) {
	for _, name := range []string{"classic", "consumer", "regex"} {
		t.Run(name, func(t *testing.T) {
			b := newBenchWithoutTopic(t)
			beginnings[name](b)
			b.create()
			if name == "regex" {
				b.advance(time.Minute)
				beginnings[name](b) // a heartbeat resolves the expression again
			}
			b.want(b.fetch(0, 1), "0=0 1=0")

			b.c.PartitionsAdded(true)
			b.reload()
			b.want(b.fetch(), "0=0 1=0")
		})
	}
}

func TestOnlyAGroupThatRunsAndNeverCommitsLosesItsStartOffsets(t *testing.T) {
	for name, c := range map[string]struct {
		then func(growthBench)
		want string
	}{
		"it runs":    {func(growthBench) {}, "1=-1"},
		"it stops":   {func(b growthBench) { b.beat(beatOf("a", -1)) }, "1=0"},
		"it commits": {func(b growthBench) { b.beat(beatOf("a", -1)); b.commitIn(0, 5); beginnings["consumer"](b) }, "1=0"},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBenchWithoutTopic(t)
			beginnings["consumer"](b)
			b.create()
			b.c.PartitionsAdded(true)
			c.then(b)
			b.advance(newTopicTime - time.Minute)
			b.want(b.fetch(1), "1=0")
			b.advance(time.Hour)
			b.want(b.fetch(1), c.want)
		})
	}
}

func TestAGroupThatBeginsAfterATopicsCreationIsNew(t *testing.T) {
	for name, begin := range beginnings {
		t.Run(name, func(t *testing.T) {
			b := newBenchWithoutTopic(t)
			b.create()
			begin(b)
			b.advance(time.Second)
			b.want(b.fetch(1), "1=-1")
		})
	}
}

func TestARunningGroupIsAtTheStartOfANewTopicOnlyIfItSubscribesSoon(t *testing.T) {
	for delay, want := range map[time.Duration]string{5 * time.Minute: "0=0 1=0", newTopicTime: "0=-1 1=-1"} {
		b := newBenchWithoutTopic(t)
		b.beat(consumerJoinOf("a", "other"))
		b.create()
		b.want(b.fetch(0, 1), "0=-1 1=-1")
		b.advance(delay)
		b.beat(consumerJoinOf("b", "t"))
		b.want(b.fetch(0, 1), want)
	}
}

func TestAGroupThatHasStoppedBeforeATopicsCreationIsForgotten(t *testing.T) {
	b := newBenchWithoutTopic(t)
	b.beat(consumerJoinOf("a", "t"))
	b.beat(beatOf("a", -1))
	b.create()
	if n := len(b.shard.counts.running); n != 0 {
		t.Errorf("%d groups count as running", n)
	}
	b.beat(consumerJoinOf("a", "t"))
	b.want(b.fetch(0, 1), "0=-1 1=-1")
}
