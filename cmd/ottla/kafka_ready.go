package main

import (
	"fmt"
	"strings"

	"ottla/protocol"
)

// kafkaReadyLine holds the phrases of Kafka's log that Testcontainers and start-up scripts wait for. A node that is
// only a controller serves no clients, so like Kafka it leaves out the phrases of a broker.
func kafkaReadyLine(id protocol.BrokerID, roles string) string {
	const prefix = "ready; in the words of Kafka's log: Kafka Server started"
	if strings.TrimSpace(roles) == "controller" {
		return prefix
	}
	return fmt.Sprintf("%s, Transitioning from RECOVERY to RUNNING, [KafkaServer id=%d] started (kafka.server.KafkaServer)",
		prefix, id)
}
