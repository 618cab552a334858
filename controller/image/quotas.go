package image

import (
	"ottla/controller/record"
	"ottla/protocol/quota"
)

// quotaEntity is whom a record is about.
func quotaEntity(q *record.ClientQuota) quota.Entity {
	part := func(name *string) (p quota.Part) {
		switch {
		case name == nil:
			return p
		case *name == "":
			return quota.Default
		}
		return quota.Named(*name)
	}
	return quota.Entity{User: part(q.User), ClientID: part(q.ClientId), IP: part(q.Ip)}
}

// QuotaRecord sets a quota of an entity, or removes it.
func QuotaRecord(e quota.Entity, key string, value *float64) *record.Record {
	name := func(p quota.Part) *string {
		if !p.Given() {
			return nil
		}
		s := p.Name()
		return &s
	}
	return record.Of(&record.ClientQuota{User: name(e.User), ClientId: name(e.ClientID), Ip: name(e.IP), Key: key, Value: value})
}

func (i *Image) quotaRecords() (rs []*record.Record) {
	for e, values := range i.quotas.All() {
		for _, key := range sortedKeys(values) {
			value := values[key]
			rs = append(rs, QuotaRecord(e, key, &value))
		}
	}
	return rs
}
