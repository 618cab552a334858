package node

import (
	"ottla/internal/queue/sqs/api"
	"ottla/internal/queue/sqs/receive"
	"ottla/protocol/quota"
)

// sqsGateway holds a broker's components of the SQS API.
type sqsGateway struct {
	quotas *quota.Keeper // shared with the Kafka listeners

	sender api.Sender

	receiver *receive.Receiver

	directory api.Directory
}

// openSQS opens the parts of the SQS API that other nodes call. It must run after openShares, and before the
// metadata does. No goroutine starts until the API is used.
func (n *Node) openSQS() {
	n.openSQSReceiver()
	n.openSQSSender()
	n.openSQSQueues()
}
