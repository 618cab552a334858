package node

import (
	"fmt"
	"slices"
	"strings"

	"ottla/protocol/config"
)

// This file reads the settings of a Kafka broker that used ZooKeeper.

const (
	zooKeeperKey = "zookeeper.connect"
	// votersCommandKey is Bitnami's KAFKA_CONTROLLER_QUORUM_VOTERS_COMMAND, a shell command.
	votersCommandKey = votersKey + ".command"

	confluentAuthorizer   = "io.confluent.kafka.security.authorizer.ConfluentServerAuthorizer"
	confluentProvidersKey = "confluent.authorizer.access.rule.providers"
)

// resolveAuthorizer puts StandardAuthorizer in the place of a class that decides by the same ACLs.
func (s *settings) resolveAuthorizer() {
	class := s.Properties[config.AuthorizerClass]
	switch class {
	case "kafka.security.authorizer.AclAuthorizer", "kafka.security.auth.SimpleAclAuthorizer":
	case confluentAuthorizer:
		// Its other providers take rules, also those that deny, from services that ottla cannot ask.
		for provider := range strings.SplitSeq(s.Properties[confluentProvidersKey], ",") {
			if !slices.Contains([]string{"", "ACL", "ZK_ACL", "KRAFT_ACL"}, strings.TrimSpace(provider)) {
				return
			}
		}
	default:
		return
	}
	s.Properties[config.AuthorizerClass] = config.StandardAuthorizer
	s.Logger.Info("ACLs are enforced as by StandardAuthorizer, and stored in ottla's own metadata",
		config.AuthorizerClass, class)
}

// usesZooKeeper reports whether Kafka would run these settings in ZooKeeper mode.
func (s *settings) usesZooKeeper() bool {
	return strings.TrimSpace(s.Properties[zooKeeperKey]) != "" && s.Properties["process.roles"] == ""
}

// checkUnknownPeers handles settings with which Kafka would find other brokers, and ottla finds none.
// Each such broker would bootstrap a cluster of its own. An empty node is refused if its settings show
// that there are others. Nothing shows that for certain, so every other node warns.
func (s *settings) checkUnknownPeers(isEmpty bool) error {
	const remedy = "For several nodes, set process.roles, controller.quorum.voters and a controller listener, or --join"
	if s.Properties[votersKey] != "" || s.Properties[bootstrapKey] != "" {
		return nil
	}
	if isEmpty && s.Properties[votersCommandKey] != "" {
		return fmt.Errorf("KAFKA_CONTROLLER_QUORUM_VOTERS_COMMAND is set, but ottla runs no commands, so this node "+
			"would bootstrap a cluster of its own: set %s", votersKey)
	}
	if !s.usesZooKeeper() {
		return nil
	}
	if sign := s.signOfOtherBrokers(); isEmpty && sign != "" {
		return s.refuse(zooKeeperKey, "ottla does not use ZooKeeper, and %s suggests several brokers, each of which "+
			"would bootstrap a cluster of its own. If this is the only broker, remove this setting (in a container, "+
			"KAFKA_ZOOKEEPER_CONNECT or KAFKA_CFG_ZOOKEEPER_CONNECT). %s", sign, remedy)
	}
	s.Logger.Warn("ottla does not use ZooKeeper: this node does not find the other brokers of " + zooKeeperKey +
		", nor the topics, users and ACLs stored there, and forms a cluster of its own. " + remedy)
	return nil
}

// signOfOtherBrokers returns a setting that a lone broker is unlikely to have, or "".
func (s *settings) signOfOtherBrokers() string {
	v := s.static()
	for _, name := range []string{
		"default.replication.factor", "offsets.topic.replication.factor", "min.insync.replicas",
	} {
		if v.IsSet(name) && v.Int(name) > 1 {
			return fmt.Sprintf("%s=%d", name, v.Int(name))
		}
	}
	// Brokers are numbered 0, 1, 2 or 101, 102, 103.
	if s.nodeID != nil && *s.nodeID%100 >= 2 && *s.nodeID%100 <= 9 {
		return fmt.Sprintf("the broker id %d", *s.nodeID)
	}
	return ""
}
