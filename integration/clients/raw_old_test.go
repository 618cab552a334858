//go:build clients

package clients

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/integration/access"
	"ottla/integration/kafka"
)

// oldPrefix begins the name of a case in a version that Apache Kafka 4 has removed.
const oldPrefix = "old "

func (c rawCase) isOld() bool { return strings.HasPrefix(c.name, oldPrefix) }

// eachOld makes a case for every version of key that ottla serves and Apache Kafka 4 has removed. Fetch has
// oldFetchCases instead, because its messages are compared and not its bytes.
func eachOld(key int16, name string, talk func(x *exchange, version int16)) (cases []rawCase) {
	refused := map[kmsg.Key]int16{kmsg.Fetch: 4, kmsg.OffsetCommit: 1, kmsg.OffsetFetch: 1}[kmsg.Key(key)]
	for v := refused; v < access.Kafka4MinVersions[key]; v++ {
		cases = append(cases, rawCase{fmt.Sprintf("%s%s v%d", oldPrefix, name, v), func(x *exchange) { talk(x, v) }})
	}
	return cases
}

// The versions that Kafka 4 has removed get the answers of Kafka 3.9, but for what raw_old_differences.txt allows.
func TestOldVersionsGetTheAnswersOfKafka39(t *testing.T) {
	const version = kafka.ReferenceOfOldVersions
	libs, err := kafka.FetchArtifacts(t.Context(), "kafka-"+version, "org.apache.kafka:kafka_2.13:"+version, kafka.Logger)
	need(t, err)

	t.Run("requests", func(t *testing.T) {
		peer := formKafkaOf(t, libs, kafka.Options{Nodes: 1, Small: true, Properties: []string{
			"log.cleaner.backoff.ms=100",
			"log.retention.ms=-1", // rawTime is long ago
			"offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1",
		}})
		own := startOttla(t, "--set", "log.retention.ms=-1", "--set", "remote.log.storage.system.enable=false",
			"--set", "log.cleaner.backoff.ms=100")
		cases := slices.Concat(rawCases(), oldMessageCases(), oldFetchCases(), oldRequestCases(), refusedVersionCases())
		cases = slices.DeleteFunc(cases, func(c rawCase) bool { return !c.isOld() })
		compareAnswers(t, cases, peer, nodes{own}, "raw_old_differences.txt")
	})
	t.Run("with an authorizer", func(t *testing.T) {
		peer, own := startWithACLs(t, libs)
		theirs, ours := oldSecurityAnswers(t, peer), oldSecurityAnswers(t, own)
		if d := difference(theirs, ours); d != "" {
			t.Error(d)
		}
		compareMatrix(t, peer, own, access.RunOldVersions)
	})
}

// oldMessageCases send messages of format 0 and 1, and fetch what was stored.
func oldMessageCases() (cases []rawCase) {
	const appendTimeBit = 8
	wrap := func(magic int8, codec int16, inner ...[]byte) []byte {
		return oldMessageOf(magic, byte(codec), nil, compressRaw(codec, slices.Concat(inner...)))
	}
	m0, m1, keyless := oldMessage(0, "zero"), oldMessage(1, "one"), oldMessageOf(1, 0, nil, nil)
	marked := oldMessageOf(1, appendTimeBit, nil, nil)
	corrupt := slices.Clone(m1)
	corrupt[len(corrupt)-1]++
	large := oldMessage(1, strings.Repeat("x", 600))
	for i, c := range []struct {
		name, config string
		sets         [][]byte
	}{
		{"plain", "", [][]byte{m0, slices.Concat(m0, m0), slices.Concat(m1, keyless), {}, batchOf("two").bytes()}},
		{"compressed", "compression.type=uncompressed", [][]byte{wrap(0, 1, m0, m0), wrap(1, 1, m1, m1), wrap(1, 3, m1)}},
		{"faulty", "", [][]byte{
			corrupt, slices.Concat(m1, corrupt), wrap(1, 1, corrupt), slices.Concat(m0, m1), wrap(1, 1, m0),
			slices.Concat(wrap(1, 1, m1), m1), wrap(1, 1, wrap(1, 1, m1)),
		}},
		{"zstd", "", [][]byte{wrap(1, 4, m1)}},
		{"empty wrapper", "", [][]byte{wrap(1, 1)}},
		{"incomplete", "", [][]byte{slices.Concat(m1, m1[:20])}},
		{"compacted", "cleanup.policy=compact", [][]byte{m1, keyless, wrap(1, 1, m1, keyless)}},
		{"too large", "max.message.bytes=1000", [][]byte{
			slices.Concat(large, large), oldMessage(1, strings.Repeat("x", 1200)),
		}},
		{"too old", "message.timestamp.before.max.ms=1000", [][]byte{m1, m0}},
		{"marked as append time", "", [][]byte{marked}},
		{"append time", "message.timestamp.type=LogAppendTime", [][]byte{m0, m1, marked}},
	} {
		cases = append(cases, eachOld(0, "messages: "+c.name, func(x *exchange, v int16) {
			name := fmt.Sprintf("messages-%d-%d", i, v)
			id := x.topic(name, 1, strings.Fields(c.config)...)
			for _, set := range c.sets {
				x.ask(v, produceOf(name, id, 0, set))
			}
			x.ask(4, fetchOf(name, id, 0))
		})...)
	}
	return cases
}

// oldRequestCases add what the cases of the later versions do not ask.
func oldRequestCases() []rawCase {
	return slices.Concat(
		eachOld(2, "list offsets: positions", func(x *exchange, v int16) {
			x.topic("old-offsets", 1)
			list := func() {
				sinceLastWrite := time.Now().UnixMilli()
				for time.Now().UnixMilli() == sinceLastWrite { // until that is in the past
				}
				for _, at := range []int64{-1, -2, -3, sinceLastWrite, math.MaxInt64} {
					for _, most := range []int32{0, 1, 5} {
						req := listOf("old-offsets", at)
						req.Topics[0].Partitions[0].MaxNumOffsets = most
						x.ask(v, req)
					}
				}
			}
			list()
			x.fill("old-offsets", 0, stamped(-1, -1, -1))
			list()
			must[*kmsg.DeleteRecordsResponse](x, 1, deleteOf("old-offsets", 0, 2))
			list()
		}),
		eachOld(32, "describe configs: values", func(x *exchange, v int16) {
			x.topic("old-configs", 1, "retention.ms=5000")
			x.ask(v, configsOf(ofTopic, "old-configs", "retention.ms", "segment.bytes", "no.such"))
			x.ask(v, configsOf(ofBroker, "1", "node.id", "log.segment.bytes", "ssl.key.password"))
		}),
		eachOld(34, "alter replica log dirs", func(x *exchange, v int16) {
			x.topic("old-dirs", 1)
			for _, dir := range []string{x.broker.data, "/none"} {
				x.ask(v, &kmsg.AlterReplicaLogDirsRequest{Dirs: []kmsg.AlterReplicaLogDirsRequestDir{{Dir: dir,
					Topics: []kmsg.AlterReplicaLogDirsRequestDirTopic{{Topic: "old-dirs", Partitions: []int32{0}}}}}})
			}
		}),
		eachOld(38, "tokens without a login", func(x *exchange, v int16) {
			for key := kmsg.CreateDelegationToken; key <= kmsg.DescribeDelegationToken; key++ {
				x.ask(v, key.Request())
			}
		}),
	)
}

func refusedVersionCases() []rawCase {
	ask := func(x *exchange, topic string) {
		x.ask(0, commitOf("refused", topic, nowhere, at{0, 1}))
		x.ask(0, fetchOffsets(0, "refused", topic, nowhere, 0))
	}
	return []rawCase{
		{oldPrefix + "refused versions", func(x *exchange) {
			x.filled("refused", batchOf("a"))
			ask(x, "refused")
		}},
		{oldPrefix + "refused versions: unknown topic", func(x *exchange) { ask(x, "never-created") }},
	}
}

// oldSecurityAnswers manages ACLs and a token in version 0, which must neither show nor delete a prefixed ACL.
func oldSecurityAnswers(t *testing.T, b *broker) (turns []rawTurn) {
	admin, known := access.Login(t, b.dialer(t)(), access.Admin), newRawNames(b)
	note := func(req kmsg.Request, resp kmsg.Response) {
		turns = append(turns, rawTurn{kmsg.NameForKey(req.Key()) + " " + known.render(req), known.render(resp)})
	}
	ask := func(version int16, req kmsg.Request) { note(req, admin.Ask(version, req)) }
	all := &kmsg.DescribeACLsRequest{ResourceType: 1, ResourcePatternType: 1, Operation: 1, PermissionType: 1}
	awaitACLs := func(resources int) {
		admin.Eventually(1, all, func(r kmsg.Response) bool {
			return len(r.(*kmsg.DescribeACLsResponse).Resources) == resources
		})
		ask(0, all)
		ask(1, all)
	}
	prefixed := access.ACL{ResourceType: 2, ResourcePatternType: 4, ResourceName: "t", Principal: "User:a", Host: "*",
		Operation: 3, PermissionType: 2}
	nameless := prefixed
	nameless.ResourceName = ""
	ask(1, &kmsg.CreateACLsRequest{Creations: []access.ACL{prefixed}})
	ask(0, &kmsg.CreateACLsRequest{Creations: []access.ACL{prefixed, nameless}}) // literal in this version
	awaitACLs(2)
	ask(0, &kmsg.DeleteACLsRequest{Filters: []kmsg.DeleteACLsRequestFilter{
		{ResourceType: 1, Operation: 1, PermissionType: 1},
	}})
	awaitACLs(1)

	create := &kmsg.CreateDelegationTokenRequest{MaxLifetimeMillis: 3_600_000}
	list := &kmsg.DescribeDelegationTokenRequest{}
	awaitTokens := func(count int) *kmsg.DescribeDelegationTokenResponse {
		return admin.Eventually(0, list, func(r kmsg.Response) bool {
			return len(r.(*kmsg.DescribeDelegationTokenResponse).TokenDetails) == count
		}).(*kmsg.DescribeDelegationTokenResponse)
	}
	created := admin.MustSucceed(0, create).(*kmsg.CreateDelegationTokenResponse)
	listed, secret := awaitTokens(1), created.HMAC
	created.TokenID, created.HMAC = "", nil // random
	listed.TokenDetails[0].TokenID, listed.TokenDetails[0].HMAC = "", nil
	note(create, created)
	note(list, listed)
	for _, hmac := range [][]byte{[]byte("none"), secret} {
		ask(0, &kmsg.RenewDelegationTokenRequest{HMAC: hmac, RenewTimeMillis: 60_000})
		ask(0, &kmsg.ExpireDelegationTokenRequest{HMAC: hmac, ExpiryPeriodMillis: -1})
	}
	awaitTokens(0)
	return turns
}
