// Package report defines what a node reports about itself under protocol.ReportTag: the state of its
// host, and the last hour of its traffic. It has no I/O. internal/node fills reports in, and
// internal/admin reads them.
//
// Nodes of different versions read each other's reports, so a JSON name never changes its meaning.
//
//	report.go     the report
//	fitness.go    the brokers that have stepped aside, and a broker's present latencies
//	histogram.go  latencies in buckets that add up across nodes
//	ring.go       a node's samples of the last hour
//	merge.go      the cluster's history, from the samples of its nodes
//	series.go     the history of one topic, group or queue
//	table.go      the bounded set of series that a broker keeps
package report

import "time"

// Version is the version that the nodes of this process report. The binary sets it before it starts one.
var Version = "embedded"

// MaxOneCopyTopics bounds Node.OneCopy and Node.BelowMinISR.
const MaxOneCopyTopics = 100

// Node is one node's report. It has state for tools to show or to add up; what is wrong travels as findings.
type Node struct {
	ID       int32     `json:"id"`
	Roles    string    `json:"roles"` // in the syntax of process.roles
	Version  string    `json:"version"`
	Clock    time.Time `json:"clock"` // the node's wall clock when it made the report
	UptimeMs int64     `json:"uptime_ms"`

	Descriptors  Descriptors   `json:"descriptors"`
	Memory       Memory        `json:"memory"`
	Disks        []Disk        `json:"disks"`
	Fsync        Latency       `json:"fsync"` // of all disks, in the last hour
	Certificates []Certificate `json:"certificates"`
	// RecentFsync is Fsync for the last one or two Steps.
	RecentFsync Latency `json:"recent_fsync,omitzero"`
	Fitness     Fitness `json:"fitness,omitzero"`

	// LoadFailures lets a command that waits say why, without the cost of all findings.
	LoadFailures []LoadFailure `json:"load_failures,omitempty"`
	// HasStore says that the cluster uses an object store, or that the broker's settings name one.
	HasStore bool `json:"has_store,omitempty"`
	// HasMirrors says that the cluster has a mirror.
	HasMirrors bool `json:"has_mirrors,omitempty"`
	// TopicRestores are the topics that are being restored from the backup. Every broker lists them all.
	TopicRestores []TopicRestore `json:"topic_restores,omitempty"`
	// OneCopy names up to MaxOneCopyTopics topics in which this leader acknowledges acks=all by itself, although the
	// partition has other replicas.
	OneCopy []string `json:"one_copy,omitempty"`
	// BelowMinISR likewise names topics in which this leader refuses acks=all, because too few replicas are in sync.
	BelowMinISR []string `json:"below_min_isr,omitempty"`
	Trash       Trash    `json:"trash,omitzero"`

	// Samples cover the last hour without gaps, oldest first. They are sent only on request.
	Samples []Sample `json:"samples,omitempty"`
}

// Uptime is how long the node has been running.
func (n *Node) Uptime() time.Duration { return time.Duration(n.UptimeMs) * time.Millisecond }

// Descriptors is the process's use of file descriptors.
type Descriptors struct {
	Limit int `json:"limit"`
	Open  int `json:"open"` // -1: unknown
	// Connections are those of clients and nodes. MaxConnections is how many the limit leaves to clients.
	Connections    int `json:"connections"`
	MaxConnections int `json:"max_connections"`
}

// Memory is the process's use of memory.
type Memory struct {
	ResidentBytes int64 `json:"resident_bytes"`
	LimitBytes    int64 `json:"limit_bytes"` // of the cgroup; 0: none
}

// Disk is a log directory and its file system, as of the node's last look at it.
type Disk struct {
	Path       string `json:"path"`
	TotalBytes int64  `json:"total_bytes"` // 0: unknown, and so is FreeBytes
	FreeBytes  int64  `json:"free_bytes"`
	// MinFreeBytes is the free space below which the node refuses produce requests, and Full says that it does.
	MinFreeBytes int64  `json:"min_free_bytes"`
	Full         bool   `json:"full"`
	StalledMs    int64  `json:"stalled_ms"`        // the age of a write or fsync that hangs, else 0
	Offline      string `json:"offline,omitempty"` // why the directory is offline
	// Kind is a log.DiskKind. RoundTripSeconds is the time of the smallest write, or 0 if that is not known.
	Kind             string  `json:"kind,omitempty"`
	RoundTripSeconds float64 `json:"round_trip_seconds,omitempty"`
	// Probe is the time of a small fsync.
	Probe        Figure `json:"probe,omitzero"`
	SteppedAside bool   `json:"stepped_aside,omitempty"`
}

// Certificate is the certificate that a listener presents.
type Certificate struct {
	Listener string    `json:"listener"`
	Expires  time.Time `json:"expires"` // of the first certificate in the chain to expire
	// Authority is that certificate's subject, unless it is the listener's own.
	Authority string `json:"authority,omitempty"`
}

// LoadFailure is a partition of an internal topic that the node leads and its coordinator cannot load.
type LoadFailure struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Cause     string `json:"cause"`
}

// TopicRestore is a broker's part of a restore, as in topicrestore.Progress.
type TopicRestore struct {
	ID      string    `json:"id"`
	Topic   string    `json:"topic"` // empty if the caller may not describe it
	Moment  time.Time `json:"moment"`
	Copied  int64     `json:"copied"`
	Total   int64     `json:"total"`
	Problem string    `json:"problem,omitempty"`
}

// Latency summarizes a Histogram. The quantiles are estimates, and 0 if Count is 0.
type Latency struct {
	Count         int64   `json:"count"`
	MedianSeconds float64 `json:"median_seconds"`
	P99Seconds    float64 `json:"p99_seconds"`
}

// Traffic is what clients have produced to a node and fetched from it, without internal topics.
type Traffic struct {
	BytesIn    int64 `json:"bi,omitempty"`
	BytesOut   int64 `json:"bo,omitempty"`
	RecordsIn  int64 `json:"ri,omitempty"`
	RecordsOut int64 `json:"ro,omitempty"`
}

// Sample is what happened on a node from FromMs until ToMs. Both are uptimes, which a monotonic
// clock measures, so neither a wrong wall clock nor its correction moves a sample.
type Sample struct {
	FromMs int64 `json:"from"`
	ToMs   int64 `json:"to"`
	Traffic
	Produce Histogram `json:"produce,omitempty"`
	Fsync   Histogram `json:"fsync,omitempty"`
	// Lag is the last measured lag in records of the groups that the node coordinates, or UnknownLag.
	Lag int64 `json:"lag,omitempty"`
}

// UnknownLag is the value of a lag that could not be measured.
const UnknownLag = -1

// Trash is what a broker reports about deleted topics.
type Trash struct {
	// LastCopies counts the partitions that are in sync on this broker, and on none that is to stay. Until the
	// broker has learned of its decommission, it counts all that are in sync on it.
	LastCopies int `json:"last_copies,omitempty"`
}
