package protocol

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"strconv"
	"strings"
)

// Lineage is the id of a cluster that `ottla cluster recover` has made out of another one. The id says
// where the cluster comes from, so two nodes can tell from their cluster ids alone which of them is
// out of date:
//
//	 0  generation  1  number of recoveries, from 1
//	 1  family      3  hash of the id that the cluster was bootstrapped with
//	 4  parent      2  hash of the id before this recovery
//	 6  offset      4  low bits of the last metadata offset that the survivor had
//	10  random      3
//	13  checksum    3  hash of the bytes before it
type Lineage ID

// maxGeneration keeps the text of an id from starting with '-'.
const maxGeneration = 247

func hashOf(b []byte, size int) []byte {
	sum := sha256.Sum256(b)
	return sum[:size]
}

// NewLineage returns the id of a cluster that continues parent from the given metadata offset.
func NewLineage(parent string, last Offset) (Lineage, error) {
	generation, family := ancestry(parent)
	if generation >= maxGeneration {
		return Lineage{}, fmt.Errorf("cluster %s has been recovered %d times, which is the limit", parent, generation)
	}
	l := Lineage(NewID())
	l[0] = generation + 1
	copy(l[1:], family)
	copy(l[4:], hashOf([]byte(parent), 2))
	binary.BigEndian.PutUint32(l[6:], uint32(last))
	copy(l[13:], hashOf(l[:13], 3))
	return l, nil
}

// ParseLineage returns false for the id of a cluster that was never recovered.
func ParseLineage(clusterID string) (Lineage, bool) {
	id, err := ParseID(clusterID)
	return Lineage(id), err == nil && id[0] > 0 && bytes.Equal(id[13:], hashOf(id[:13], 3))
}

func (l Lineage) String() string { return ID(l).String() }

// Continues reports whether l was recovered directly from the given cluster.
func (l Lineage) Continues(parent string) bool {
	generation, family := ancestry(parent)
	return l[0] == generation+1 && bytes.Equal(l[1:4], family) && bytes.Equal(l[4:6], hashOf([]byte(parent), 2))
}

// Behind returns how many metadata entries up to offset last the recovery did not have. It is negative
// if the survivor's log was longer.
func (l Lineage) Behind(last Offset) int {
	return int(int32(uint32(last) - binary.BigEndian.Uint32(l[6:])))
}

func ancestry(clusterID string) (generation byte, family []byte) {
	if l, recovered := ParseLineage(clusterID); recovered {
		return l[0], l[1:4]
	}
	return 0, hashOf([]byte(clusterID), 3)
}

// CompareClusters reports whether a and b are different ids of what once was one cluster. If so, order
// is positive if a replaces b, negative if b replaces a, and 0 for two separate recoveries.
func CompareClusters(a, b string) (order int, related bool) {
	generationA, familyA := ancestry(a)
	generationB, familyB := ancestry(b)
	related = a != b && a != "" && b != "" && max(generationA, generationB) > 0 && bytes.Equal(familyA, familyB)
	return int(generationA) - int(generationB), related
}

// NodeAddress is an entry of the lists in which a recovered cluster tracks its old nodes.
type NodeAddress struct {
	ID      BrokerID
	Address string // HOST:PORT
}

// String returns ID@HOST:PORT.
func (n NodeAddress) String() string { return fmt.Sprintf("%d@%s", n.ID, n.Address) }

// ParseNodeAddresses reads a comma-separated list of ID@HOST:PORT, and skips entries of another form.
func ParseNodeAddresses(list string) (nodes []NodeAddress) {
	for entry := range strings.SplitSeq(list, ",") {
		id, address, found := strings.Cut(strings.TrimSpace(entry), "@")
		if n, err := strconv.ParseInt(id, 10, 32); found && err == nil {
			nodes = append(nodes, NodeAddress{BrokerID(n), address})
		}
	}
	return nodes
}

// FormatNodeAddresses is the inverse of ParseNodeAddresses.
func FormatNodeAddresses(nodes []NodeAddress) string {
	entries := make([]string, len(nodes))
	for i, n := range nodes {
		entries[i] = n.String()
	}
	return strings.Join(entries, ",")
}
