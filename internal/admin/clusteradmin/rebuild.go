package clusteradmin

import (
	"fmt"

	"ottla/internal/admin"
	"ottla/protocol"
)

// withRebuildAdvice completes the finding about a broker that is down with what the active controller
// does about its replicas, and with the next step. remedy is what brings the broker back. q may be nil.
func (q *Quorum) withRebuildAdvice(f admin.Finding, remedy string) admin.Finding {
	var r protocol.Rebuild
	if q != nil {
		for _, each := range q.rebuilds {
			if int32(each.Broker) == f.Node {
				r = each
			}
		}
	}
	decommission := fmt.Sprintf("`ottla cluster decommission %d`", f.Node)
	byHand := remedy + ". If it is gone for good, run " + decommission
	switch {
	case len(f.Partitions) == 0:
		f.Message += "It holds no replicas. " + byHand
	case r.State == protocol.RebuildWaiting:
		f.Message += fmt.Sprintf("%s, or its replicas will be rebuilt on other brokers in %s. "+
			"To start that now, run %s", remedy, admin.RoundedDuration(r.Wait), decommission)
	case r.State == protocol.RebuildRunning:
		f.Message += "Its replicas are being rebuilt on other brokers. " + byHand
	case r.State == protocol.RebuildOff:
		f.Message += "Automatic rebuilding is turned off (ottla.rebuild.after.ms). " + byHand
	case r.State == protocol.RebuildDrained:
		f.Message += "Its replicas are not rebuilt automatically, because it is drained. " + byHand
	case r.State == protocol.RebuildManyDown:
		f.Message += "Its replicas are not rebuilt automatically while so many brokers are down. " + byHand
	case r.State == protocol.RebuildNoSource:
		f.Message += "Its replicas cannot be rebuilt: their partitions have no in-sync replica to copy from. " + remedy
	case r.State == protocol.RebuildNoTarget:
		f.Message += "No other broker can take its replicas. " + remedy + ", with an empty disk if its own is lost. " +
			"If it is gone for good, add a node in its place and run " + decommission
	default:
		f.Message += remedy + ". If it is gone for good, add a node in its place and run " + decommission
	}
	return f
}
