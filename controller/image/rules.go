package image

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"ottla/internal/meta/team"
	"ottla/protocol"
	"ottla/protocol/config"
)

// TopicShape is what rules say something about.
type TopicShape struct {
	Name                 string
	Partitions, Replicas int
	Configs              map[string]string // the topic's own
	// IsRestored exempts the topic from the rules about retention, which a restore lifts to keep its records.
	IsRestored bool
}

// ShapeOf returns the shape of a topic.
func (i *Image) ShapeOf(t *Topic) TopicShape {
	s := TopicShape{Name: t.Name, Partitions: len(t.Partitions), Configs: i.WithTrash().Config(config.Topic, t.Name)}
	if len(t.Partitions) > 0 {
		s.Replicas = t.Partitions[0].TargetFactor()
	}
	return s
}

// teamDefaults are rules of every team that has none of its own for the subject. One does not apply while the
// cluster's own default breaks it. The first three keep records safe. Tiny segments would use up the brokers' files.
var teamDefaults = []string{
	"ottla.durability=durable", "unclean.leader.election.enable=false", "ottla.backup.exclude=false",
	"segment.bytes>=1048576", "internal.segment.bytes>=1048576", "segment.index.bytes>=65536", "segment.ms>=60000",
	"max.compaction.lag.ms>=60000",
}

// Rulebook checks topics against the rules of the cluster and of their teams. It is not safe for concurrent use.
type Rulebook struct {
	img     *Image
	broker  config.Values
	cluster []bound
	byTeam  map[*team.Team][]bound
}

// bound is a rule with its origin.
type bound struct {
	config.Rule
	of        *team.Team // nil: the cluster
	isDefault bool
}

func (b bound) String() string {
	switch {
	case b.of == nil:
		return fmt.Sprintf("%s (%s)", b.Rule, config.TopicRules)
	case b.isDefault:
		return fmt.Sprintf("%s (a default of team %s)", b.Rule, b.of.Name)
	}
	return fmt.Sprintf("%s (team %s)", b.Rule, b.of.Name)
}

// Rulebook returns the rules in force under a broker's configs.
func (i *Image) Rulebook(broker config.Values) *Rulebook {
	rules := bind(nil, false, broker.String(config.TopicRules))
	return &Rulebook{img: i, broker: broker, cluster: rules, byTeam: map[*team.Team][]bound{}}
}

// bind takes rules that have been validated.
func bind(of *team.Team, isDefault bool, texts ...string) (bounds []bound) {
	rules, err := config.ParseRules(strings.Join(texts, ";"))
	if err != nil {
		panic(fmt.Sprintf("unchecked rule: %v", err))
	}
	for _, r := range rules {
		bounds = append(bounds, bound{r, of, isDefault})
	}
	return bounds
}

// StandardFactor is how many replicas a partition gets by default, if there are enough brokers.
const StandardFactor = 3

// DefaultFactor is the replication factor of a topic that names none, while the cluster has enough brokers.
func (i *Image) DefaultFactor(broker config.Values) int {
	if broker.IsSet("default.replication.factor") {
		return int(broker.Int("default.replication.factor"))
	}
	return max(1, min(StandardFactor, len(i.brokers)))
}

func (b *Rulebook) boundsOf(t *team.Team) []bound {
	if t == nil {
		return b.cluster
	}
	if bounds, known := b.byTeam[t]; known {
		return bounds
	}
	own, plain := bind(t, false, t.Rules...), TopicShape{Replicas: b.img.DefaultFactor(b.broker)}
	minISR, _ := b.value(plain, MinISRConfig)
	defaults := append(bind(t, true, teamDefaults...),
		bind(t, true, fmt.Sprintf("%s>=%d;%s>=%s", config.RuleReplicas, plain.Replicas, MinISRConfig, minISR))...)
	defaults = slices.DeleteFunc(defaults, func(d bound) bool {
		value, isSet := b.value(plain, d.Subject)
		isReplaced := slices.ContainsFunc(own, func(r bound) bool { return r.Replaces(d.Rule) })
		return isReplaced || (isSet && !d.Allows(value))
	})
	b.byTeam[t] = slices.Concat(b.cluster, own, defaults)
	return b.byTeam[t]
}

// InForce lists the rules for a team's topics, each with its origin.
func (b *Rulebook) InForce(t *team.Team) (rules []string) {
	for _, r := range b.boundsOf(t) {
		rules = append(rules, r.String())
	}
	return rules
}

// value returns a subject's value with the defaults applied. isSet is false for a config that has none.
func (b *Rulebook) value(s TopicShape, subject string) (value string, isSet bool) {
	switch subject {
	case config.RuleName:
		return strings.TrimPrefix(s.Name, team.DeadLetterPrefix), true
	case config.RulePartitions:
		return strconv.Itoa(s.Partitions), true
	case config.RuleReplicas:
		return strconv.Itoa(s.Replicas), true
	}
	v := b.broker
	v.Override = s.Configs
	d, v := b.img.WithMinISR(config.Lookup(config.Topic, subject), v, s.Replicas)
	value, source := v.Value(d)
	if total, isLocal := strings.CutPrefix(subject, "local."); isLocal && value == "-2" {
		return b.value(s, total)
	}
	return value, source != config.Default || d.HasDefault
}

// Check returns the first rule that a topic breaks, or nil. If before is not nil, only the values that differ
// from it count, so that a new rule does not stop other changes. Internal topics have no rules.
func (b *Rulebook) Check(s TopicShape, before *TopicShape) *BrokenRule {
	if b.img.IsInternal(s.Name) {
		return nil
	}
	for _, r := range b.boundsOf(b.img.teams.OfTopic(s.Name)) {
		value, isSet := b.value(s, r.Subject)
		if !isSet || r.Allows(value) || r.isExempt(s, before) {
			continue
		}
		if before != nil {
			if was, _ := b.value(*before, r.Subject); was == value {
				continue
			}
		}
		return &BrokenRule{r.String(), r.Subject, value}
	}
	return nil
}

// BrokenRule is a rule, with its origin, and the value that breaks it.
type BrokenRule struct{ Rule, Subject, Value string }

func (b *BrokenRule) String() string {
	return fmt.Sprintf("%s is %s, but the rule is %s", b.Subject, cmp.Or(protocol.Printable(b.Value), "empty"), b.Rule)
}

// isExempt reports whether the rule is broken by something that no owner has chosen. For a default rule that includes
// a config that the topic does not set, and a reassignment, which is an administrator's.
func (b bound) isExempt(s TopicShape, before *TopicShape) bool {
	switch {
	case s.IsRestored && strings.Contains(b.Subject, "retention"):
		return true
	case !b.isDefault:
		return false
	case b.Subject == config.RuleReplicas:
		return before != nil
	}
	_, isChosen := s.Configs[b.Subject]
	return !isChosen
}
