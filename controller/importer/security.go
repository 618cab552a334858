package importer

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/decide"
	"ottla/controller/image"
	"ottla/controller/kraft"
	"ottla/controller/record"
	"ottla/protocol"
)

// chooseAccess converts the ACLs, SCRAM credentials, delegation tokens and quotas. An ACL that cannot
// be imported is a loss, because it may deny something.
func (j *job) chooseAccess(context.Context) error {
	access := j.state.Access
	j.report.Access = map[string]int{}
	add := func(kind string, records ...*record.Record) {
		j.access = append(j.access, records...)
		j.report.Access[kind]++
	}
	if n := j.state.Skipped[kraft.ACLs]; n > 0 {
		j.lose("%d ACL records cannot be decoded", n)
	}
	for _, a := range sortedValues(access.ACLs) {
		if err := a.Validate(); err != nil {
			j.lose("the ACL %q is not valid in ottla: %v", a, err)
			continue
		}
		add("ACLs", image.ACLRecord(a, false))
	}
	for _, c := range sortedValues(access.Credentials) {
		if c.Mechanism < 1 || c.Mechanism > 2 || c.Iterations < 1 || !utf8.ValidString(c.User) {
			j.ignore("%v (not valid in ottla)", c)
			continue
		}
		add("SCRAM credentials", c.Record())
	}
	for _, t := range sortedValues(access.Tokens) {
		texts := append([]string{t.ID, t.Owner, t.Requester}, t.Renewers...)
		if len(t.Renewers) > record.MaxRenewers || slices.ContainsFunc(texts, isNotUTF8) {
			j.ignore("delegation token %q (not valid in ottla)", t.ID)
			continue
		}
		add("delegation tokens", t.Record())
	}
	for _, q := range sortedValues(access.Quotas) {
		records, err := quotaRecords(q)
		if err != nil {
			j.ignore("quota %v (%v)", q, err)
			continue
		}
		add("client quotas", records...)
	}
	return nil
}

func isNotUTF8(s string) bool { return !utf8.ValidString(s) }

func sortedValues[V any](m map[string]V) []V {
	values := make([]V, 0, len(m))
	for _, key := range slices.Sorted(maps.Keys(m)) {
		values = append(values, m[key])
	}
	return values
}

// quotaRecords validates and converts a quota as the controller does for AlterClientQuotas.
func quotaRecords(q kraft.Quota) ([]*record.Record, error) {
	entry := kmsg.AlterClientQuotasRequestEntry{Ops: []kmsg.AlterClientQuotasRequestEntryOp{{Key: q.Key, Value: q.Value}}}
	for kind, name := range q.Entity {
		if name != nil && isNotUTF8(*name) {
			return nil, errors.New("the name is not valid UTF-8")
		}
		entry.Entity = append(entry.Entity, kmsg.AlterClientQuotasRequestEntryEntity{Type: kind, Name: name})
	}
	level := record.Of(&record.FeatureLevel{Name: record.Feature, Level: int32(record.MaxLevel)})
	empty, _ := image.Empty().Apply(0, 0, []*record.Record{level})
	outcome, err := decide.Decide(decide.Env{}, empty, time.Time{}, protocol.Itself,
		&kmsg.AlterClientQuotasRequest{Entries: []kmsg.AlterClientQuotasRequestEntry{entry}})
	if err != nil {
		return nil, err
	}
	if result := outcome.Reply.(*kmsg.AlterClientQuotasResponse).Entries[0]; result.ErrorCode != 0 {
		return nil, errors.New(*result.ErrorMessage)
	}
	return outcome.Records, nil
}
