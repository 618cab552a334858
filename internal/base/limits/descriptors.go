// Package limits reads what the host allows the process, the limit of open files and the cgroup's
// memory limit, and divides both into the budgets of a node. docs/reference/limits.md has the formulas.
package limits

import (
	"fmt"
	"math"
	"syscall"

	"ottla/log"
)

// Descriptors divides a limit of open files:
//
//	Limit = reserved + 2*Peers + Files + Connections
type Descriptors struct {
	Limit       int
	Peers       int // connections from other nodes; as many again are for connections to them
	Files       int // log.StoreOptions.MaxOpenFiles
	Connections int // of clients: the cap of max.connections
}

const (
	// reserved is for the standard streams, the Go runtime, listeners, and HTTP connections.
	reserved = 32
	// minPeers is enough for a cluster of three or four nodes; further peers take client slots.
	minPeers = 12
	// maxPeers is a thousand brokers connected to the leader of the quorum, with three each.
	maxPeers = 4096
	// ampleFiles is the number of files up to which they get half of the limit and not a quarter.
	ampleFiles = 2048
)

// OpenFiles is the process's limit of open files. The Go runtime has raised the soft limit to the
// hard one.
func OpenFiles() (uint64, error) {
	var r syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &r); err != nil {
		return 0, fmt.Errorf("read the limit of open files: %w", err)
	}
	return min(r.Cur, kernelOpenFiles()), nil
}

// SplitDescriptors divides a limit. The result is usable only if Check accepts it.
func SplitDescriptors(limit uint64) Descriptors {
	d := Descriptors{Limit: int(min(limit, math.MaxInt32))} // a descriptor is a C int
	rest := max(0, d.Limit-reserved)
	d.Peers = min(max(rest/32, minPeers), maxPeers)
	d.Files = max(rest/4, min(rest/2, ampleFiles))
	d.Connections = max(0, rest-2*d.Peers-d.Files)
	return d
}

// Check refuses a limit under which a node with so many log directories cannot work, and names the
// lowest one that would do.
func (d Descriptors) Check(directories int) error {
	files := log.MinSegmentDescriptors + directories*log.DescriptorsPerDirectory
	if d.Files >= files {
		return nil
	}
	needed := reserved + 2*files
	if files > ampleFiles {
		needed = reserved + 4*files
	}
	return fmt.Errorf("the limit of open files is %d, and this node needs at least %d: "+
		"raise it with `ulimit -n`, LimitNOFILE= (systemd) or --ulimit nofile= (Docker)", d.Limit, needed)
}
