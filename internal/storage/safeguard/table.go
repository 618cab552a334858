package safeguard

import (
	"slices"
	"strconv"
	"strings"

	"ottla/protocol/config"
)

// Kind says how a safeguard travels to a restored cluster.
type Kind int

const (
	// Inherited safeguards keep records, and can be dynamic configs. The strictest broker's value counts.
	Inherited Kind = iota
	// Required safeguards keep or protect records, and are static. The strictest broker's value counts.
	Required
	// Entrance safeguards close a way in, and may differ between brokers on purpose. The laxest one's value counts.
	Entrance
	// Reported safeguards decide about disk space and future writes. They lose no stored record.
	Reported
)

// The safeguards that sum up the listeners. They are not settings.
const (
	anonymousListener   = "listener without a login"
	unencryptedListener = "listener without TLS"
)

// everyone is the value of super.users on a broker without an authorizer.
const everyone = "*"

// Safeguard is one row of the table.
type Safeguard struct {
	Name string // of the broker config
	Kind Kind
	// topic is the topic config that falls back to Name, and resolves synonyms such as log.retention.hours.
	topic string
	// laxer reports whether the first value keeps less, or admits more, than the second.
	laxer func(value, than string) bool
	// derived says that Of computes the value, so that it cannot be passed to --set.
	derived bool
}

// All is the table of safeguards.
var All = []Safeguard{
	{Name: RetentionMs, topic: "retention.ms", laxer: lower},
	{Name: "log.retention.bytes", topic: "retention.bytes", laxer: lower},
	{Name: CleanupPolicy, laxer: hasMore(",")},
	{Name: "log.cleaner.delete.retention.ms", laxer: lower},
	{Name: "log.cleaner.min.compaction.lag.ms", laxer: lower},
	{Name: "log.message.timestamp.type", laxer: earlierIn("CreateTime", "LogAppendTime")},
	{Name: "producer.id.expiration.ms", laxer: lower},
	{Name: "ottla.storage.delete.delay.ms", laxer: lower},
	{Name: "ottla.storage.keep.unlisted", laxer: unless("true")},
	{Name: "ottla.iceberg.snapshot.retention.ms", laxer: lower},
	{Name: "ottla.iceberg.snapshots.max", laxer: lower},
	{Name: "ottla.backup.retention.ms", laxer: lower},
	{Name: "unclean.leader.election.enable", laxer: unless("false")},

	{Name: OffsetsRetention, Kind: Required, laxer: lower},
	{Name: "delete.topic.enable", Kind: Required, laxer: unless("false")},
	{Name: "log.cleaner.enable", Kind: Required, laxer: unless("false")},
	{Name: "log.cleaner.threads", Kind: Required, laxer: unless("0")},
	{Name: "group.share.delivery.count.limit", Kind: Required, laxer: lower},
	{Name: "group.share.max.delivery.count.limit", Kind: Required, laxer: lower},
	{Name: config.AuthorizerClass, Kind: Required, laxer: unless(config.StandardAuthorizer), derived: true},
	{Name: config.AllowIfNoACL, Kind: Required, laxer: unless("false"), derived: true},

	{Name: config.SuperUsers, Kind: Entrance, laxer: hasMore(";"), derived: true},
	{Name: anonymousListener, Kind: Entrance, laxer: unless("false"), derived: true},
	{Name: unencryptedListener, Kind: Entrance, laxer: unless("false"), derived: true},
	{Name: mappingRules, Kind: Entrance, laxer: differs, derived: true},
	{Name: kerberosRules, Kind: Entrance, laxer: differs, derived: true},
	{Name: subjectClaim, Kind: Entrance, laxer: differs, derived: true},
	{Name: "sasl.oauthbearer.allow.unverified.audience", Kind: Entrance, laxer: unless("false")},
	{Name: "sasl.oauthbearer.allow.unverified.issuer", Kind: Entrance, laxer: unless("false")},
	{Name: "ottla.cluster.secret.optional", Kind: Entrance, laxer: unless("false")},
	{Name: "ottla.http.security", Kind: Entrance, laxer: earlierIn("off", "auto", "on")},
	{Name: "ottla.http.plaintext.login", Kind: Entrance, laxer: unless("false")},
	{Name: "ottla.console", Kind: Entrance, laxer: unless("off")},
	{Name: "ottla.console.read.only", Kind: Entrance, laxer: unless("true")},
	{Name: oidcIssuer, Kind: Entrance, laxer: trustsAnother},
	{Name: config.GroupsClaim, Kind: Entrance, laxer: trustsAnother},
	{Name: "ottla.registry", Kind: Entrance, laxer: unless("off")},
	{Name: "ottla.rest", Kind: Entrance, laxer: unless("off")},
	{Name: "ottla.sqs", Kind: Entrance, laxer: unless("off")},

	{Name: "log.local.retention.ms", Kind: Reported, laxer: never},
	{Name: "log.local.retention.bytes", Kind: Reported, laxer: never},
	{Name: "ottla.backup.enable", Kind: Reported, laxer: unless("true")}, // inherited by a cluster, not by one node
	{Name: "min.insync.replicas", Kind: Reported, laxer: never},
}

// The safeguards that a restore guesses if the journal lacks them.
const (
	RetentionMs      = "log.retention.ms" // also stands for log.retention.minutes and log.retention.hours
	CleanupPolicy    = "log.cleanup.policy"
	OffsetsRetention = "offsets.retention.minutes"
)

const (
	mappingRules  = "ssl.principal.mapping.rules"
	kerberosRules = "sasl.kerberos.principal.to.local.rules"
	subjectClaim  = "sasl.oauthbearer.sub.claim.name"
	oidcIssuer    = "ottla.console.oidc.issuer"
)

// lower compares limits, of which a negative one is none.
func lower(value, than string) bool {
	a, errA := strconv.ParseInt(value, 10, 64)
	b, errB := strconv.ParseInt(than, 10, 64)
	return errA == nil && errB == nil && a >= 0 && (b < 0 || a < b)
}

// unless takes all values but one for equally lax.
func unless(strict string) func(value, than string) bool {
	return func(value, than string) bool { return than == strict && value != strict }
}

func earlierIn(order ...string) func(value, than string) bool {
	return func(value, than string) bool { return slices.Index(order, value) < slices.Index(order, than) }
}

// hasMore compares lists of what deletes records, or of who may read them.
func hasMore(separator string) func(value, than string) bool {
	return func(value, than string) bool {
		allowed := split(than, separator)
		return than != everyone && slices.ContainsFunc(split(value, separator), func(element string) bool {
			return !slices.Contains(allowed, element)
		})
	}
}

func split(list, separator string) (elements []string) {
	for element := range strings.SplitSeq(list, separator) {
		if element = strings.TrimSpace(element); element != "" {
			elements = append(elements, element)
		}
	}
	slices.Sort(elements)
	return slices.Compact(elements)
}

// differs compares rules that name users, by which a client could become another user. Empty means not in use.
func differs(value, than string) bool { return value != "" && than != "" && value != than }

// trustsAnother compares sources of users or groups. Empty trusts none.
func trustsAnother(value, than string) bool { return value != "" && value != than }

func never(_, _ string) bool { return false }
