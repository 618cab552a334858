package handlers

// DescribeClientQuotas (key 48), versions 0 and 1: which quotas users, client ids and addresses have (KIP-546).
//
//	v0  as above
//	v1  flexible (KIP-482)
//
// DescribeConfigs on the cluster is needed. A filter names a type of entity once, with a name, with the default, or with any; strict leaves out entities that have further types.
// The owner of a team sees the quotas of its users, which Kafka's tools ask for when they describe a user.
// Differs from Apache Kafka: nothing known.

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/protocol"
	"ottla/protocol/quota"
)

func describeClientQuotas(r *request, req *kmsg.DescribeClientQuotasRequest) kmsg.Response {
	resp := kmsg.NewPtrDescribeClientQuotasResponse()
	filter, err := quotaFilterOf(req)
	s, denial := r.reachOf(protocol.OpDescribeConfigs)
	if denial != nil {
		err = denial
	}
	if err != nil {
		resp.ErrorCode, resp.ErrorMessage = r.code(err), protocol.ErrorMessage(err)
		return resp
	}
	none := "" // as Kafka says it
	resp.ErrorMessage, resp.Entries = &none, []kmsg.DescribeClientQuotasResponseEntry{}
	for e, values := range r.Controller.Image().Quotas().All() {
		if !filter.matches(e) || !s.hasName(e.User.Name()) {
			continue
		}
		entry := kmsg.NewDescribeClientQuotasResponseEntry()
		for i, part := range partsOf(e) {
			if !part.Given() {
				continue
			}
			p := kmsg.DescribeClientQuotasResponseEntryEntity{Type: quotaTypes[i]}
			if part != quota.Default {
				p.Name = new(part.Name())
			}
			entry.Entity = append(entry.Entity, p)
		}
		for _, kind := range quotaOrder {
			key := quota.Keys[kind]
			if value, set := values[key]; set {
				entry.Values = append(entry.Values, kmsg.DescribeClientQuotasResponseEntryValue{Key: key, Value: value})
			}
		}
		resp.Entries = append(resp.Entries, entry)
	}
	return resp
}

// quotaTypes are the types of an entity's parts, in the order of partsOf. It is the one in which Apache Kafka's hash tables give them, and so is quotaOrder for up to three quotas: there are clients whose tests compare lists.
var quotaTypes = [...]string{"client-id", "user", "ip"}

var quotaOrder = [...]quota.Kind{quota.ConsumerBytes, quota.ControllerMutations, quota.RequestPercentage, quota.ProducerBytes, quota.ConnectionCreations}

func partsOf(e quota.Entity) [len(quotaTypes)]quota.Part {
	return [...]quota.Part{e.ClientID, e.User, e.IP}
}

// quotaFilter says which entities are asked for, part by part.
type quotaFilter struct {
	asked  [len(quotaTypes)]bool
	any    [len(quotaTypes)]bool // whatever the name
	exact  [len(quotaTypes)]quota.Part
	strict bool // nobody with parts that were not asked for
	nobody bool // asked for by a name that is empty
}

func (f *quotaFilter) matches(e quota.Entity) bool {
	for i, part := range partsOf(e) {
		switch {
		case !f.asked[i]:
			if f.strict && part.Given() {
				return false
			}
		case f.any[i] && !part.Given(), !f.any[i] && part != f.exact[i]:
			return false
		}
	}
	return !f.nobody && (!f.strict || f.asked != [len(quotaTypes)]bool{}) // strictly nothing is nobody
}

func quotaFilterOf(req *kmsg.DescribeClientQuotasRequest) (*quotaFilter, error) {
	f := &quotaFilter{strict: req.Strict}
	for n := range req.Components {
		if err := f.add(&req.Components[n]); err != nil {
			return nil, err
		}
	}
	if f.asked[2] && (f.asked[0] || f.asked[1]) {
		return nil, protocol.Errorf(kerr.InvalidRequest, "Invalid entity filter component combination. IP filter component should not be used with user or clientId filter component.")
	}
	return f, nil
}

func (f *quotaFilter) add(c *kmsg.DescribeClientQuotasRequestComponent) error {
	if c.EntityType == "" {
		return protocol.Errorf(kerr.InvalidRequest, "Invalid empty entity type.")
	}
	i := slices.Index(quotaTypes[:], c.EntityType)
	switch {
	case i < 0:
		return protocol.Errorf(kerr.UnsupportedVersion, "Unsupported entity type %s", c.EntityType)
	case f.asked[i]:
		return protocol.Errorf(kerr.InvalidRequest, "Entity type %s cannot appear more than once in the filter.", c.EntityType)
	}
	f.asked[i] = true
	switch c.MatchType {
	case kmsg.QuotasMatchTypeExact:
		if c.Match == nil {
			return protocol.Errorf(kerr.InvalidRequest, "Request specified MATCH_TYPE_EXACT, but set match string to null.")
		}
		f.exact[i] = quota.Named(*c.Match)
		f.nobody = f.nobody || *c.Match == ""
	case kmsg.QuotasMatchTypeDefault:
		if c.Match != nil {
			return protocol.Errorf(kerr.InvalidRequest, "Request specified MATCH_TYPE_DEFAULT, but also specified a match string.")
		}
		f.exact[i] = quota.Default
	case kmsg.QuotasMatchTypeAny:
		if c.Match != nil {
			return protocol.Errorf(kerr.InvalidRequest, "Request specified MATCH_TYPE_SPECIFIED, but also specified a match string.")
		}
		f.any[i] = true
	default:
		return protocol.Errorf(kerr.InvalidRequest, "Unknown match type %d", c.MatchType)
	}
	return nil
}
