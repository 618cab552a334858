package mirroradmin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/admin"
	"ottla/internal/base/remedy"
	"ottla/internal/meta/mirror/api"
	"ottla/internal/meta/mirror/state"
)

// MirroredAmong returns those of topics that a mirror still copies. That is a remark beside a command's result,
// so a broker that lacks mirroring or does not answer promptly counts as knowing of none.
func MirroredAmong(ctx context.Context, cl kmsg.Requestor, topics []string) (mirrored []api.MirroredTopic) {
	const topicsPerRequest = 1000
	call := admin.TaggedCall[[]api.MirroredTopic]{Tag: api.MirroredTopicsTag, Timeout: admin.ReportTimeout,
		Ignored: errNoMirroring}
	for names := range slices.Chunk(topics, topicsPerRequest) {
		found, err := call.Send(ctx, cl, names)
		if err != nil {
			break
		}
		mirrored = append(mirrored, found...)
	}
	return mirrored
}

// ExplainMirrorPolicy words a producer's error if it comes from a mirror, because franz-go drops the broker's
// message. It returns "" for any other error.
func ExplainMirrorPolicy(ctx context.Context, cl kmsg.Requestor, topic string, err error) string {
	if !errors.Is(err, kerr.PolicyViolation) {
		return ""
	}
	return strings.Join(ExplainMirrored(MirroredAmong(ctx, cl, []string{topic})), " ")
}

// ExplainMirrored says what it means for clients that topics are mirrored, in a line for each mirror and state.
func ExplainMirrored(topics []api.MirroredTopic) []string {
	producers := map[state.Phase]string{
		state.Mirroring:  "producers are refused here",
		state.Forwarding: "records produced here are sent there first",
		state.Promoting:  "producers wait for the promotion",
	}
	var found admin.Causes[string]
	for _, t := range topics {
		found.Add(fmt.Sprintf("records come from the source of mirror %s, and %s. %s shows more.",
			t.Mirror, producers[t.State], remedy.MirrorStatus.On(t.Mirror)), t.Topic)
	}
	return found.Lines(func(names []string) string {
		if len(names) == 1 {
			return "Topic " + names[0] + " is mirrored"
		}
		return "Topics " + admin.Abbreviate(names) + " are mirrored"
	})
}
