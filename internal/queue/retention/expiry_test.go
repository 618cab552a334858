package retention

import (
	"testing"

	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/group/share/state"
	"ottla/protocol"
)

func TestTheQueueOfADeletedUserKeepsItsJobs(t *testing.T) {
	noRights := Options{
		MayFinish:   func(*image.Image, string, string) bool { return false },
		HasConsumer: func(string, string) bool { return false },
	}
	key := state.Key{Group: "q", TopicID: protocol.TopicID{1}}
	img, _ := image.Empty().Apply(1, 1, []*record.Record{record.Of(&record.Topic{Name: "t", Id: key.TopicID[:]})})
	img, _ = img.Apply(img.Offset()+1, 1, img.QueueOwnerRecords("q", &protocol.Principal{Type: "User", Name: "alice"}))
	if mayHold(noRights, img, key) {
		t.Error("a user who may not read the topic extends its retention")
	}
	img, _ = img.Apply(img.Offset()+1, 1, img.DeletedOwnerRecords(map[string]bool{"alice": true}))
	if !mayHold(noRights, img, key) {
		t.Error("the jobs expire before another user can take the queue over")
	}
}
