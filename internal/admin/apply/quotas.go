package apply

import (
	"cmp"
	"context"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"ottla/internal/admin"
	"ottla/internal/admin/accessadmin"
	quotas "ottla/protocol/quota"
)

type quota struct {
	Position `yaml:"-"`
	Entity   string   `yaml:"entity"`
	Limits   settings `yaml:"limits"`

	entity kadm.ClientQuotaEntity
}

func formatNumber(n float64) string { return strconv.FormatFloat(n, 'f', -1, 64) }

func (p *parser) checkQuotas(all []*quota) {
	for _, q := range all {
		var err error
		if q.entity, err = accessadmin.ParseEntity(q.Entity); !p.check(q.lineOf("entity"), err) {
			continue
		}
		q.Entity = accessadmin.FormatEntity(q.entity)
		p.define(q.lineOf("entity"), "quota", q.Entity)
		warnings, err := accessadmin.CheckEntity(q.entity)
		p.check(q.lineOf("entity"), err)
		p.warn(q.lineOf("entity"), warnings...)
		if len(q.Limits) == 0 {
			p.failf(q.line, "the quota has no limits")
		}
		for _, key := range sortedKeys(q.Limits) {
			s := q.Limits[key]
			number, err := strconv.ParseFloat(s.value, 64)
			valid := err == nil && number > 0 && !math.IsInf(number, 0) && !leadingZero().MatchString(s.value)
			if !slices.Contains(quotas.Keys[:], key) {
				p.failf(s.line, "unknown quota %q: use one of %s", key, strings.Join(quotas.Keys[:], ", "))
			} else if !valid {
				p.failf(s.line, "%s must be a positive number without a unit or a leading zero, not %q", key, s.value)
			}
			q.Limits[key] = setting{formatNumber(number), s.line}
		}
	}
}

func (c *cluster) readQuotas(ctx context.Context) (map[string]*quota, error) {
	listed, err := accessadmin.ListQuotas(ctx, c.client)
	live := map[string]*quota{}
	for _, q := range listed {
		name := accessadmin.FormatEntity(q.Entity)
		if live[name] == nil {
			live[name] = &quota{Entity: name, Limits: settings{}, entity: q.Entity}
		}
		live[name].Limits[q.Key] = setting{value: formatNumber(q.Value)}
	}
	return live, err
}

func (p *planner) planQuotas(ctx context.Context) error {
	if len(p.file.Quotas) == 0 {
		return nil
	}
	live, err := p.readQuotas(ctx)
	if err != nil {
		return err
	}
	for _, q := range p.file.Quotas {
		if old := live[q.Entity]; old != nil {
			p.planQuota(ctx, "change", q, old.Limits.values())
		} else {
			p.planQuota(ctx, "create", q, nil)
		}
		delete(live, q.Entity)
	}
	for _, name := range sortedKeys(live) {
		if p.prunes(nil) { // quotas are an administrator's
			p.planQuota(ctx, "delete", &quota{Entity: name, entity: live[name].entity}, live[name].Limits.values())
		}
	}
	return nil
}

func (p *planner) planQuota(ctx context.Context, action string, q *quota, live map[string]string) {
	var ops []kadm.AlterClientQuotaOp
	shown := edits{}
	for _, key := range quotas.Keys {
		switch value := q.Limits[key].value; {
		case value == live[key]:
		case value != "":
			number, _ := strconv.ParseFloat(value, 64) // checkQuotas has written it
			ops = append(ops, kadm.AlterClientQuotaOp{Key: key, Value: number})
			shown[key] = &value
		case p.Prune:
			ops = append(ops, kadm.AlterClientQuotaOp{Key: key, Remove: true})
			shown[key] = nil
		}
	}
	if len(ops) == 0 {
		return
	}
	entries := []kadm.AlterClientQuotaEntry{{Entity: q.entity, Ops: ops}}
	results, err := kadm.NewClient(p.client).ValidateAlterClientQuotas(ctx, entries)
	var message string
	for _, r := range results {
		err, message = cmp.Or(err, r.Err), r.ErrMessage
	}
	err = admin.ToAlterConfigs.Cannot("change the quotas of "+q.Entity, err, message)
	p.check(q.Limits.blame(err, q.line), err)
	p.add(setQuotas, q.line, Change{Action: action, Kind: "quota", Name: q.Entity, Detail: shown.describe(live)},
		func(ctx context.Context) error { return accessadmin.AlterQuotas(ctx, p.client, q.entity, ops) })
}

func (e *exporter) exportQuotas(ctx context.Context) error {
	live, err := e.readQuotas(ctx)
	for _, name := range sortedKeys(live) {
		e.file.Quotas = append(e.file.Quotas, live[name])
	}
	return err
}
