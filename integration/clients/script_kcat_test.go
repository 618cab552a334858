//go:build clients

package clients

import (
	"fmt"
	"slices"
	"strings"
)

// kcatSteps are what librdkafka does, by kcat. Client ids order the members of a group, so that it is known who gets what.
func kcatSteps() []step {
	return slices.Concat(kcatFill(), kcatCodecs(), kcatPlaces(), kcatGroups(), kcatStatic())
}

const (
	kcatTopic      = "kr"
	kcatPartitions = 6
)

func kcatFill() []step {
	var keyed strings.Builder
	for i := range 40 {
		fmt.Fprintf(&keyed, "key-%d:value-%d\n", i, i)
	}
	return []step{
		{name: "kcat: topic", tool: topics, args: fmt.Sprintf("--bootstrap-server $B --create --partitions %d --config retention.ms=-1 --topic %s", kcatPartitions, kcatTopic)},
		{name: "kcat: fill by key", tool: kcat, args: "-b $B -P -t " + kcatTopic + " -K: -X topic.partitioner=murmur2 -X enable.idempotence=true", stdin: keyed.String()},
		{name: "kcat: all of it", tool: kcat, args: "-b $B -C -t " + kcatTopic + " -o beginning -e -q -f %p@%o,%k=%s\\n", unordered: true},
		{name: "kcat: metadata of all", tool: kcat, args: "-b $B -L -J"},
		{name: "kcat: metadata of one", tool: kcat, args: "-b $B -L -J -t " + kcatTopic},
		{name: "kcat: metadata of what is not there", tool: kcat, args: "-b $B -L -J -t kr-absent -X allow.auto.create.topics=false"},
		{name: "kcat: metadata of what is none", tool: kcat, args: "-b $B -L -t kr/none"},
	}
}

// kcatCodecs write 2,000 records with headers by an idempotent producer, some of them large, tombstones and empty ones among them.
func kcatCodecs() []step {
	var lines strings.Builder
	for i := range 2000 {
		switch i % 100 {
		case 1:
			fmt.Fprintf(&lines, "k%d:\n", i)
		case 2:
			fmt.Fprintf(&lines, ":%d\n", i)
		case 3:
			fmt.Fprintf(&lines, "k%d:%s\n", i, strings.Repeat("long ", 1000))
		default:
			fmt.Fprintf(&lines, "k%d:v%d\n", i, i)
		}
	}
	var steps []step
	for _, codec := range []string{"none", "gzip", "snappy", "lz4", "zstd"} {
		topic := "kr-" + codec
		steps = append(steps,
			step{name: "kcat: idempotent, " + codec, tool: kcat, stdin: lines.String(), args: "-b $B -P -p 0 -K: -Z -z " + codec + " -H a=1 -H b= -H a=2 -H c -X enable.idempotence=true -X linger.ms=50 -t " + topic},
			step{name: "kcat: read " + codec, tool: kcat, args: "-b $B -C -p 0 -o beginning -e -q -f %o,%K,%k,%S,%h\\n -t " + topic},
			step{name: "kcat: read the end of " + codec, tool: kcat, args: "-b $B -C -p 0 -o -3 -e -J -X check.crcs=true -t " + topic},
			step{name: "kcat: read bit by bit, " + codec, tool: kcat, args: "-b $B -C -p 0 -o 1900 -e -q -f %o,%k\\n -X fetch.message.max.bytes=1000 -X fetch.max.bytes=1000000 -t " + topic},
		)
	}
	// If the metadata arrives before kcat has read its input, librdkafka refuses the record at once and in other words.
	// The next two steps are repeated in that case.
	const deliveryReport = "Delivery failed"
	return append(steps,
		step{name: "kcat: a partition that is not there", tool: kcat, stdin: "x\n", settles: deliveryReport,
			args: "-b $B -P -t " + kcatTopic + " -p 9 -X message.timeout.ms=3000"},
		step{name: "kcat: a topic that is none", tool: kcat, stdin: "x\n", settles: deliveryReport,
			args: "-b $B -P -t kr/none -p 0 -X message.timeout.ms=3000"},
		step{name: "kcat: topic of small records", tool: topics, args: "--bootstrap-server $B --create --topic kr-small --config max.message.bytes=1000"},
		step{name: "kcat: idempotent, too large", tool: kcat, stdin: strings.Repeat("x", 3000), args: "-b $B -P -t kr-small -p 0 -X enable.idempotence=true"},
		step{name: "kcat: batches too large", tool: kcat, stdin: strings.Repeat(strings.Repeat("x", 400)+"\n", 10), args: "-b $B -P -t kr-small -p 0 -X linger.ms=500"},
		step{name: "kcat: what has come of them", tool: kcat, args: "-b $B -C -t kr-small -p 0 -o beginning -e -q -f %o,%S\\n"},
	)
}

func kcatPlaces() []step {
	steps := []step{
		{name: "kcat: from a time", tool: kcat, args: "-b $B -C -t kr-none -p 0 -o s@1000 -e -q -c 2 -f %o,%k\\n"},
		{name: "kcat: up to a time to come", tool: kcat, args: "-b $B -C -t kr-lz4 -p 0 -o 1997 -o e@9999999999999 -e -q -f %o,%k\\n"},
		{name: "kcat: from a time to come", tool: kcat, args: "-b $B -C -t kr-none -p 0 -o s@9999999999999 -e -f %o,%k\\n"},
		{name: "kcat: from beyond the end", tool: kcat, args: "-b $B -C -t kr-none -p 0 -o 5000 -e -X auto.offset.reset=latest -f %o,%k\\n"},
		{name: "kcat: only what is committed", tool: kcat, args: "-b $B -C -t kr-none -p 0 -o -2 -e -X isolation.level=read_committed -f %o,%k\\n"},
	}
	for _, at := range []string{"-1", "-2", "0", "1000", "9999999999999"} {
		steps = append(steps, step{name: "kcat: offsets at " + at, tool: kcat, args: fmt.Sprintf("-b $B -Q -t kr-none:0:%s -t kr:0:%[1]s -t kr:5:%[1]s -t kr-small:0:%[1]s", at), unordered: true})
	}
	return append(steps,
		step{name: "kcat: offsets where there is no partition", tool: kcat, args: "-b $B -Q -t kr:9:0"},
		step{name: "kcat: offsets where there is no topic", tool: kcat, args: "-b $B -Q -t kr-absent:0:0 -X allow.auto.create.topics=false"},
	)
}

// kcatGroups are a group of three for every assignor: one dies, and the others share what it had. The three groups go through it together, so that their sessions end together.
// Nothing happens to a group until all its members are at rest.
func kcatGroups() []step {
	const cooperative = "cooperative-sticky"
	var steps []step
	phase := func(of func(assignor string) []step) {
		for _, assignor := range []string{"range", "roundrobin", cooperative} {
			steps = append(steps, of(assignor)...)
		}
	}
	joins := func(assignor, member string) string { return "kcat: " + assignor + ": " + member + " joins" }
	join := func(assignor, member string) step {
		return step{name: joins(assignor, member), tool: kcat, until: "rebalanced",
			args: fmt.Sprintf("-b $B -G kr-%s -X client.id=%s -X partition.assignment.strategy=%[1]s -X session.timeout.ms=6000 -X heartbeat.interval.ms=300 -X auto.offset.reset=earliest kr", assignor, member)}
	}
	share := func(assignor, name string, members ...string) step {
		s := step{name: "kcat: " + assignor + ": " + name}
		for _, m := range members {
			s.share = append(s.share, joins(assignor, m))
		}
		return s
	}
	// What a member was given and had taken from it. How many rounds a cooperative rebalance takes, and so who gets which partition, is up to chance (lateSyncCases): what counts is how many were taken.
	story := func(assignor string, s step) step {
		s.only = "rebalanced"
		if assignor == cooperative {
			s.only, s.anywhere = "incremental revoke", true
		}
		return s
	}
	phase(func(s string) []step { return []step{join(s, "a"), share(s, "a has all", "a")} })
	phase(func(s string) []step { return []step{join(s, "b"), share(s, "a shares with b", "a", "b")} })
	phase(func(s string) []step { return []step{join(s, "c"), share(s, "a shares with b and c", "a", "b", "c")} })
	phase(func(s string) []step {
		return []step{story(s, step{name: "kcat: " + s + ": c dies", kills: joins(s, "c")})}
	})
	phase(func(s string) []step {
		return []step{
			share(s, "a and b without c", "a", "b"),
			story(s, step{name: "kcat: " + s + ": b ends", ends: joins(s, "b")}),
			share(s, "a alone", "a"),
			story(s, step{name: "kcat: " + s + ": a ends", ends: joins(s, "a")}),
			{name: "kcat: " + s + ": nothing is left to read", tool: kcat, args: "-b $B -G kr-" + s + " -e -q -X auto.offset.reset=earliest -X partition.assignment.strategy=" + s + " kr"},
		}
	})
	return steps
}

// kcatStatic restart one of two members with instance ids inside its session, then start its twin.
func kcatStatic() []step {
	joins := func(name string) string { return "kcat: static: " + name + " joins" }
	join := func(name, instance string) step {
		return step{name: joins(name), tool: kcat, until: "rebalanced",
			args: fmt.Sprintf("-b $B -G kr-static -X client.id=%s -X group.instance.id=%s -X partition.assignment.strategy=range -X session.timeout.ms=60000 -X heartbeat.interval.ms=300 -X auto.offset.reset=latest kr", name, instance)}
	}
	return []step{
		join("a", "one"),
		{name: "kcat: static: a has all", share: []string{joins("a")}},
		join("b", "two"),
		{name: "kcat: static: a shares with b", share: []string{joins("a"), joins("b")}},
		{name: "kcat: static: b ends", ends: joins("b"), only: "rebalanced"},
		{name: "kcat: static: the group while b is away", tool: groups, args: onGroup + "kr-static --members --verbose", unordered: true},
		join("b2", "two"),
		{name: "kcat: static: a shares with b again", share: []string{joins("a"), joins("b2")}},
		join("twin", "two"),
		{name: "kcat: static: a shares with the twin", share: []string{joins("a"), joins("twin")}},
		{name: "kcat: static: b is fenced", waits: joins("b2"), until: "fenced"},
		{name: "kcat: static: the twin ends", ends: joins("twin"), only: "rebalanced"},
		{name: "kcat: static: a ends", ends: joins("a"), only: "rebalanced"},
	}
}
