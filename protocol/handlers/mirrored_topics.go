package handlers

import (
	"encoding/json"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/base/tagged"
	mirrorapi "ottla/internal/meta/mirror/api"
	"ottla/protocol"
)

// maxTopicListBytes bounds what any client can have the broker decode.
const maxTopicListBytes = 256 << 10

// tellMirroredTopics answers a request that has MirroredTopicsTag, and reports whether req is one.
func (r *request) tellMirroredTopics(req *kmsg.DescribeClusterRequest, resp *kmsg.DescribeClusterResponse) bool {
	list, asked := tagged.Find(&req.UnknownTags, mirrorapi.MirroredTopicsTag)
	if !asked {
		return false
	}
	if answer, err := r.mirroredAmong(list); err != nil {
		resp.ErrorCode, resp.ErrorMessage = r.code(err), protocol.ErrorMessage(err)
	} else {
		resp.UnknownTags.Set(mirrorapi.MirroredTopicsTag, answer)
	}
	return true
}

func (r *request) mirroredAmong(list []byte) ([]byte, error) {
	var names []string
	if len(list) > maxTopicListBytes || json.Unmarshal(list, &names) != nil {
		return nil, protocol.Errorf(kerr.InvalidRequest, "Expected a JSON list of at most %d bytes.", maxTopicListBytes)
	}
	slices.Sort(names)
	img, found := r.Controller.Image(), []mirrorapi.MirroredTopic{}
	for _, name := range slices.Compact(names) {
		if topic := img.Topic(name); topic != nil {
			if t := img.MirroredTopic(topic.ID); t.Mirrored() && r.mayDescribe(protocol.ResourceTopic, name) {
				found = append(found, mirrorapi.MirroredTopic{Topic: name, Mirror: t.Mirror, State: t.Phase})
			}
		}
	}
	return json.Marshal(found)
}
