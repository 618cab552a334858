//go:build clients

package clients

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"ottla/protocol"
)

const transactions = "org.apache.kafka.tools.TransactionsCommand"

// transactionSteps look at transactions with Kafka's tool: of one that is open, and of ids that have none. Only the tool's options that have no numbers of this run in their output are here.
func transactionSteps() []step {
	return []step{
		{name: "transactions: none", tool: transactions, args: "--bootstrap-server $B list"},
		{name: "transactions: topic", tool: topics, args: "--bootstrap-server $B --create --topic kt --partitions 2"},
		{name: "transactions: produce in some", tool: perf, args: "--topic kt --num-records 300 --record-size 10 --throughput -1 --transactional-id closed --transaction-duration-ms 50 --bootstrap-server $B"},
		{name: "transactions: one is begun", tool: "OpenTransaction", args: "$B open kt", until: "open"},
		{name: "transactions: list", tool: transactions, args: "--bootstrap-server $B list", unordered: true},
		{name: "transactions: list what takes long", tool: transactions, args: "--bootstrap-server $B list --duration-filter 3600000"},
		{name: "transactions: list by pattern", tool: transactions, args: "--bootstrap-server $B list --transactional-id-pattern op.*"},
		{name: "transactions: list by a bad pattern", tool: transactions, args: "--bootstrap-server $B list --transactional-id-pattern (", unordered: true},
		{name: "transactions: describe an absent one", tool: transactions, args: "--bootstrap-server $B describe --transactional-id absent", only: "Exception"},
		{name: "transactions: find hanging", tool: transactions, args: "--bootstrap-server $B find-hanging --topic kt"},
		{name: "transactions: find hanging on a broker", tool: transactions, args: "--bootstrap-server $B find-hanging --broker-id 1"},
		{name: "transactions: abort where there is none", tool: transactions, args: "--bootstrap-server $B abort --topic kt --partition 0 --start-offset 1"},
		{name: "transactions: read committed", tool: consumer, args: "--bootstrap-server $B --topic kt --isolation-level read_committed --from-beginning --max-messages 300 --timeout-ms 20000", unordered: true, only: "Processed"},
		{name: "transactions: the end of it", ends: "transactions: one is begun"},
	}
}

// librdkafkaSteps are librdkafka's transactional producer, and what it has left in the topics of the coordinators: Kafka's tool reads ours as it reads its own.
func librdkafkaSteps() []step {
	dump := func(what, topic, key string) step {
		return step{name: "librdkafka: dump of " + what, tool: "org.apache.kafka.tools.DumpLogSegments", only: "payload",
			args: fmt.Sprintf("--%s-decoder --files $L1/%s-%d/%020d.log", what, topic, protocol.Shard(key, 50), 0)}
	}
	transactionLog := dump("transaction-log", "__transaction_state", "rd")
	transactionLog.deviation = withoutTopicID
	offsets := dump("offsets", "__consumer_offsets", "rd-group")
	offsets.only, offsets.deviation = " key: ", withoutPartitionCounts
	return []step{
		{name: "librdkafka: topic", tool: topics, args: "--bootstrap-server $B --create --topic rt"},
		{name: "librdkafka: transactions", tool: librdkafka, args: "$B rt rd-group"},
		transactionLog,
		offsets,
	}
}

var recordWithTopic = regexp.MustCompile(`valueSize: (\d{1,9})( .*"topic":"rt")`)

// withoutTopicID subtracts the tagged field with the id of topic rt from the sizes in a dump of __transaction_state.
func withoutTopicID(dump string) string {
	const fieldBytes = 2 + 1 + 3 + 16 // tag, length, name, id
	return recordWithTopic.ReplaceAllStringFunc(dump, func(record string) string {
		parts := recordWithTopic.FindStringSubmatch(record)
		size, _ := strconv.Atoi(parts[1]) // the pattern admits only a number
		return fmt.Sprintf("valueSize: %d%s", size-fieldBytes, parts[2])
	})
}

var dumpedOffset = regexp.MustCompile(`^\| offset: (\d{1,9})`)

// withoutPartitionCounts takes ottla's own records, which Kafka's tool skips, out of a dump of __consumer_offsets, and
// renumbers the others.
func withoutPartitionCounts(dump string) string {
	var kept []string
	skipped := 0
	for line := range strings.SplitSeq(dump, "\n") {
		if strings.Contains(line, "Unknown record type 10000") {
			skipped++
			continue
		}
		if parts := dumpedOffset.FindStringSubmatch(line); parts != nil {
			offset, _ := strconv.Atoi(parts[1]) // the pattern admits only a number
			line = fmt.Sprintf("| offset: %d%s", offset-skipped, line[len(parts[0]):])
		}
		kept = append(kept, line)
	}
	return strings.Join(kept, "\n")
}
