//go:build clients

package clients

import (
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// quotaCases are about quotas of clients: what may be set for whom, and what is found again.
func quotaCases() []rawCase {
	return slices.Concat(alterQuotasCases(), oddQuotasCases(), describeQuotasCases(), mutationQuotaCases(), liftQuotas(), credentialsCases())
}

// quotaEntity is a part of an entity: "user", "alice", or "user" and "" for the default.
func quotaEntity(parts ...string) (entity []kmsg.AlterClientQuotasRequestEntryEntity) {
	for i := 0; i < len(parts); i += 2 {
		e := kmsg.AlterClientQuotasRequestEntryEntity{Type: parts[i]}
		if parts[i+1] != "" {
			e.Name = &parts[i+1]
		}
		entity = append(entity, e)
	}
	return entity
}

func setQuota(key string, value float64) kmsg.AlterClientQuotasRequestEntryOp {
	return kmsg.AlterClientQuotasRequestEntryOp{Key: key, Value: value}
}

func removeQuota(key string) kmsg.AlterClientQuotasRequestEntryOp {
	return kmsg.AlterClientQuotasRequestEntryOp{Key: key, Remove: true}
}

// allQuotas asks for all that there is.
func allQuotas(x *exchange, version int16) {
	x.awaitQuotas()
	x.ask(version, kmsg.NewPtrDescribeClientQuotasRequest())
}

// awaitQuotas waits until the broker has applied all changes of quotas. Apache Kafka acknowledges them earlier.
func (x *exchange) awaitQuotas() {
	const user, key = "marker", "producer_byte_rate"
	describe := &kmsg.DescribeClientQuotasRequest{Components: []kmsg.DescribeClientQuotasRequestComponent{
		{EntityType: "user", MatchType: kmsg.QuotasMatchTypeExact, Match: new(user)},
	}}
	for _, op := range []kmsg.AlterClientQuotasRequestEntryOp{setQuota(key, 1), removeQuota(key)} {
		alter := &kmsg.AlterClientQuotasRequest{Entries: []kmsg.AlterClientQuotasRequestEntry{
			{Entity: quotaEntity("user", user), Ops: []kmsg.AlterClientQuotasRequestEntryOp{op}},
		}}
		mustCode("alter the marker quota", must[*kmsg.AlterClientQuotasResponse](x, 1, alter).Entries[0].ErrorCode)
		eventually("the marker quota", func() error {
			isAbsent := len(must[*kmsg.DescribeClientQuotasResponse](x, 1, describe).Entries) == 0
			if isAbsent != op.Remove {
				return errors.New("the broker has not applied its change")
			}
			return nil
		})
	}
}

func alterQuotasCases() []rawCase {
	type entity = []kmsg.AlterClientQuotasRequestEntryEntity
	type op = kmsg.AlterClientQuotasRequestEntryOp
	return each(49, 0, "alter quotas", func(x *exchange, v int16) {
		alter := func(dry bool, entries ...kmsg.AlterClientQuotasRequestEntry) {
			req := kmsg.NewPtrAlterClientQuotasRequest()
			req.Entries, req.ValidateOnly = entries, dry
			x.ask(v, req)
		}
		one := func(e entity, ops ...op) { alter(false, kmsg.AlterClientQuotasRequestEntry{Entity: e, Ops: ops}) }
		alice := quotaEntity("user", "alice")
		one(alice, setQuota("producer_byte_rate", 1e6), setQuota("consumer_byte_rate", 2e6), setQuota("request_percentage", 50.5), setQuota("controller_mutation_rate", 1.5))
		one(quotaEntity("client-id", "app"), setQuota("producer_byte_rate", 1e6))
		one(quotaEntity("client-id", "app", "user", "alice"), setQuota("producer_byte_rate", 1e5))
		one(quotaEntity("user", "", "client-id", ""), setQuota("consumer_byte_rate", 1e5))
		one(quotaEntity("user", ""), setQuota("consumer_byte_rate", 1e5))
		one(quotaEntity("client-id", ""), setQuota("consumer_byte_rate", 1e5))
		one(quotaEntity("ip", "10.1.2.3"), setQuota("connection_creation_rate", 100))
		one(quotaEntity("ip", "2001:db8::1"), setQuota("connection_creation_rate", 100))
		one(quotaEntity("ip", ""), setQuota("connection_creation_rate", 1000))
		allQuotas(x, v)
		one(quotaEntity("ip", "1.2.3.4", "user", "alice"), setQuota("producer_byte_rate", 1))
		one(quotaEntity("ip", "1.2.3.4", "client-id", "app"), setQuota("connection_creation_rate", 1))
		one(quotaEntity("ip", "not an address"), setQuota("connection_creation_rate", 1))
		one(quotaEntity("ip", "1.2.3.4"), setQuota("producer_byte_rate", 1))
		one(quotaEntity("group", "g"), setQuota("producer_byte_rate", 1))
		one(quotaEntity("user", "alice", "group", "g"), setQuota("producer_byte_rate", 1))
		one(quotaEntity("user", "alice", "user", "bob"), setQuota("producer_byte_rate", 1))
		one(nil, setQuota("producer_byte_rate", 1))
		empty := ""
		one(entity{{Type: "user", Name: &empty}}, setQuota("producer_byte_rate", 1))
		one(entity{{Type: "", Name: &empty}}, setQuota("producer_byte_rate", 1))
		one(alice, setQuota("no_such_rate", 1))
		one(alice, removeQuota("no_such_rate"))
		one(alice, setQuota("connection_creation_rate", 1))
		one(alice, setQuota("SCRAM-SHA-256", 1))
		for _, value := range []float64{0, -1, 1.5, 1.0000001, 1e300, math.Inf(1), math.Inf(-1)} {
			one(quotaEntity("user", "odd"), setQuota("producer_byte_rate", value))
			one(quotaEntity("user", "odd"), setQuota("request_percentage", value))
			one(quotaEntity("ip", "1.1.1.1"), setQuota("connection_creation_rate", value))
			allQuotas(x, v)
		}
		one(alice, setQuota("producer_byte_rate", 5), setQuota("producer_byte_rate", 6))
		one(alice, setQuota("producer_byte_rate", 7), setQuota("no_such_rate", 6))
		one(alice, setQuota("producer_byte_rate", 8), removeQuota("producer_byte_rate"))
		alter(false, kmsg.AlterClientQuotasRequestEntry{Entity: alice, Ops: []op{setQuota("producer_byte_rate", 9)}}, kmsg.AlterClientQuotasRequestEntry{Entity: alice, Ops: []op{setQuota("producer_byte_rate", 10)}})
		allQuotas(x, v)
		both := quotaEntity("user", "alice", "client-id", "")
		one(both, setQuota("producer_byte_rate", 5), setQuota("producer_byte_rate", 6))
		alter(false, kmsg.AlterClientQuotasRequestEntry{Entity: alice, Ops: []op{setQuota("producer_byte_rate", 11)}}, kmsg.AlterClientQuotasRequestEntry{Entity: quotaEntity("group", "g"), Ops: []op{setQuota("producer_byte_rate", 12)}})
		allQuotas(x, v)
		alter(true, kmsg.AlterClientQuotasRequestEntry{Entity: alice, Ops: []op{setQuota("producer_byte_rate", 13)}})
		alter(true, kmsg.AlterClientQuotasRequestEntry{Entity: alice, Ops: []op{setQuota("no_such_rate", 13)}})
		one(alice)
		alter(false)
		one(quotaEntity("user", "nobody"), removeQuota("producer_byte_rate"))
		allQuotas(x, v)
		one(alice, removeQuota("producer_byte_rate"), removeQuota("consumer_byte_rate"), removeQuota("request_percentage"), removeQuota("controller_mutation_rate"))
		one(quotaEntity("user", "odd"), removeQuota("producer_byte_rate"), removeQuota("request_percentage"))
		one(quotaEntity("ip", "1.1.1.1"), removeQuota("connection_creation_rate"))
		allQuotas(x, v)
	})
}

func oddQuotasCases() []rawCase {
	set := func(x *exchange, v int16, e []kmsg.AlterClientQuotasRequestEntryEntity, key string, value float64) {
		req := kmsg.NewPtrAlterClientQuotasRequest()
		req.Entries = []kmsg.AlterClientQuotasRequestEntry{{Entity: e, Ops: []kmsg.AlterClientQuotasRequestEntryOp{setQuota(key, value)}}}
		x.ask(v, req)
		req.Entries[0].Ops[0] = removeQuota(key)
		must[*kmsg.AlterClientQuotasResponse](x, v, req)
	}
	return append(each(49, 0, "alter quotas: no number", func(x *exchange, v int16) {
		set(x, v, quotaEntity("user", "odd"), "request_percentage", math.NaN())
	}), each(49, 0, "alter quotas: a host name", func(x *exchange, v int16) {
		set(x, v, quotaEntity("ip", "localhost"), "connection_creation_rate", 1e6)
	})...)
}

func describeQuotasCases() []rawCase {
	const exact, standard, specified = kmsg.QuotasMatchTypeExact, kmsg.QuotasMatchTypeDefault, kmsg.QuotasMatchTypeAny
	type component = kmsg.DescribeClientQuotasRequestComponent
	name := func(s string) *string { return &s }
	return each(48, 0, "describe quotas", func(x *exchange, v int16) {
		x.awaitQuotas()
		for _, components := range [][]component{
			{},
			{{EntityType: "user", MatchType: specified}},
			{{EntityType: "user", MatchType: standard}},
			{{EntityType: "user", MatchType: exact, Match: name("alice")}},
			{{EntityType: "client-id", MatchType: specified}},
			{{EntityType: "client-id", MatchType: exact, Match: name("app")}},
			{{EntityType: "user", MatchType: specified}, {EntityType: "client-id", MatchType: specified}},
			{{EntityType: "user", MatchType: exact, Match: name("alice")}, {EntityType: "client-id", MatchType: specified}},
			{{EntityType: "user", MatchType: standard}, {EntityType: "client-id", MatchType: standard}},
			{{EntityType: "ip", MatchType: specified}},
			{{EntityType: "ip", MatchType: standard}},
			{{EntityType: "ip", MatchType: exact, Match: name("10.1.2.3")}},
			{{EntityType: "user", MatchType: exact, Match: name("nobody")}},
			{{EntityType: "ip", MatchType: specified}, {EntityType: "user", MatchType: specified}},
			{{EntityType: "ip", MatchType: specified}, {EntityType: "client-id", MatchType: standard}},
			{{EntityType: "user", MatchType: specified}, {EntityType: "user", MatchType: standard}},
			{{EntityType: "group", MatchType: specified}},
			{{EntityType: "", MatchType: specified}},
			{{EntityType: "user", MatchType: exact}},
			{{EntityType: "user", MatchType: exact, Match: name("")}},
			{{EntityType: "user", MatchType: standard, Match: name("alice")}},
			{{EntityType: "user", MatchType: specified, Match: name("alice")}},
			{{EntityType: "user", MatchType: 7}},
			{{EntityType: "user", MatchType: -1}},
		} {
			for _, strict := range []bool{false, true} {
				req := kmsg.NewPtrDescribeClientQuotasRequest()
				req.Components, req.Strict = components, strict
				x.ask(v, req)
			}
		}
	})
}

// credentialsCases are about passwords where there are none.
func credentialsCases() []rawCase {
	return each(50, 0, "credentials", func(x *exchange, v int16) {
		for _, users := range [][]string{nil, {}, {"alice"}, {"alice", "bob", "alice"}, {""}} {
			req := kmsg.NewPtrDescribeUserSCRAMCredentialsRequest()
			if users != nil {
				req.Users = []kmsg.DescribeUserSCRAMCredentialsRequestUser{}
			}
			for _, name := range users {
				req.Users = append(req.Users, kmsg.DescribeUserSCRAMCredentialsRequestUser{Name: name})
			}
			x.ask(v, req)
		}
	})
}

// mutationQuotaCases are about who has created and deleted as much as it may: a client of these versions is refused, or told to wait only.
func mutationQuotaCases() []rawCase {
	var cases []rawCase
	for _, c := range []struct {
		name   string
		key    int16
		strict int16 // since when clients know that they can be refused
		ask    func(v int16, topic string) kmsg.Request
	}{
		{"create topics", 19, 6, func(_ int16, topic string) kmsg.Request {
			req := kmsg.NewPtrCreateTopicsRequest()
			req.TimeoutMillis, req.Topics = 10_000, []kmsg.CreateTopicsRequestTopic{{Topic: topic, NumPartitions: 3, ReplicationFactor: 1}, {Topic: topic + "-more", NumPartitions: 1, ReplicationFactor: 1}}
			return req
		}},
		{"delete topics", 20, 5, func(v int16, topic string) kmsg.Request {
			req := kmsg.NewPtrDeleteTopicsRequest()
			req.TimeoutMillis, req.TopicNames = 10_000, []string{topic}
			if v >= 6 {
				req.Topics = []kmsg.DeleteTopicsRequestTopic{{Topic: &topic}}
			}
			return req
		}},
		{"create partitions", 37, 3, func(_ int16, topic string) kmsg.Request {
			req := kmsg.NewPtrCreatePartitionsRequest()
			req.TimeoutMillis, req.Topics = 10_000, []kmsg.CreatePartitionsRequestTopic{{Topic: topic, Count: 5}}
			return req
		}},
	} {
		cases = append(cases, each(c.key, max(c.strict-1, rawKeys[c.key].min), "beyond the quota: "+c.name, func(x *exchange, v int16) {
			topic := fmt.Sprintf("charged-%d-%d", c.key, v)
			if c.key != 19 {
				x.topic(topic, 3)
			}
			req := kmsg.NewPtrAlterClientQuotasRequest()
			req.Entries = []kmsg.AlterClientQuotasRequestEntry{{Entity: quotaEntity("client-id", topic), Ops: []kmsg.AlterClientQuotasRequestEntryOp{setQuota("controller_mutation_rate", 0.01)}}}
			must[*kmsg.AlterClientQuotasResponse](x, 1, req)
			x.as = topic
			x.useUp()
			for range 2 {
				x.hangUp() // this connection is not read any more
				x.ask(v, c.ask(v, topic))
			}
		})...)
	}
	return cases
}

// useUp creates nothing until that is too much. Apache Kafka goes by a quota a moment after it has taken it.
func (x *exchange) useUp() {
	for range 1000 {
		req := kmsg.NewPtrCreateTopicsRequest()
		req.TimeoutMillis, req.ValidateOnly, req.Topics = 10_000, true, []kmsg.CreateTopicsRequestTopic{{Topic: "tried", NumPartitions: 1, ReplicationFactor: 1}}
		if must[*kmsg.CreateTopicsResponse](x, 7, req).Topics[0].ErrorCode == kerr.ThrottlingQuotaExceeded.Code {
			return
		}
	}
	panic(setupError{errors.New("the quota does not run out")})
}

// liftQuotas leaves nobody with a quota: what follows is about something else.
func liftQuotas() []rawCase {
	return []rawCase{{"lift quotas", func(x *exchange) {
		lift := kmsg.NewPtrAlterClientQuotasRequest()
		for _, e := range must[*kmsg.DescribeClientQuotasResponse](x, 1, kmsg.NewPtrDescribeClientQuotasRequest()).Entries {
			entry := kmsg.NewAlterClientQuotasRequestEntry()
			for _, part := range e.Entity {
				entry.Entity = append(entry.Entity, kmsg.AlterClientQuotasRequestEntryEntity{Type: part.Type, Name: part.Name})
			}
			for _, v := range e.Values {
				entry.Ops = append(entry.Ops, removeQuota(v.Key))
			}
			lift.Entries = append(lift.Entries, entry)
		}
		x.ask(1, lift)
	}}}
}
