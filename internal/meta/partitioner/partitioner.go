// Package partitioner places a key in a partition as the common Kafka clients do by default.
package partitioner

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"hash/fnv"
	"math"
	"slices"
	"strings"
)

// Kind names a partitioner by the client that uses it by default.
type Kind string

const (
	Java       Kind = "java"       // murmur2; also franz-go, kafka-python, KafkaJS 2 and ottla itself
	Librdkafka Kind = "librdkafka" // CRC-32; also kcat and Confluent's clients for Python, Go and .NET
	Sarama     Kind = "sarama"     // FNV-1a; also the Hash balancer of kafka-go
)

// Names lists the kinds.
var Names = []string{string(Java), string(Librdkafka), string(Sarama)}

// Parse returns the kind of a name.
func Parse(name string) (Kind, error) {
	if !slices.Contains(Names, name) {
		return "", fmt.Errorf("unknown partitioner %.40q: use one of %s", name, strings.Join(Names, ", "))
	}
	return Kind(name), nil
}

// Places reports whether the key decides a record's partition. Otherwise the client chooses any partition.
func (k Kind) Places(key []byte) bool { return len(key) > 0 || (key != nil && k != Librdkafka) }

// Partition returns the partition of a key for which Places is true.
func (k Kind) Partition(key []byte, partitions int) int32 {
	switch k {
	case Librdkafka:
		return int32(crc32.ChecksumIEEE(key) % uint32(partitions))
	case Sarama:
		hash := fnv.New32a()
		hash.Write(key)
		n := int32(hash.Sum32()) % int32(partitions)
		return max(n, -n)
	}
	return int32(murmur2(key)&math.MaxInt32) % int32(partitions)
}

// murmur2 is MurmurHash2 with Kafka's seed.
func murmur2(b []byte) uint32 {
	const seed, multiplier = 0x9747b28c, 0x5bd1e995
	h := seed ^ uint32(len(b))
	for ; len(b) >= 4; b = b[4:] {
		k := binary.LittleEndian.Uint32(b) * multiplier
		h = h*multiplier ^ (k^k>>24)*multiplier
	}
	if len(b) > 0 {
		var tail [4]byte
		copy(tail[:], b)
		h = (h ^ binary.LittleEndian.Uint32(tail[:])) * multiplier
	}
	h = (h ^ h>>13) * multiplier
	return h ^ h>>15
}
