package restore

// Time limits keep running in a backup, so a cluster that starts from an old moment would at once delete what it was
// restored for. This file extends them by the moment's age.

import (
	"strconv"
	"time"

	"ottla/controller/record"
	"ottla/internal/base/marker"
	"ottla/internal/base/phrase"
	"ottla/internal/base/tableconfig"
	"ottla/internal/storage/safeguard"
	"ottla/protocol/config"
)

// A limit stays as it is if the age is below minExtendedAge, or below this fraction of the limit.
const (
	minExtendedAge     = 5 * time.Minute
	negligibleFraction = 10
)

const maxGuessTime = 24 * time.Hour

// Extension is a time limit that the restore has raised.
type Extension struct {
	Resource string `json:"resource"` // as `ottla config` names it
	Name     string `json:"name"`
	From     int64  `json:"from"`
	To       int64  `json:"to"`
}

// extend returns a limit plus the moment's age, rounded up to whole hours, and reports the change.
func (p *plan) extend(resource, name, limit string, unit time.Duration) (_ string, extended bool) {
	from, err := strconv.ParseInt(limit, 10, 64) // fails for a config that is not set
	age := p.now.Sub(p.backup.moment.Time)
	if err != nil || from <= 0 || age < minExtendedAge || int64(age/unit) < from/negligibleFraction {
		return limit, false
	}
	to := from + int64((age.Truncate(time.Hour)+time.Hour)/unit)
	return p.raise(Extension{resource, name, from, to}), true
}

func (p *plan) raise(e Extension) string {
	p.report.Extended = append(p.report.Extended, e)
	return strconv.FormatInt(e.To, 10)
}

// extendSafeguard is extend for the brokers' settings.
func (p *plan) extendSafeguard(name, limit string) (_ string, extended bool) {
	switch {
	case p.backup == nil:
	case name == safeguard.RetentionMs:
		return p.extend("cluster", name, limit, time.Millisecond)
	case name == marker.BackupRetentionMs && !p.o.At.IsZero():
		return p.extendBackup(limit)
	}
	return limit, false
}

// extendConfigs is extend for the limits of topics and queues.
func (p *plan) extendConfigs() {
	extend := func(scope config.Scope, kind, resource, name string) {
		limit := p.image.Config(scope, resource)[name]
		if value, extended := p.extend(kind+"/"+resource, name, limit, time.Millisecond); extended {
			p.safeguards.records = append(p.safeguards.records,
				record.Of(&record.Config{ResourceType: int32(scope), ResourceName: resource, Name: name, Value: &value}))
		}
	}
	for t := range p.image.Topics() {
		if !p.image.IsInternal(t.Name) {
			extend(config.Topic, "topic", t.Name, "retention.ms")
			extend(config.Topic, "topic", t.Name, tableconfig.RetentionMs)
		}
	}
	var expiring []string
	for _, group := range p.image.ConfigResources(config.Group) {
		extend(config.Group, "group", group, "ottla.share.ttl.ms")
		if p.image.Config(config.Group, group)["ottla.share.ttl.enable"] == "true" {
			expiring = append(expiring, group)
		}
	}
	if len(expiring) > 0 {
		p.warn("the jobs of queue %s that have their own time to live expire as if the cluster had kept running",
			phrase.Abbreviate(expiring))
	}
}

// extendBackup gives the operator time for another guess at the moment, because the new cluster goes on expiring the
// oldest ones. That time is the retention, up to maxGuessTime.
func (p *plan) extendBackup(limit string) (_ string, extended bool) {
	from, err := strconv.ParseInt(limit, 10, 64)
	graceMs := min(from, maxGuessTime.Milliseconds())
	reach := p.backup.window.Newest.Sub(p.backup.window.Oldest)
	if err != nil || reach.Milliseconds()+graceMs <= from {
		return limit, false
	}
	return p.raise(Extension{"cluster", marker.BackupRetentionMs, from, from + graceMs}), true
}
