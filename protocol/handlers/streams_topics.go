package handlers

import (
	"fmt"
	"maps"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/base/nullable"
	"ottla/protocol"
)

const (
	statusMissingInternalTopics = 3

	// maxTopicCreations bounds the creations that a broker remembers. Further topics wait.
	maxTopicCreations = 10_000
	// maxCreatedPartitions is the most that the controller accepts in one CreateTopics request.
	maxCreatedPartitions = 10_000
)

// streamsTopics creates the internal topics of streams groups. A heartbeat does not wait for the
// controller: a later one finds the topics, or reports why the creation failed.
type streamsTopics struct {
	mu        sync.Mutex
	creations map[string]topicCreation // by topic
}

// topicCreation is a creation that is under way or has failed. Its topic is not tried before retry.
type topicCreation struct {
	retry   time.Time
	failure string
}

// create starts creating the missing topics, and adds to the response's status what stands in the way.
func (s *streamsTopics) create(
	r *request, resp *kmsg.StreamsGroupHeartbeatResponse, missing []kmsg.CreateTopicsRequestTopic,
) {
	addDetail := func(format string, args ...any) {
		for n := range resp.Status {
			if resp.Status[n].StatusCode == statusMissingInternalTopics {
				resp.Status[n].StatusDetail += fmt.Sprintf(format, args...)
			}
		}
	}
	if denied := r.mayNotCreate(missing); len(denied) > 0 {
		addDetail("; Unauthorized to CREATE on topics %.10000s.", strings.Join(denied, ", "))
		return
	}
	for _, t := range missing {
		if err := r.checkNewTableMode(&t); err != nil {
			addDetail("; Creation failed: %s (%s).", t.Topic, *protocol.ErrorMessage(err))
			return
		}
	}
	req := kmsg.NewPtrCreateTopicsRequest()
	req.Version = req.MaxVersion()
	var failures []string
	req.Topics, failures = s.begin(time.Now(), missing)
	if shown := 3; len(failures) > shown {
		addDetail("; Creation failed: %s and %d more.", strings.Join(failures[:shown], ", "), len(failures)-shown)
	} else if len(failures) > 0 {
		addDetail("; Creation failed: %s.", strings.Join(failures, ", "))
	}
	if len(req.Topics) == 0 {
		return
	}
	pause, topics := 2*time.Duration(resp.HeartbeatIntervalMillis)*time.Millisecond, req.Topics
	r.autoCreateThen(r.guardedController(false), req, func(created kmsg.Response, err error) {
		s.end(time.Now().Add(pause), topics, created, err)
	})
}

func (r *request) mayNotCreate(topics []kmsg.CreateTopicsRequestTopic) (denied []string) {
	if r.mayCluster(protocol.OpCreate) {
		return nil
	}
	for _, t := range topics {
		if !r.mayTopic(protocol.OpCreate, t.Topic) {
			denied = append(denied, t.Topic)
		}
	}
	return denied
}

// begin picks the topics to create now, and lists the recent failures among the others.
func (s *streamsTopics) begin(
	now time.Time, missing []kmsg.CreateTopicsRequestTopic,
) (create []kmsg.CreateTopicsRequestTopic, failures []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.creations == nil {
		s.creations = map[string]topicCreation{}
	}
	maps.DeleteFunc(s.creations, func(_ string, c topicCreation) bool { return !now.Before(c.retry) })
	partitions := int32(0)
	for _, t := range missing {
		c, known := s.creations[t.Topic]
		switch {
		case c.failure != "":
			failures = append(failures, fmt.Sprintf("%s (%s)", t.Topic, c.failure))
		case known, len(s.creations) >= maxTopicCreations:
		case len(create) == 0 || partitions+t.NumPartitions <= maxCreatedPartitions:
			create, partitions = append(create, t), partitions+t.NumPartitions
			s.creations[t.Topic] = topicCreation{retry: now.Add(defaultTimeout)}
		}
	}
	return create, failures
}

// end notes the controller's answer. A topic that failed is tried again at retry.
func (s *streamsTopics) end(retry time.Time, topics []kmsg.CreateTopicsRequestTopic, resp kmsg.Response, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	failed := func(topic, message string) {
		s.creations[topic] = topicCreation{retry, fmt.Sprintf("%.1000s", message)}
	}
	for _, t := range topics {
		if delete(s.creations, t.Topic); err != nil {
			failed(t.Topic, *protocol.ErrorMessage(err))
		}
	}
	if err != nil {
		return
	}
	for _, t := range resp.(*kmsg.CreateTopicsResponse).Topics {
		switch {
		case t.ErrorCode == 0, t.ErrorCode == kerr.TopicAlreadyExists.Code:
		case nullable.OrEmpty(t.ErrorMessage) != "":
			failed(t.Topic, *t.ErrorMessage)
		default:
			failed(t.Topic, kerr.TypedErrorForCode(t.ErrorCode).Description)
		}
	}
}
