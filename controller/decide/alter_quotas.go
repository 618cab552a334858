package decide

import (
	"math"
	"net/netip"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/protocol"
	"ottla/protocol/quota"
)

// alterQuotas decides key 49. Each entity succeeds or fails as a whole, and is answered once: one that comes again has the changes of its first entry, and an error, as in Kafka.
func (d *decision) alterQuotas(req *kmsg.AlterClientQuotasRequest) (Outcome, error) {
	resp := req.ResponseKind().(*kmsg.AlterClientQuotasResponse)
	answered, entities := map[string]int{}, d.view.Quotas().Len()
	for n := range req.Entries {
		entry := &req.Entries[n]
		parts := quotaParts(entry.Entity)
		words := quotaWords(parts)
		at, again := answered[words]
		if !again {
			at = len(resp.Entries)
			answered[words] = at
			resp.Entries = append(resp.Entries, quotaAnswer(parts))
		}
		err := protocol.Errorf(kerr.InvalidRequest, "Ignoring duplicate entity %s", words)
		if !again && len(repeated(entry.Ops, func(o *kmsg.AlterClientQuotasRequestEntryOp) string { return o.Key })) == 0 {
			err = d.alterEntity(parts, entry.Ops, &entities)
		}
		resp.Entries[at].ErrorCode, resp.Entries[at].ErrorMessage = protocol.ErrorCode(err), protocol.ErrorMessage(err)
	}
	return d.outcome(resp, req.ValidateOnly)
}

// quotaParts is an entity by its types. Of a type that comes twice the last counts, as in Kafka.
func quotaParts(list []kmsg.AlterClientQuotasRequestEntryEntity) map[string]*string {
	parts := map[string]*string{}
	for _, e := range list {
		if e.Name != nil {
			name := text(*e.Name)
			e.Name = &name
		}
		parts[text(e.Type)] = e.Name
	}
	return parts
}

// quotaWords is an entity as Kafka writes it.
func quotaWords(parts map[string]*string) string {
	var words []string
	for _, kind := range sortedKeys(parts) {
		name := "null"
		if parts[kind] != nil {
			name = *parts[kind]
		}
		words = append(words, kind+"="+name)
	}
	return "ClientQuotaEntity(entries={" + strings.Join(words, ", ") + "})"
}

func quotaAnswer(parts map[string]*string) kmsg.AlterClientQuotasResponseEntry {
	answer := kmsg.NewAlterClientQuotasResponseEntry()
	for _, kind := range sortedKeys(parts) {
		answer.Entity = append(answer.Entity, kmsg.AlterClientQuotasResponseEntryEntity{Type: kind, Name: parts[kind]})
	}
	return answer
}

// maxQuotaEntities bounds the users, client ids and addresses that have quotas.
const maxQuotaEntities = 200_000

// alterEntity adds the records of one entity, and counts it in entities if it is new. An error means that
// no record was added.
func (d *decision) alterEntity(
	parts map[string]*string, ops []kmsg.AlterClientQuotasRequestEntryOp, entities *int,
) error {
	entity, err := quotaEntity(parts)
	if err != nil {
		return err
	}
	before := d.view.Quotas().Of(entity)
	var changes []*record.Record
	for n := range ops { // each key once
		op := &ops[n]
		was, had := before[op.Key]
		switch {
		case op.Remove && had:
			changes = append(changes, image.QuotaRecord(entity, op.Key, nil))
		case op.Remove:
		default:
			if err := checkQuota(entity, op.Key, op.Value); err != nil {
				return err
			}
			if !had || was != op.Value {
				changes = append(changes, image.QuotaRecord(entity, op.Key, &op.Value))
			}
		}
	}
	if before == nil && len(changes) > 0 {
		if *entities >= maxQuotaEntities {
			return protocol.Errorf(kerr.PolicyViolation,
				"At most %d entities can have quotas. Delete unused quotas, or use a default quota.", maxQuotaEntities)
		}
		*entities++
	}
	d.records = append(d.records, changes...)
	return nil
}

// quotaEntity is whom parts are about.
func quotaEntity(parts map[string]*string) (e quota.Entity, err error) {
	if len(parts) == 0 {
		return e, protocol.Errorf(kerr.InvalidRequest, "Invalid empty client quota entity")
	}
	for _, kind := range sortedKeys(parts) {
		name := parts[kind]
		part := quota.Default
		if name != nil {
			part = quota.Named(*name)
		}
		switch kind {
		case "user":
			e.User = part
		case "client-id":
			e.ClientID = part
		case "ip":
			e.IP = part
		default:
			return e, protocol.Errorf(kerr.InvalidRequest, "Unhandled client quota entity type: %s", kind)
		}
		if name != nil && *name == "" {
			return e, protocol.Errorf(kerr.InvalidRequest, "Empty %s not supported", kind)
		}
	}
	if !e.IP.Given() {
		return e, nil
	}
	if e.User.Given() || e.ClientID.Given() {
		return e, protocol.Errorf(kerr.InvalidRequest, "Invalid quota entity combination, IP entity shouldnot be combined with User or ClientId") // Kafka's very words
	}
	if _, err := netip.ParseAddr(e.IP.Name()); err != nil && e.IP != quota.Default {
		return e, protocol.Errorf(kerr.InvalidRequest, "%s is not a valid IP or resolvable host.", e.IP.Name())
	}
	return e, nil
}

// Of a quota's whole numbers: what Kafka takes for one, and the largest.
const quotaEpsilon = 1e-6

var wholeQuotas = map[string]struct {
	most  float64
	words string
}{
	quota.Keys[quota.ProducerBytes]:       {math.MaxInt64, "a LONG"},
	quota.Keys[quota.ConsumerBytes]:       {math.MaxInt64, "a LONG"},
	quota.Keys[quota.ConnectionCreations]: {math.MaxInt32, "an INT"},
}

// checkQuota tells whether an entity may have such a quota.
func checkQuota(e quota.Entity, key string, value float64) error {
	ofAddress := key == quota.Keys[quota.ConnectionCreations]
	if !slices.Contains(quota.Keys[:], key) || ofAddress != e.IP.Given() {
		return protocol.Errorf(kerr.InvalidRequest, "Invalid configuration key %s", key)
	}
	if !(value > 0) { // nor is what is no number at all
		return protocol.Errorf(kerr.InvalidRequest, "Quota %s must be greater than 0", key)
	}
	whole, must := wholeQuotas[key]
	switch {
	case must && value > whole.most:
		return protocol.Errorf(kerr.InvalidRequest, "Proposed value for %s is too large for %s.", key, whole.words)
	case must && math.Abs(math.Floor(value+quotaEpsilon)-value) > quotaEpsilon:
		return protocol.Errorf(kerr.InvalidRequest, "%s cannot be a fractional value.", key)
	}
	return nil
}
