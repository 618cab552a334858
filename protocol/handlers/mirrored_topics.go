package handlers

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	mirrorapi "ottla/internal/meta/mirror/api"
	"ottla/protocol"
)

// maxTopicListBytes bounds what any client can have the broker decode.
const maxTopicListBytes = 256 << 10

// tellMirroredTopics answers MirroredTopicsTag.
func tellMirroredTopics(c *privateCall) (any, error) {
	var names []string
	if len(c.body) > maxTopicListBytes || c.decode(&names) != nil {
		return nil, protocol.Errorf(kerr.InvalidRequest, "Expected a JSON list of at most %d bytes.", maxTopicListBytes)
	}
	slices.Sort(names)
	img, found := c.Controller.Image(), []mirrorapi.MirroredTopic{}
	for _, name := range slices.Compact(names) {
		if topic := img.Topic(name); topic != nil {
			if t := img.MirroredTopic(topic.ID); t.Mirrored() && c.mayDescribe(protocol.ResourceTopic, name) {
				found = append(found, mirrorapi.MirroredTopic{Topic: name, Mirror: t.Mirror, State: t.Phase})
			}
		}
	}
	return found, nil
}
