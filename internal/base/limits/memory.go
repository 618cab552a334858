package limits

import (
	"maps"
	"os"
	"runtime/debug"
	"strconv"

	"ottla/internal/base/mem"
	"ottla/protocol/config"
	"ottla/protocol/session"
)

// Memory divides a memory limit. Sizes are in bytes. A limit only ever lowers a default, and a value
// that the operator has set is kept.
type Memory struct {
	Limit             int64 // 0: none
	Requests          int64 // ottla.memory.budget.bytes; replies and peers take 11/16 as much again
	Cleaner           int64 // log.cleaner.dedupe.buffer.size
	WriteBehind       int   // log.StoreOptions.WriteBehindBytes
	Direct            int   // log.StoreOptions.DirectBytes
	SessionPartitions int   // partitions in all fetch sessions
	Producers         int   // producer ids in all partitions
}

const (
	requestsName = "ottla.memory.budget.bytes"
	cleanerName  = "log.cleaner.dedupe.buffer.size"

	minShare             = 1 << 20 // the lowest value of ottla.memory.budget.bytes
	maxWriteBehind       = 16 << 20
	maxDirect            = 128 << 20
	sessionPartitionCost = 225 // bytes, roughly
	maxProducers         = 4_000_000
	producerCost         = 150 // bytes, roughly
)

// splitMemory divides a limit, or gives the values without one if it is 0. The shares are each user's maximum.
// Package mem bounds their sum.
func splitMemory(limit int64, v config.Values) Memory {
	share := func(most, divisor int64) int64 {
		if limit == 0 {
			return most
		}
		return min(most, max(minShare, limit/divisor))
	}
	setting := func(name string, divisor int64) int64 {
		if v.IsSet(name) {
			return v.Int(name)
		}
		return share(v.Int(name), divisor)
	}
	return Memory{
		Limit:             limit,
		Requests:          setting(requestsName, 8),
		Cleaner:           setting(cleanerName, 16),
		WriteBehind:       int(share(maxWriteBehind, 32)),
		Direct:            int(share(maxDirect, 32)),
		SessionPartitions: int(share(session.DefaultMaxPartitions*sessionPartitionCost, 16) / sessionPartitionCost),
		Producers:         int(share(maxProducers*producerCost, 16) / producerCost),
	}
}

// Apply returns a copy of a node's static properties with the settings that the limit has lowered.
// So DescribeConfigs shows the values in force, and a dynamic value still overrides them.
func (m Memory) Apply(static map[string]string) map[string]string {
	applied := map[string]string{}
	maps.Copy(applied, static)
	v := config.Values{Static: static}
	for name, value := range map[string]int64{requestsName: m.Requests, cleanerName: m.Cleaner} {
		if value != v.Int(name) {
			applied[name] = strconv.FormatInt(value, 10)
		}
	}
	// The parts of the limit at which the coordinators refuse more state, and those of tiered storage.
	// Unlike the shares of Memory, they are not filled on every node.
	for name, divisor := range map[string]int64{
		"ottla.groups.max.bytes": 4, "ottla.group.members.max.bytes": 8,
		"ottla.share.groups.max.bytes": 16, "ottla.transactional.ids.max.bytes": 8,
		"ottla.storage.cache.bytes": 8, "ottla.storage.object.bytes": 32,
		"ottla.registry.max.bytes": 8, "ottla.registry.cache.bytes": 32, "socket.request.max.bytes": 4,
	} {
		if part := max(minShare, m.Limit/divisor); m.Limit > 0 && !v.IsSet(name) && part < v.Int(name) {
			applied[name] = strconv.FormatInt(part, 10)
		}
	}
	return applied
}

// LimitRuntime gives the memory budget its limit. It sets the Go runtime's soft limit to 3/4 of that, unless it is 0
// or GOMEMLIMIT is set. It affects the whole process, so only the binary calls it.
func LimitRuntime(limit int64) {
	mem.SetLimit(limit)
	if limit > 0 && os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(limit / 4 * 3)
	}
}
