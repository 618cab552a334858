package decide

import (
	"fmt"
	"math"
	"testing"
	"time"

	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/internal/meta/fitness"
	"ottla/protocol"
	"ottla/protocol/config"
)

type idList = []protocol.BrokerID

// withPartition returns brokers 1 to 4, and one partition whose replicas are all in sync and whose first replica
// leads. Each replica is in the directory that has its broker's number.
func withPartition(replicas idList, configs ...*record.Config) *image.Image {
	topic := protocol.ID{0: 't'}
	records := []*record.Record{record.Of(&record.Topic{Name: "t", Id: topic[:]})}
	for id := range byte(4) {
		dir := protocol.ID{id + 1}
		records = append(records,
			record.Of(&record.BrokerRegistration{Id: int32(id + 1), IncarnationId: dir[:], Directories: dir[:]}))
	}
	var dirs []protocol.DirectoryID
	for _, id := range replicas {
		dirs = append(dirs, protocol.ID{byte(id)})
	}
	ids := brokerList(replicas).Ids
	records = append(records, record.Of(&record.Partition{
		TopicId: topic[:], Replicas: ids, Isr: ids, Leader: ids[0], Directories: directoryBytes(dirs),
	}))
	for _, c := range configs {
		records = append(records, record.Of(c))
	}
	return after(image.Empty(), records...)
}

func after(img *image.Image, records ...*record.Record) *image.Image {
	next, _ := img.Apply(img.Offset()+1, 1, records)
	return next
}

func TestABrokerStepsAsideAsFarAsTheISRCanSpareIt(t *testing.T) {
	type marks = map[protocol.BrokerID]*fitness.Mark
	slow := &fitness.Mark{Cause: fitness.DiskSlow, Latency: time.Second}
	hung := &fitness.Mark{Cause: fitness.DiskStalled, Latency: time.Minute}
	well := &fitness.Mark{Cause: fitness.DiskStalled, Latency: time.Hour, Recovering: true}
	elsewhere := &fitness.Mark{Cause: fitness.DiskSlow, Directories: []protocol.DirectoryID{{9}}}
	minISR := []*record.Config{{ResourceType: int32(config.Topic), ResourceName: "t", Name: image.MinISRConfig, Value: new("3")}}
	drained := []*record.Config{{ResourceType: int32(config.Broker), Name: "ottla.drained", Value: new("2")}}
	for name, c := range map[string]struct {
		replicas idList
		configs  []*record.Config
		marks    marks
		want     string // the leader and the ISR
	}{
		"follower":               {idList{1, 2, 3}, nil, marks{2: slow}, "1 [1 3]"},
		"leader":                 {idList{1, 2, 3}, nil, marks{1: slow}, "2 [2 3]"},
		"two replicas stay":      {idList{1, 2}, nil, marks{1: slow}, "2 [1 2]"},
		"the only replica":       {idList{1}, nil, marks{1: slow}, "1 [1]"},
		"min.insync.replicas":    {idList{1, 2, 3}, minISR, marks{1: slow}, "2 [1 2 3]"},
		"the slowest leaves":     {idList{1, 2, 3}, nil, marks{1: slow, 2: hung}, "3 [1 3]"},
		"a recovering one stays": {idList{1, 2, 3}, nil, marks{2: well, 3: slow}, "1 [1 2]"},
		"slow before stalled":    {idList{1, 2}, nil, marks{1: hung, 2: slow}, "2 [1 2]"},
		"another directory":      {idList{1, 2, 3}, nil, marks{1: elsewhere}, "1 [1 2 3]"},
		"undrained comes first":  {idList{1, 2, 3}, drained, marks{1: slow}, "3 [2 3]"},
		"drained before sick":    {idList{1, 2}, drained, marks{1: slow}, "2 [1 2]"},
		"no drain onto the sick": {idList{2, 1}, drained, marks{1: slow}, "2 [2 1]"},
	} {
		img := withPartition(c.replicas, c.configs...)
		for id, mark := range c.marks {
			img = after(img, SetUnfit(img.Broker(id), mark))
		}
		roomy := func(protocol.BrokerID) bool { return true }
		img = after(img, MoveLeadersAndShrinkISRs(Env{}, img, math.MaxInt, roomy)...)
		p := &img.Topic("t").Partitions[0]
		if got := fmt.Sprint(p.Leader, p.ISR); got != c.want {
			t.Errorf("%s: %s, want %s", name, got, c.want)
		}
		if again := append(MoveLeadersAndShrinkISRs(Env{}, img, 1, roomy),
			ElectPreferred(Env{}, img, 1, roomy, true)...); len(again) > 0 {
			t.Errorf("%s: the partition changes again: %v", name, again)
		}
	}
}

func TestAMarkedBrokerJoinsOnlyAShortISR(t *testing.T) {
	img := withPartition(idList{1, 2, 3})
	d := &decision{view: after(img, SetUnfit(img.Broker(3), &fitness.Mark{Cause: fitness.DiskSlow}))}
	topic := img.Topic("t")
	p := topic.Partitions[0]
	for _, c := range []struct {
		isr, proposed idList
		refused       bool
	}{
		{idList{1, 2}, idList{1, 2, 3}, true},
		{idList{1}, idList{1, 3}, false},
		{idList{1, 3}, idList{1, 2, 3}, false},
	} {
		p.ISR = c.isr
		if got := d.addsUnfit(topic, &p, c.proposed); got != c.refused {
			t.Errorf("from %v to %v: refused is %v", c.isr, c.proposed, got)
		}
	}
}

func TestOnlyAStalledDiskIsAnOutage(t *testing.T) {
	for mark, want := range map[*fitness.Mark]string{
		{Cause: fitness.DiskStalled}:                   "[{2 false false 1 1 1}]",
		{Cause: fitness.DiskStalled, Recovering: true}: "[]",
		{Cause: fitness.DiskSlow}:                      "[]",
	} {
		img := withPartition(idList{1, 2, 3})
		outages, _ := Outages(Env{}, after(img, SetUnfit(img.Broker(2), mark)), time.Time{})
		if got := fmt.Sprint(outages); got != want {
			t.Errorf("%+v: %s, want %s", mark, got, want)
		}
	}
}

func TestAMarkedBrokerJoinsInPlaceOfASickerFollower(t *testing.T) {
	img := withPartition(idList{1, 2, 3})
	img = after(img,
		SetUnfit(img.Broker(2), &fitness.Mark{Cause: fitness.Unreachable}),
		SetUnfit(img.Broker(3), &fitness.Mark{Cause: fitness.DiskSlow}))
	d, topic := &decision{view: img}, img.Topic("t")
	p := topic.Partitions[0]
	p.ISR = idList{1, 2}
	if d.addsUnfit(topic, &p, idList{1, 2, 3}) {
		t.Error("the slow broker may not replace the unreachable one")
	}
	p.ISR = idList{1, 3}
	if !d.addsUnfit(topic, &p, idList{1, 2, 3}) {
		t.Error("the unreachable broker may replace the slow one")
	}
}

func TestAnEligibleReplicaTakesOverFromALeaderThatNoneCanCopy(t *testing.T) {
	minISR := &record.Config{ResourceType: int32(config.Topic), ResourceName: "t", Name: image.MinISRConfig, Value: new("2")}
	for cause, want := range map[fitness.Cause]string{fitness.DiskStalled: "3 [3] [1]", fitness.DiskSlow: "1 [1] [3]"} {
		img := withPartition(idList{1, 2, 3}, minISR)
		id := img.Topic("t").ID
		img = after(img,
			record.Of(&record.PartitionChange{TopicId: id[:], Isr: brokerList(idList{1}), Elr: brokerList(idList{3})}),
			SetUnfit(img.Broker(1), &fitness.Mark{Cause: cause}))
		img = after(img, MoveLeadersAndShrinkISRs(Env{}, img, math.MaxInt, func(protocol.BrokerID) bool { return true })...)
		p := &img.Topic("t").Partitions[0]
		if got := fmt.Sprint(p.Leader, p.ISR, p.ELR); got != want {
			t.Errorf("%s: the leader, the ISR and the ELR are %s, want %s", cause, got, want)
		}
	}
}

func TestAMarkSurvivesTheFormatAndNeedsItsLevel(t *testing.T) {
	mark := &fitness.Mark{
		Cause: fitness.LinkCut, Directories: []protocol.DirectoryID{{2}}, Unreached: idList{1, 3},
		Latency: time.Second, PeerLatency: time.Millisecond, SinceMs: 7, Recovering: true,
	}
	img := withPartition(idList{1})
	marking := SetUnfit(img.Broker(2), mark)
	encoded, _ := record.TryEncode([]*record.Record{marking})
	marked, _, err := img.ApplyList(img.Offset()+1, 1, encoded)
	if err != nil {
		t.Fatal(err)
	}
	if got := marked.Unfit(2); fmt.Sprint(got) != fmt.Sprint(mark) || marked.Broker(2).Epoch != img.Broker(2).Epoch {
		t.Errorf("the broker is %+v with the mark %+v", marked.Broker(2), got)
	}
	if level := record.Level(marking); level != record.LevelOfFitness {
		t.Errorf("the record needs level %d", level)
	}
	if returned := after(marked, SetUnfit(marked.Broker(2), nil)); returned.HasUnfit() {
		t.Error("the mark has stayed")
	}
}
