package protocol

import (
	"encoding/binary"
	"time"
)

// RebuildsTag is a tagged field of the DescribeQuorum response. In it the active controller says what
// it does about the replicas of each broker that is down, in 13 bytes for each:
//
//	0  broker id  4
//	4  state      1
//	5  wait       8  milliseconds
const RebuildsTag = 10_010

const rebuildSize = 13

// RebuildState says whether the replicas of a broker that is down are rebuilt on other brokers.
type RebuildState uint8

// The values are part of the wire format.
const (
	RebuildWaiting  RebuildState = iota + 1 // it starts after Rebuild.Wait
	RebuildRunning                          // replicas are being copied
	RebuildOff                              // ottla.rebuild.after.ms is -1
	RebuildDrained                          // the broker is drained
	RebuildManyDown                         // too many brokers are down
	RebuildNoTarget                         // no live broker can take any of the replicas
	RebuildNoSource                         // none of the partitions has a leader to copy from
)

// Rebuild is the state of one broker that is down and has replicas.
type Rebuild struct {
	Broker BrokerID
	State  RebuildState
	Wait   time.Duration
}

// AppendRebuilds appends the value of RebuildsTag.
func AppendRebuilds(b []byte, rebuilds []Rebuild) []byte {
	for _, r := range rebuilds {
		b = append(binary.BigEndian.AppendUint32(b, uint32(r.Broker)), byte(r.State))
		b = binary.BigEndian.AppendUint64(b, uint64(r.Wait.Milliseconds()))
	}
	return b
}

// ParseRebuilds reads the whole entries in a value of RebuildsTag.
func ParseRebuilds(b []byte) (rebuilds []Rebuild) {
	for ; len(b) >= rebuildSize; b = b[rebuildSize:] {
		rebuilds = append(rebuilds, Rebuild{
			Broker: BrokerID(binary.BigEndian.Uint32(b)), State: RebuildState(b[4]),
			Wait: time.Duration(binary.BigEndian.Uint64(b[5:])) * time.Millisecond,
		})
	}
	return rebuilds
}
