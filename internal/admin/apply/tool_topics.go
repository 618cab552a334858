package apply

// This file recognizes the topics that tools create for themselves, which nobody lists in a file.

import (
	"context"
	"regexp"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"ottla/internal/admin"
	"ottla/internal/admin/groupadmin"
	"ottla/internal/base/lazy"
)

const (
	kafkaConnect   = "Kafka Connect"
	mirrorMaker    = "MirrorMaker 2"
	schemaRegistry = "a schema registry"
)

// owner is the tool that a topic belongs to. The zero value means none.
type owner struct {
	tool    string
	isGuess bool // the topic may as well be an application's, so an export lists it
}

func (o owner) String() string {
	if o.isGuess {
		return "may belong to " + o.tool
	}
	return "belongs to " + o.tool
}

type ownerRule struct {
	pattern *regexp.Regexp
	owner
}

func ruleFor(o owner, patterns ...string) ownerRule {
	return ownerRule{regexp.MustCompile(strings.Join(patterns, "|")), o}
}

// nameRules match the names that the tools choose, or that their manuals suggest. The first match counts.
var nameRules = []ownerRule{
	ruleFor(owner{tool: "ksqlDB"}, `^_confluent-ksql-`, `ksql_processing_log$`),
	ruleFor(owner{tool: "Confluent Platform"}, `^_confluent`),
	ruleFor(owner{tool: schemaRegistry}, `^_schemas`, `^kafkasql-(journal|snapshots)$`),
	ruleFor(owner{tool: "Kafka Streams"}, `.-.+-(changelog|repartition)$`,
		`-subscription-(registration|response)-topic$`, `-SUBSCRIPTION-(REGISTRATION|RESPONSE)-\d+-topic$`),
	ruleFor(owner{tool: mirrorMaker}, `^mm2-.+[.-]internal$`, `.[.-]checkpoints[.-]internal$`),
	ruleFor(owner{tool: kafkaConnect}, `(^|[-._])connect([-._].*)?[-._](configs?|offsets?|status(es)?)$`),
	ruleFor(owner{tool: "Cruise Control"}, `^strimzi\.cruisecontrol\.`),
	ruleFor(owner{"Debezium", true}, `(?i)(schema|db)[-._]?(history|changes)`),
	ruleFor(owner{mirrorMaker, true}, `(^|\.)heartbeats$`),
	ruleFor(owner{"a tool", true}, `^_`),
}

// keyRules match the first key of a compacted topic, for the tools whose topics can have any name.
var keyRules = []ownerRule{
	ruleFor(owner{tool: kafkaConnect}, `^session-key$`, `^status-(connector|task|topic)-`, `^(target-state|tasks-fencing)-`),
	ruleFor(owner{kafkaConnect, true}, `^(connector|restart-connector|logger-cluster)-`,
		`^(\{"schema":null,"payload":)?\["[^"]+",\{`), // the last is a source connector's offset
	ruleFor(owner{tool: schemaRegistry}, `"keytype":"(NOOP|SCHEMA|CONFIG|MODE)"`),
}

// mirrorSource finds the alias of a cluster that MirrorMaker 2 copies. The copies are named ALIAS.TOPIC.
var mirrorSource = lazy.Regexp(`^(?:mm2-offsets\.(.+)|(.+)\.checkpoints)\.internal$`)

func firstOwner(rules []ownerRule, text string) owner {
	if i := slices.IndexFunc(rules, func(r ownerRule) bool { return r.pattern.MatchString(text) }); i >= 0 {
		return rules[i].owner
	}
	return owner{}
}

// findOwners returns the owners of those of the topics that have one.
func (c *cluster) findOwners(ctx context.Context, topics map[string]topicConfigs) map[string]owner {
	var mirrorPrefixes []string
	for name := range c.topics {
		if m := mirrorSource().FindStringSubmatch(name); m != nil {
			mirrorPrefixes = append(mirrorPrefixes, m[1]+m[2]+".")
		}
	}
	owners, hasConnect := map[string]owner{}, false
	var silent []string // these are empty or cannot be read
	for _, name := range sortedKeys(topics) {
		o := firstOwner(nameRules, name)
		isCopy := slices.ContainsFunc(mirrorPrefixes, func(prefix string) bool { return strings.HasPrefix(name, prefix) })
		if o.tool == "" && isCopy {
			o = owner{mirrorMaker, true}
		} else if o.tool == "" && topics[name].mayBeCompacted() {
			key, found := c.firstKey(ctx, name)
			o = firstOwner(keyRules, key)
			if !found {
				silent = append(silent, name)
			}
		}
		if o.tool != "" {
			owners[name], hasConnect = o, hasConnect || o.tool == kafkaConnect
		}
	}
	if len(silent) > 0 && (hasConnect || c.mayHaveConnectWorkers(ctx)) {
		for _, name := range silent { // the offsets topic stays empty until there is a source connector
			owners[name] = owner{kafkaConnect, true}
		}
	}
	return owners
}

// mayBeCompacted is false unless compaction may be the topic's only cleanup policy, as Connect demands.
func (t topicConfigs) mayBeCompacted() bool {
	return t.err != nil || t.Effective["cleanup.policy"] == "compact"
}

func (c *cluster) firstKey(ctx context.Context, topic string) (key string, found bool) {
	if !c.topics[topic].mayRead {
		return "", false
	}
	first, err := groupadmin.FirstRecord(ctx, c.client, topic)
	if err != nil || first == nil {
		return "", false
	}
	return string(first.Key), true
}

func (c *cluster) mayHaveConnectWorkers(ctx context.Context) bool {
	groups, err := kadm.NewClient(c.client).ListGroups(ctx)
	return err != nil ||
		slices.ContainsFunc(groups.Sorted(), func(g kadm.ListedGroup) bool { return g.ProtocolType == "connect" })
}

// spareToolTopics returns the topics that --prune may delete, and warns of the others, once for each owner.
func (p *planner) spareToolTopics(ctx context.Context, unlisted []string) (doomed []string) {
	p.toolTopics = p.findOwners(ctx, p.readOverrides(ctx, unlisted))
	kept := map[string][]string{}
	for _, name := range unlisted {
		if o, owned := p.toolTopics[name]; owned {
			kept[o.String()] = append(kept[o.String()], name)
		} else {
			doomed = append(doomed, name)
		}
	}
	for _, reason := range sortedKeys(kept) {
		p.warn(0, "--prune keeps what "+reason+": "+admin.Abbreviate(kept[reason])+`; "ottla topic delete" deletes a topic`)
	}
	return doomed
}
