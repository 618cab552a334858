package limits

import (
	"io/fs"
	"log/slog"
	"math"
	"runtime/debug"

	"ottla/protocol/config"
)

// Budgets is what a node may use of its host.
type Budgets struct {
	Descriptors Descriptors
	Memory      Memory
}

// Derive reads the host's limits, divides them for a node with these settings and so many log
// directories, and logs the result. root is the machine's root directory. The error says that the
// limit of open files is too low.
func Derive(root fs.FS, v config.Values, directories int, logger *slog.Logger) (Budgets, error) {
	files, err := OpenFiles()
	if err != nil {
		return Budgets{}, err
	}
	d := SplitDescriptors(files)
	if err := d.Check(directories); err != nil {
		return Budgets{}, err
	}
	limit, err := CgroupMemory(root)
	if err != nil {
		logger.Warn("cannot read the cgroup's memory limit: memory budgets keep their defaults", "error", err)
	}
	m := splitMemory(limit, v)
	const connectionsName = "max.connections"
	if wanted := v.Int(connectionsName); v.IsSet(connectionsName) && wanted > int64(d.Connections) && wanted < math.MaxInt32 {
		logger.Warn("max.connections is capped by the limit of open files: raise that limit",
			"configured", wanted, "in_force", d.Connections, "open_files_limit", d.Limit)
	}
	b := Budgets{Descriptors: d, Memory: m}
	logger.Info("budgets",
		"open_files_limit", d.Limit, "files", d.Files, "connections", d.Connections, "peer_connections", d.Peers,
		"memory_limit", orNone(m.Limit), "go_memory_limit", orNone(debug.SetMemoryLimit(-1)),
		"request_bytes", m.Requests, "cleaner_bytes", m.Cleaner, "write_behind_bytes", m.WriteBehind,
		"direct_write_bytes", m.Direct, "fetch_session_partitions", m.SessionPartitions,
		"sqs_connections", b.SQSConnections())
	return b, nil
}

const (
	maxSQSConnections = 32 << 10
	sqsConnectionCost = 64 << 10 // bytes, roughly, with a parked long poll and TLS
)

// SQSConnections is how many connections SQS clients may have. They leave an eighth of Descriptors.Connections to
// Kafka clients, and take at most a quarter of the memory limit.
func (b Budgets) SQSConnections() int {
	n := min(b.Descriptors.Connections-b.Descriptors.Connections/8, maxSQSConnections)
	if b.Memory.Limit > 0 {
		n = min(n, int(b.Memory.Limit/4/sqsConnectionCost))
	}
	return n
}

func orNone(limit int64) any {
	if limit == 0 || limit == math.MaxInt64 {
		return "none"
	}
	return limit
}
