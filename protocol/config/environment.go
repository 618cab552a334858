package config

import "strings"

// Variable is an environment variable with which a Kafka container image sets a broker config.
type Variable struct {
	Name     string // KAFKA_LOG_DIRS
	Property string // log.dirs
	Value    string
}

// ContainerVariables picks those variables from NAME=VALUE pairs that name a broker config in the
// way of Apache's and Confluent's images (KAFKA_) or of Bitnami's (KAFKA_CFG_). Others, such as
// KAFKA_HEAP_OPTS, are left out.
func ContainerVariables(environ []string) []Variable {
	separators := strings.NewReplacer("___", "-", "__", "_", "_", ".")
	var found []Variable
	for _, pair := range environ {
		name, value, _ := strings.Cut(pair, "=")
		rest, ok := strings.CutPrefix(name, "KAFKA_")
		property := separators.Replace(strings.ToLower(strings.TrimPrefix(rest, "CFG_")))
		if ok && (Lookup(Broker, property) != nil || strings.HasPrefix(property, listenerPrefix)) {
			found = append(found, Variable{name, property, value})
		}
	}
	return found
}
