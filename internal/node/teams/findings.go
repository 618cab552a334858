package teams

import (
	"context"

	"ottla/controller/image"
	"ottla/internal/base/phrase"
	"ottla/internal/feature"
	"ottla/internal/meta/finding"
	"ottla/protocol"
	"ottla/protocol/config"
)

func (s *sampler) findings(_ context.Context, forAll bool, mayDescribe feature.DescribeCheck) (raised []finding.Raised) {
	if !forAll {
		return nil
	}
	img := s.host.Image().Live()
	for _, t := range img.Teams().Teams() {
		if bytes := img.TeamBytes(t.Name); t.IsFull(bytes) {
			raised = append(raised, finding.TeamFull.At(finding.NoNode, "Team %s stores %s and its limit is %s, so its "+
				"topics refuse records", t.Name, phrase.Size(bytes), phrase.Size(t.MaxBytes)).About(t.Name))
		}
	}
	return append(raised, brokenRules(img, s.host.SettingsIn(img), mayDescribe)...)
}

// brokenRules raises one finding for the topics that break rules in the same way.
func brokenRules(img *image.Image, broker config.Values, mayDescribe feature.DescribeCheck) (raised []finding.Raised) {
	if img.Teams() == nil && broker.String(config.TopicRules) == "" {
		return nil
	}
	rules := img.Rulebook(broker)
	var order []string
	topics := map[string][]string{}
	for t := range img.Topics() {
		broken := rules.Check(img.ShapeOf(t), nil)
		if broken == nil || !mayDescribe(protocol.Resource{Type: protocol.ResourceTopic, Name: t.Name}) {
			continue
		}
		rule := broken.Rule
		if topics[rule] == nil {
			order = append(order, rule)
		}
		topics[rule] = append(topics[rule], t.Name)
	}
	for _, rule := range order {
		raised = append(raised, finding.RuleBroken.At(finding.NoNode, "The rule %s is broken by %s: %s",
			rule, phrase.Quantity(len(topics[rule]), "topic"), phrase.Abbreviate(topics[rule])))
	}
	return raised
}
