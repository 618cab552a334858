package restore

import (
	"slices"
	"strings"

	"ottla/controller/image"
	"ottla/controller/record"
)

// staleChangelogs returns the changelog topics whose Kafka Streams applications would go on with wrong state, and no
// error. The journal has none of their records, unless they were tiered. A moment is older than their local state.
func (p *plan) staleChangelogs() (topics []string) {
	for _, part := range p.report.Partitions {
		isAffected := p.backup != nil || (!part.Tiered && part.End > 0)
		if isAffected && strings.HasSuffix(part.Topic, "-changelog") {
			topics = append(topics, part.Topic)
		}
	}
	return slices.Compact(topics)
}

func (p *plan) warnOfStreamsState() {
	switch names := strings.Join(p.staleChangelogs(), ", "); {
	case names == "":
	case p.backup != nil:
		p.warn("delete the state.dir of every instance of the Kafka Streams applications with these changelog topics. "+
			"It is newer than the moment, so they could count records twice: %s", names)
	default:
		p.warn("these changelog topics were not tiered, so their Kafka Streams applications would go on with empty "+
			"state: %s. Reset those applications before they start", names)
	}
}

// streamsNoticeRecords keep the warning in health, because an instance with old state may start days later.
func (p *plan) streamsNoticeRecords() []*record.Record {
	if p.backup == nil || len(p.staleChangelogs()) == 0 {
		return nil
	}
	const text = "the cluster was restored to an earlier moment. Delete the state.dir of every Kafka Streams " +
		"instance before it starts, or it may count records twice"
	return p.image.RecoveryNoticeRecords(image.Notice{Text: text}, p.now)
}
