package accessadmin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/internal/base/phrase"
)

var quotaEntityTypes = []string{"user", "client-id", "ip"}

// ParseQuota reads the value of a quota as it is printed: a number, "50 %", "5/s", or for a byte rate "10 MiB/s".
func ParseQuota(key, text string) (float64, error) {
	number := strings.TrimSuffix(text, "/s")
	if key == "request_percentage" {
		number = strings.TrimSuffix(text, "%")
	}
	value, err := strconv.ParseFloat(strings.TrimSpace(number), 64)
	switch {
	case err != nil && strings.HasSuffix(key, "_byte_rate"):
		size, err := phrase.ParseSize(text)
		return float64(size), err
	case err != nil || math.IsNaN(value) || math.IsInf(value, 0):
		return 0, errors.New("it is not a number")
	}
	return value, nil
}

// ParseEntity reads user=NAME, client-id=ID, both, or ip=ADDRESS; a type without a name is its
// default. It splits only at a comma that an entity type follows, because the name of a user who
// logs in with a certificate has commas of its own.
func ParseEntity(s string) (kadm.ClientQuotaEntity, error) {
	var entity kadm.ClientQuotaEntity
	for part := range strings.SplitSeq(s, ",") {
		kind, name, named := strings.Cut(part, "=")
		switch last := len(entity) - 1; {
		case slices.ContainsFunc(entity, func(c kadm.ClientQuotaEntityComponent) bool { return c.Type == kind }):
			return nil, fmt.Errorf("invalid entity %q: name one %s at a time", s, kind)
		case slices.Contains(quotaEntityTypes, kind) && !named:
			entity = append(entity, kadm.ClientQuotaEntityComponent{Type: kind})
		case slices.Contains(quotaEntityTypes, kind) && name != "":
			entity = append(entity, kadm.ClientQuotaEntityComponent{Type: kind, Name: &name})
		case last >= 0 && entity[last].Type == "user" && entity[last].Name != nil &&
			strings.Contains(*entity[last].Name, "="):
			*entity[last].Name += "," + part
		default:
			return nil, fmt.Errorf("invalid entity %q: use user=NAME, client-id=ID or ip=ADDRESS", s)
		}
	}
	return entity, nil
}

// CheckEntity examines an entity that is about to get a quota. It returns an error if the entity
// cannot be what its author means, and warnings if it may not be.
func CheckEntity(entity kadm.ClientQuotaEntity) (warnings []string, _ error) {
	for _, c := range entity {
		if c.Name == nil {
			continue
		}
		switch kind, bare, typed := strings.Cut(*c.Name, ":"); {
		case *c.Name == "*" || *c.Name == "<default>":
			return nil, fmt.Errorf("%s=%s matches no client: leave out the name to set the default", c.Type, *c.Name)
		case c.Type == "user" && typed && strings.EqualFold(kind, "User"):
			return nil, fmt.Errorf("the user %q matches no client: a quota names the user without a type, as %q",
				*c.Name, bare)
		case c.Type == "user" && userNameWarning(*c.Name) != "":
			warnings = append(warnings, userNameWarning(*c.Name))
		case c.Type == "client-id" && strings.Contains(*c.Name, "*"):
			warnings = append(warnings, fmt.Sprintf("the client id %q is taken literally, not as a pattern", *c.Name))
		}
	}
	return warnings, nil
}

// FormatEntity is the inverse of ParseEntity.
func FormatEntity(entity kadm.ClientQuotaEntity) string {
	var parts []string
	for _, kind := range quotaEntityTypes {
		for _, c := range entity {
			if c.Type == kind && c.Name == nil {
				parts = append(parts, kind)
			} else if c.Type == kind {
				parts = append(parts, kind+"="+*c.Name)
			}
		}
	}
	return strings.Join(parts, ",")
}

// Quota is one limit of one entity.
type Quota struct {
	Entity kadm.ClientQuotaEntity
	Key    string
	Value  float64
}

// ListQuotas returns all quotas, sorted by entity and key.
func ListQuotas(ctx context.Context, cl *kgo.Client) ([]Quota, error) {
	described, err := kadm.NewClient(cl).DescribeClientQuotas(ctx, false, nil)
	if err != nil {
		return nil, admin.ToDescribeConfigs.Cannot("list quotas", err, "")
	}
	var quotas []Quota
	for _, q := range described {
		for _, v := range q.Values {
			quotas = append(quotas, Quota{q.Entity, v.Key, v.Value})
		}
	}
	admin.Sort(quotas, func(a, b Quota) int {
		return cmp.Or(cmp.Compare(FormatEntity(a.Entity), FormatEntity(b.Entity)), cmp.Compare(a.Key, b.Key))
	})
	return quotas, nil
}

// AlterQuotas sets and removes quotas of one entity.
func AlterQuotas(ctx context.Context, cl *kgo.Client, entity kadm.ClientQuotaEntity,
	ops []kadm.AlterClientQuotaOp) error {
	operation := "change the quotas of " + FormatEntity(entity)
	altered, err := kadm.NewClient(cl).AlterClientQuotas(ctx, []kadm.AlterClientQuotaEntry{{Entity: entity, Ops: ops}})
	failed := []error{admin.ToAlterConfigs.Cannot(operation, err, "")}
	for _, a := range altered {
		failed = append(failed, admin.ToAlterConfigs.Cannot(operation, a.Err, a.ErrMessage))
	}
	return errors.Join(failed...)
}
