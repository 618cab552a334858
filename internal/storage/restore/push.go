package restore

// A restored cluster pushes nothing until its operator allows it. It may be a rehearsal, and would post the old
// cluster's records to the real endpoints, with valid signatures.

import (
	"fmt"
	"slices"

	"ottla/controller/record"
	"ottla/internal/base/phrase"
	"ottla/protocol/config"
)

func (p *plan) pushes() bool {
	return slices.ContainsFunc(p.image.ConfigResources(config.Group), func(group string) bool {
		return p.image.Config(config.Group, group)[config.PushURL] != ""
	})
}

// pushStopRecords empties the cluster's list, which overrides a static one, and removes those of single brokers.
func (p *plan) pushStopRecords() []*record.Record {
	if !p.pushes() {
		return nil
	}
	records := []*record.Record{brokerConfig("", config.PushAllow, new(""))}
	for _, broker := range p.image.ConfigResources(config.Broker) {
		if broker != "" && p.image.Config(config.Broker, broker)[config.PushAllow] != "" {
			records = append(records, brokerConfig(broker, config.PushAllow, nil))
		}
	}
	return records
}

func (p *plan) warnOfStoppedPush() {
	if !p.pushes() {
		return
	}
	command := "unset cluster " + config.PushAllow
	if list := p.image.Config(config.Broker, "")[config.PushAllow]; list != "" {
		command = fmt.Sprintf("set cluster %s=%s", config.PushAllow, phrase.ShellQuote(list))
	}
	p.warn("the new cluster's queues push nothing, in case this is a rehearsal. To resume, run `ottla config %s`", command)
}
