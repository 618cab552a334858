package access

import (
	"flag"
	"math/rand/v2"
	"net"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/authz"
	"ottla/controller/decide"
	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/protocol"
)

var seeds = flag.Int("seeds", 20, "how many seeds TestTheAuthorizerAgreesWithTheModel plays")

// Few and similar values, so that patterns overlap.
var (
	someNames      = []string{"*", "a", "ab", "abc", "abd", "b", "ba", "*a", "é"}
	somePrincipals = []string{"User:*", "User:alice", "User:al", "User:bob", "Group:alice", "User:CN=a:b"}
	someAddresses  = []string{"10.0.0.1", "10.0.0.255", "10.1.0.1", "::1", "2001:db8::5", "::ffff:10.0.0.1"}
	someHosts      = []string{
		"*", "*", "*", "*", "10.0.0.1", "10.0.0.7/24", "10.0.0.0/8", "0.0.0.0/0", "0:0:0:0:0:0:0:1", "2001:db8::/32", "host",
	}
)

func pick[T any](r *rand.Rand, list ...T) T { return list[r.IntN(len(list))] }

func randomOperation(r *rand.Rand) kmsg.ACLOperation {
	return pick(r, read, write, write, remove, alter, describe, create, describeConfigs, alterConfigs, twoPhaseCommit)
}

func randomACL(r *rand.Rand) ACL {
	return ACL{
		ResourceType: pick(r, topic, topic, topic, user), ResourcePatternType: pick(r, literal, prefixed),
		ResourceName: pick(r, someNames...), Principal: pick(r, somePrincipals...), Host: pick(r, someHosts...),
		Operation: pick(r, all, randomOperation(r), randomOperation(r)), PermissionType: pick(r, allow, allow, deny),
	}
}

func randomFilter(r *rand.Rand) kmsg.DeleteACLsRequestFilter {
	a := randomACL(r)
	return kmsg.DeleteACLsRequestFilter{
		ResourceType:        pick(r, kmsg.ACLResourceTypeAny, a.ResourceType),
		ResourcePatternType: pick(r, kmsg.ACLResourcePatternTypeAny, kmsg.ACLResourcePatternTypeMatch, literal, prefixed),
		ResourceName:        pick(r, nil, &a.ResourceName, &a.ResourceName),
		Principal:           pick(r, nil, &a.Principal), Host: pick(r, nil, nil, &a.Host),
		Operation:      pick(r, kmsg.ACLOperationAny, kmsg.ACLOperationAny, a.Operation),
		PermissionType: pick(r, kmsg.ACLPermissionTypeAny, a.PermissionType),
	}
}

// selects is the model of a filter.
func selects(f kmsg.DeleteACLsRequestFilter, a ACL) bool {
	is := func(want *string, got string) bool { return want == nil || *want == got }
	pattern := is(f.ResourceName, a.ResourceName) &&
		(f.ResourcePatternType == kmsg.ACLResourcePatternTypeAny || f.ResourcePatternType == a.ResourcePatternType)
	if f.ResourcePatternType == kmsg.ACLResourcePatternTypeMatch {
		pattern = f.ResourceName == nil || matchesName(a, *f.ResourceName)
	}
	return pattern && is(f.Principal, a.Principal) && is(f.Host, a.Host) &&
		(f.ResourceType == kmsg.ACLResourceTypeAny || f.ResourceType == a.ResourceType) &&
		(f.Operation == kmsg.ACLOperationAny || f.Operation == a.Operation) &&
		(f.PermissionType == kmsg.ACLPermissionTypeAny || f.PermissionType == a.PermissionType)
}

// metadata is the path from a request to the image, without a quorum.
type metadata struct {
	t   *testing.T
	img *image.Image
}

func (m *metadata) apply(records []*record.Record) {
	next, _, err := m.img.ApplyList(m.img.Offset()+1, 1, record.Encode(records))
	if err != nil {
		m.t.Fatal(err)
	}
	m.img = next
}

func (m *metadata) decide(req kmsg.Request) kmsg.Response {
	outcome, err := decide.Decide(decide.Env{}, m.img, time.Time{}, protocol.Itself, req)
	if err != nil || len(Inspect(outcome.Reply).Codes) > 0 {
		m.t.Fatalf("%+v: %v, %+v", req, err, outcome.Reply)
	}
	m.apply(outcome.Records)
	return outcome.Reply
}

// change makes one random change in the metadata and in the model.
func (m *metadata) change(r *rand.Rand, model *Model) {
	switch r.IntN(8) {
	case 0: // as after a restart
		snapshot, hash := slices.Collect(m.img.Snapshot()), m.img.Hash()
		m.img = image.Empty()
		if m.apply(snapshot); m.img.Hash() != hash {
			m.t.Fatal("the snapshot restores another state")
		}
	case 1, 2, 3:
		filter, before := randomFilter(r), len(model.ACLs)
		model.ACLs = slices.DeleteFunc(model.ACLs, func(a ACL) bool { return selects(filter, a) })
		resp := m.decide(&kmsg.DeleteACLsRequest{Filters: []kmsg.DeleteACLsRequestFilter{filter}})
		if got := resp.(*kmsg.DeleteACLsResponse).Results[0].MatchingACLs; len(got) != before-len(model.ACLs) {
			m.t.Fatalf("the filter %+v deleted %v, want %d ACLs", filter, got, before-len(model.ACLs))
		}
	default:
		req := &kmsg.CreateACLsRequest{}
		for range pick(r, 1, 2, 3, 4, 1, 2, 3, 4, 14) {
			a := randomACL(r)
			if len(req.Creations) >= 8 { // a crowded pattern, which the index stores differently
				first := req.Creations[0]
				a.ResourceType, a.ResourcePatternType, a.ResourceName = first.ResourceType, first.ResourcePatternType, first.ResourceName
			}
			req.Creations = append(req.Creations, a, a)
			if !slices.ContainsFunc(model.ACLs, func(b ACL) bool { return reflect.DeepEqual(a, b) }) {
				model.ACLs = append(model.ACLs, a)
			}
		}
		m.decide(req)
	}
	if got := m.img.ACLs().Len(); got != len(model.ACLs) {
		m.t.Fatalf("%d ACLs, want %d", got, len(model.ACLs))
	}
}

// ACLs are added and removed at random. Removing one must not hide or revive another.
func TestTheAuthorizerAgreesWithTheModel(t *testing.T) {
	answers := map[bool]int{}
	for seed := range uint64(*seeds) {
		r, model, m := rand.New(rand.NewPCG(seed, 0)), Model{AllowIfNoACL: seed%2 == 1}, &metadata{t, image.Empty()}
		m.apply([]*record.Record{record.Of(&record.FeatureLevel{Name: record.Feature, Level: int32(record.MaxLevel)})})
		a := authz.New(authz.Settings{AllowIfNoACL: model.AllowIfNoACL}, func() *image.Image { return m.img })
		for range 60 {
			m.change(r, &model)
			for range 40 {
				address, op, of, name := pick(r, someAddresses...), randomOperation(r), pick(r, topic, topic, user, group),
					pick(r, someNames...)+pick(r, "", "", "c")
				model.Principal, model.Host = pick(r, somePrincipals[1:]...), net.ParseIP(address)
				var p protocol.Principal
				p.Type, p.Name, _ = strings.Cut(model.Principal, ":")
				host, on := netip.MustParseAddr(address), protocol.Resource{Type: protocol.ResourceType(of), Name: name}
				got := a.AllowedFrom(p, host, protocol.Operation(op), on)
				if answers[got]++; got != model.May(op, of, name) {
					t.Fatalf("seed %d: %v on %v %q is allowed: %t; %+v", seed, op, of, name, got, model)
				}
				if got := a.AllowedOnAny(p, host, protocol.Operation(op), on.Type); r.IntN(4) == 0 && got != model.MayAny(op, of) {
					t.Fatalf("seed %d: %v on any %v is allowed: %t; %+v", seed, op, of, got, model)
				}
			}
		}
	}
	if min(answers[true], answers[false]) < *seeds*100 {
		t.Errorf("the questions are one-sided: %v", answers)
	}
}
