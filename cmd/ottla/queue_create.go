package main

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin/groupadmin"
	"ottla/internal/admin/loss"
)

// queueFlag is a flag of "queue create" that sets one group config.
type queueFlag struct{ name, kind, config, usage string }

var queueFlags = []queueFlag{
	{"delay", "bool", "ottla.share.delay.enable", "let records set their own delay; on in a new queue"},
	{"default-delay", "duration", "ottla.share.delay.ms", "delay of the records that set none"},
	{"max-delay", "duration", "ottla.share.delay.max.ms", "shorten longer delays to this"},
	{"ttl", "bool", "ottla.share.ttl.enable", "let records set their own time to live; on in a new queue"},
	{"default-ttl", "duration", "ottla.share.ttl.ms", "time to live of the records that set none"},
	{"ttl-action", "string", "ottla.share.ttl.action", "`ACTION` for an expired record: dead-letter (default) or drop"},
	{"backoff", "duration", "share.release.backoff.ms", "wait before a released record is delivered again"},
	{"max-backoff", "duration", "share.release.backoff.max.ms", "double the backoff with each delivery, up to this"},
	{"priority", "bool", "ottla.share.priority.enable", "deliver records by their priority"},
	{"aging", "duration", "ottla.share.priority.aging.ms", "raise a waiting record's priority by one in this time"},
	{"order", "string", "ottla.share.order",
		"`ORDER` of delivery: none (default), or key for one record of a key at a time"},
	{"on-failure", "string", "ottla.share.order.on.failure",
		"`ACTION` for a key whose record has failed: continue (default) or block"},
	{"filter", "string", "ottla.share.filter", "deliver only the records whose headers meet this `CONDITION`"},
	{"max-deliveries", "int", "share.delivery.count.limit", "give a record up after this many deliveries, from 1"},
	{"lock-duration", "duration", "share.record.lock.duration.ms", "how long a consumer may hold a record, up to 12h"},
	{"isolation", "string", "share.isolation.level", "isolation `LEVEL`: read_committed (default) or read_uncommitted"},
	{"push", "string", "ottla.push.url", "post each record to this `URL`, which ottla.push.allow must allow"},
	{"push-concurrency", "int", "ottla.push.concurrency", "push requests at a time, up to 256 (default 16)"},
	{"push-timeout", "duration", "ottla.push.timeout.ms", "time for one push request, up to 1h (default 30s)"},
}

// impliedConfigs are the configs without which a flag would have no effect. Later rows win.
var impliedConfigs = []struct{ flag, config, value string }{
	{"max-delay", "ottla.share.delay.enable", "true"},
	{"backoff", "share.release.backoff.mode", "fixed"},
	{"max-backoff", "share.release.backoff.mode", "exponential"},
	{"aging", "ottla.share.priority.enable", "true"},
	{"on-failure", "ottla.share.order", "key"},
}

func newQueueCreate(to *connection) *cobra.Command {
	var spec groupadmin.QueueSpec
	var pairs []string
	var out output
	var push pushFlags
	c := &cobra.Command{
		Use:   "create NAME",
		Short: "Create a queue with its topic and its dead-letter topic",
		Long: `Create the share group NAME, its topic and its dead-letter topic, as far as they do not exist. A new
queue starts at the topic's earliest offset, and its dead letters hold whole records. It obeys each
record's delay and time to live, unless you give --delay=false or --ttl=false.

Run the command again to change a queue: it keeps its position and the settings that are not named.`,
		Example: `  ottla queue create jobs
  ottla queue create mail --priority --backoff 1s --max-backoff 1m
  ottla queue create eu-billing --topic orders --order key --filter "region='eu'"`,
		Args: cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) (err error) {
			spec.Name = args[0]
			if p, r := spec.Partitions, spec.ReplicationFactor; p < -1 || p == 0 || r < -1 || r == 0 {
				return usageErrorf(c, "--partitions and --replication-factor must be at least 1")
			}
			if spec.Configs, err = queueConfigs(c, pairs); err != nil {
				return err
			}
			return to.use(c, func(cl *kgo.Client) error { return createQueue(c, cl, spec, &push, &out) })
		},
	}
	flags := c.Flags()
	flags.StringVarP(&spec.Topic, "topic", "t", "", "`TOPIC` to consume (default: the queue's own, or NAME)")
	flags.Int32VarP(&spec.Partitions, "partitions", "p", -1, "partitions of a new topic; -1 uses the cluster's default")
	flags.Int16VarP(&spec.ReplicationFactor, "replication-factor", "r", -1,
		"replicas of each partition of new topics; -1 uses the cluster's default")
	flags.StringVar(&spec.DeadLetterTopic, "dead-letter-topic", "", "`TOPIC` for dead letters (default: dlq.NAME)")
	flags.BoolVar(&spec.NoDeadLetters, "no-dead-letters", false, "drop the records that the queue gives up")
	c.MarkFlagsMutuallyExclusive("dead-letter-topic", "no-dead-letters")
	flags.String("retention", "", "keep the topic's records for this `TIME`, or until-finished: until every queue "+
		"has finished them, whatever consumer groups have read")
	flags.StringArrayVarP(&pairs, "config", "c", nil, "group config, as `KEY=VALUE`; repeatable")
	for _, f := range queueFlags {
		switch f.kind {
		case "bool":
			flags.Bool(f.name, false, f.usage)
		case "duration":
			flags.Duration(f.name, 0, f.usage)
		case "int":
			flags.Int(f.name, 0, f.usage)
		default:
			flags.String(f.name, "", f.usage)
		}
	}
	push.flag(c)
	out.flag(c)
	return withYes(c)
}

// queueConfigs returns the group configs that the command line sets.
func queueConfigs(c *cobra.Command, pairs []string) (map[string]string, error) {
	configs := map[string]string{}
	for _, f := range queueFlags {
		flag := c.Flags().Lookup(f.name)
		if !flag.Changed {
			continue
		}
		configs[f.config] = flag.Value.String()
		if d, err := c.Flags().GetDuration(f.name); err == nil { // the flag is a duration
			configs[f.config] = milliseconds(d)
		}
	}
	named, err := configPairs(pairs)
	if err != nil {
		return nil, usageErrorf(c, "--config: %w", err)
	}
	for name, value := range named {
		if byFlag, set := configs[name]; set && byFlag != *value {
			return nil, usageErrorf(c, "--config %s contradicts the value %s of another flag", name, cell(byFlag))
		}
		configs[name] = *value
	}
	for _, implied := range slices.Backward(impliedConfigs) { // a later one wins
		if _, set := configs[implied.config]; !set && c.Flags().Changed(implied.flag) {
			configs[implied.config] = implied.value
		}
	}
	return configs, nil
}

// queueRetention returns nil without --retention.
func queueRetention(c *cobra.Command) (groupadmin.QueueRetention, error) {
	flag := c.Flag("retention")
	if !flag.Changed {
		return nil, nil
	}
	retention, err := groupadmin.ParseQueueRetention(flag.Value.String())
	if err != nil {
		return nil, usageErrorf(c, "invalid --retention %q: %w", flag.Value, err)
	}
	return retention, nil
}

// milliseconds rounds a flag's duration up, so that a short one does not turn into "none".
func milliseconds(d time.Duration) string {
	return strconv.FormatInt(d.Milliseconds()+min(int64(d%time.Millisecond), 1), 10)
}

// warnOfIdleFlags names the flags that the queue's other configs leave without effect.
func warnOfIdleFlags(c *cobra.Command, configs map[string]string) {
	on := func(name string) bool { return strings.EqualFold(configs[name], "true") }
	number := func(name string) int64 {
		n, _ := strconv.ParseInt(configs[name], 10, 64) // 0 if it is not set; the broker has checked any value
		return n
	}
	for _, f := range []struct {
		flag, needs string
		met         bool
	}{
		{"ttl-action", "--ttl or --default-ttl", on("ottla.share.ttl.enable") || number("ottla.share.ttl.ms") > 0},
		{"max-delay", "--delay", on("ottla.share.delay.enable") || number("ottla.share.delay.ms") > 0},
		{"aging", "--priority", on("ottla.share.priority.enable")},
		{"on-failure", "--order key", configs["ottla.share.order"] == "key"},
	} {
		if c.Flags().Changed(f.flag) && !f.met {
			warnf(c, "--%s has no effect without %s", f.flag, f.needs)
		}
	}
	if ttl := number("ottla.share.ttl.ms"); ttl > 0 && ttl <= number("ottla.share.delay.ms") {
		warnf(c, "the default TTL is not longer than the default delay, so records expire before they are due")
	}
}

func createQueue(c *cobra.Command, cl *kgo.Client, spec groupadmin.QueueSpec, push *pushFlags, out *output) error {
	if err := push.prepare(c, cl, spec); err != nil {
		return err
	}
	retention, err := queueRetention(c)
	if err != nil {
		return err
	}
	if err := confirmLoss(c, loss.ForecastQueue(c.Context(), cl, spec, retention)...); err != nil {
		return err
	}
	q, err := retention.CreateQueue(c.Context(), cl, spec)
	if err != nil {
		return err
	}
	if err := push.finish(c, cl, q); err != nil {
		return err
	}
	if !slices.Contains(q.NewTopics, q.Topic) && (spec.Partitions > 0 || spec.ReplicationFactor > 0) {
		fmt.Fprintf(c.ErrOrStderr(), "warning: topic %s exists and keeps its partitions and replicas; "+
			"\"ottla topic alter\" changes them\n", q.Topic)
	}
	warnEach(c, q.Warnings)
	warnOfIdleFlags(c, q.Configs)
	if q.DeadLetterTopic == "" && c.Flag("ttl-action").Value.String() == "dead-letter" {
		warnf(c, "--ttl-action dead-letter has no effect without a dead-letter topic: expired records are dropped")
	}
	given := map[string]*string{}
	for name, value := range spec.Configs {
		given[name] = &value
	}
	(&namedTarget{kind: "group"}).warnNoEffect(c, given)
	warnOfOtherType(c, q.Name, "share", given)
	if out.json() {
		return out.value(c, q)
	}
	if q.PushSecret != "" {
		fmt.Fprintf(c.OutOrStdout(), "The signing secret is shown only now: %s\n\n", q.PushSecret)
	}
	return out.print(c, table{[]string{"name", "topic", "dead letter topic", "created topics"},
		[][]any{{q.Name, q.Topic, cmp.Or(q.DeadLetterTopic, "-"), cmp.Or(strings.Join(q.NewTopics, ","), "-")}}})
}
