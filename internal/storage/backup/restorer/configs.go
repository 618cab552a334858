package restorer

import (
	"fmt"
	"maps"
	"slices"

	"ottla/internal/base/tableconfig"
	"ottla/protocol/config"
)

// notRestored are the configs that would make something act on the copy, or that concern only the original.
var notRestored = map[string]string{
	config.IcebergMode:                        "the copy would get a table of its own",
	tableconfig.Upsert:                        "the copy has no table",
	tableconfig.PartitionBy:                   "the copy has no table",
	tableconfig.RetentionMs:                   "the copy has no table",
	config.Retention:                          "queues would delete the restored records",
	"ottla.sqs.owned":                         "the SQS API would delete the copy with a queue",
	"remote.log.copy.disable":                 "all restored records would stay on local disk",
	"leader.replication.throttled.replicas":   "the copy has other replicas",
	"follower.replication.throttled.replicas": "the copy has other replicas",
}

// restoredConfigs returns the configs of the copy, and a line for each that differs from the original's. then is what
// was in force for the original at the moment, and now has today's defaults.
func restoredConfigs(then, now config.Values) (configs map[string]string, changes []string) {
	configs = map[string]string{}
	for _, name := range slices.Sorted(maps.Keys(then.Override)) {
		if reason, left := notRestored[name]; left {
			changes = append(changes, fmt.Sprintf("%s=%s is left out, because %s", name, then.Override[name], reason))
		} else {
			configs[name] = then.Override[name]
		}
	}
	now.Override = configs
	set := func(name, old, value, purpose string) {
		changes = append(changes, fmt.Sprintf("%s is %s instead of %s, %s", name, value, old, purpose))
		configs[name] = value
	}
	if now.Bool(config.NewTopicsDiskless) && !config.Diskless(configs) {
		configs[config.DisklessEnable] = "false"
	}
	policy := then.String("cleanup.policy")
	if config.UntilFinished(then.Override) {
		policy = "delete" // which overruled the default
	}
	if current := now.String("cleanup.policy"); policy != current {
		set("cleanup.policy", current, policy, "as it was for the original")
	}
	if !slices.Contains(now.List("cleanup.policy"), "delete") {
		return configs, changes
	}
	lift := func(name string, limit, localLimit int64) {
		const likeTotal = -2
		if limit < 0 {
			return
		}
		set(name, fmt.Sprint(limit), "-1", "so that the restored records do not expire")
		if config.Tiered(configs) && localLimit == likeTotal {
			set("local."+name, fmt.Sprint(likeTotal), fmt.Sprint(limit), "so that the local disks keep no more than before")
		}
	}
	lift("retention.ms", now.Int("retention.ms"), now.Int("local.retention.ms"))
	lift("retention.bytes", now.Int("retention.bytes"), now.Int("local.retention.bytes"))
	return configs, changes
}
