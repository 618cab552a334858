package survey

import (
	"context"
	"errors"
	"regexp"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/meta/mirror/state"
	"ottla/internal/mirror/source"
	"ottla/protocol"
)

func (p *planner) checkNames() {
	for _, t := range p.topics {
		p.refused.add(t.Name, p.obstacle(t))
	}
	const invisible = "the source hides the topics on which the mirror's user lacks the permission Describe"
	switch {
	case len(p.topics) > 0 || len(p.own) > 0:
	case p.mirror.Settings.Topics != "":
		p.refused.addf("", "no topic of the source matches --topics %.200q and is not excluded: the regular "+
			"expression must match a whole name, and %s", p.mirror.Settings.Topics, invisible)
	default:
		p.warnings.addf("", "there is no topic to copy yet; %s", invisible)
	}
}

func (p *planner) checkLimits() {
	added := 0
	for _, t := range p.topics {
		added += p.newPartitions(t.Name)
	}
	if added == 0 {
		return
	}
	if limit := p.here.Int("ottla.partitions.max"); int64(p.img.PartitionCount()+added) > limit {
		p.refused.addf("", "this cluster has %d partitions and the mirror needs %d more, but ottla.partitions.max "+
			"is %d: raise it, or select fewer topics", p.img.PartitionCount(), added, limit)
	}
	if factor, brokers := p.replicationFactor(), len(p.img.Brokers()); factor > brokers {
		p.refused.addf("", "default.replication.factor is %d, but the number of brokers here is %d", factor, brokers)
	}
}

// replicationFactor is what the controller chooses for a new topic.
func (v *view) replicationFactor() int {
	if v.here.IsSet("default.replication.factor") {
		return int(v.here.Int("default.replication.factor"))
	}
	return min(3, len(v.img.Brokers()))
}

// checkAbsentTopics asks by name for the topics that the source should have listed. Only then does it say why not.
func (p *planner) checkAbsentTopics(ctx context.Context) {
	absent := p.unmatchedNames()
	for name, t := range p.own {
		if t.Mirrored() && p.cluster.Topics[name] == nil {
			absent = append(absent, name)
		}
	}
	slices.Sort(absent)
	if absent = slices.Compact(absent); len(absent) == 0 {
		return
	}
	cluster, err := source.Describe(ctx, p.client, p.cluster.ID, source.Query{Topics: absent})
	if err != nil {
		p.refused.add("", err)
		return
	}
	for _, name := range absent {
		if err := cluster.Topics[name].Err; errors.Is(err, kerr.TopicAuthorizationFailed) {
			p.refused.add(name, err)
		} else {
			p.warnings.add(name, err)
		}
	}
}

// unmatchedNames returns the plain names of a pattern such as orders|payments that match no topic.
func (v *view) unmatchedNames() (unmatched []string) {
	for alternative := range strings.SplitSeq(v.mirror.Settings.Topics, "|") {
		name := strings.ReplaceAll(alternative, `\.`, ".")
		if protocol.ValidateTopicName(name) != nil || !v.selection.Topic(name) ||
			v.cluster.Topics[name] != nil || v.own[name] != nil {
			continue
		}
		re := regexp.MustCompile("^" + alternative + "$") // a dot may be meant as any character
		if !slices.ContainsFunc(v.topics, func(t *source.Topic) bool { return re.MatchString(t.Name) }) {
			unmatched = append(unmatched, name)
		}
	}
	return unmatched
}

// checkTopics checks permissions and configs.
func (p *planner) checkTopics(ctx context.Context) {
	remarks := map[string][]string{}
	for topics := range slices.Chunk(p.topics, topicsPerRequest) {
		denied, fetchErr := unreadable(ctx, p.brokers[0], topics)
		configs, configsErr := readConfigs(ctx, p.brokers[0], topics, p.view)
		p.refused.add("", fetchErr)
		p.refused.add("", configsErr)
		if fetchErr != nil || configsErr != nil {
			break
		}
		for _, t := range topics {
			if denied[t.Name] || t.Denies(protocol.OpRead) {
				p.refused.add(t.Name, lacks("Read", t.Name))
			}
			p.refused.add(t.Name, configs[t.Name].err)
			remarks[t.Name] = append(configs[t.Name].remarks, p.checkUse(t)...)
		}
	}
	p.warnings.addRemarks(remarks)
}

// checkUse compares what the mirror may do with a topic with what it does already.
func (p *planner) checkUse(t *source.Topic) (remarks []string) {
	switch own := p.own[t.Name]; {
	case !t.Denies(protocol.OpWrite):
	case own != nil && own.Phase == state.Forwarding:
		p.refused.addf(t.Name, "%v, which is being forwarded", lacks("Write", t.Name))
	default:
		remarks = append(remarks, "the mirror's user lacks the permission Write on the source, which only "+
			"`ottla mirror forward` needs")
	}
	if !p.selection.Topic(t.Name) {
		remarks = append(remarks, "no longer selected, but still mirrored")
	}
	return remarks
}
