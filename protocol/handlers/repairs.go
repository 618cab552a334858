package handlers

import (
	"encoding/json"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/base/tagged"
)

// Repair is a replica with records that are damaged, or cannot be read, on its way to being whole again.
type Repair struct {
	Topic     string
	Partition int32
	// Alone says that no other replica is in sync: this one serves what is sound of it, and stays as it is until there is one.
	Alone bool
	Why   string // empty once it was given up
	// Offline says that the replica serves no reads and no writes, not even of its intact records.
	Offline bool `json:",omitempty"`
}

// repairsTag is a field of our own in DescribeLogDirs: in a request it asks for the broker's repairs, and in the answer it has them, as JSON. Kafka has no word for them.
const repairsTag = 10_000

// AskRepairs has the answer to req tell what Repairs reads. The request has to be flexible.
func AskRepairs(req *kmsg.DescribeLogDirsRequest) { req.UnknownTags.Set(repairsTag, nil) }

// Repairs reads what the answer to such a request says.
func Repairs(resp *kmsg.DescribeLogDirsResponse) (all []Repair) {
	if b, found := tagged.Find(&resp.UnknownTags, repairsTag); found {
		_ = json.Unmarshal(b, &all) // another version may say it otherwise: nothing is better than half of it
	}
	return all
}

func (r *request) tellRepairs(req *kmsg.DescribeLogDirsRequest, resp *kmsg.DescribeLogDirsResponse) {
	req.UnknownTags.Each(func(tag uint32, _ []byte) {
		if tag != repairsTag {
			return
		}
		if b, err := json.Marshal(r.LogDirs.Repairs()); err == nil {
			resp.UnknownTags.Set(repairsTag, b)
		}
	})
}
