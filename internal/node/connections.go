package node

import (
	"fmt"
	"log/slog"
	"math"
	"strconv"
	"strings"
	"time"

	"ottla/internal/base/limits"
	"ottla/protocol/config"
	"ottla/protocol/server"
)

// idleTimeout is connections.max.idle.ms. As in Apache Kafka, a negative value means never.
func idleTimeout(v config.Values) time.Duration {
	if idle := v.Millis("connections.max.idle.ms"); idle >= 0 {
		return idle
	}
	return config.Forever
}

// limitConnections puts max.connections and its relatives in force. A limit that would lock out every
// client, the administrator too, counts as none; config.Caveats reports that and malformed overrides.
func limitConnections(s *server.Server, listeners []boundListener, v config.Values, logger *slog.Logger) error {
	files, err := limits.OpenFiles()
	if err != nil {
		return fmt.Errorf("read the limit of open files: %w", err)
	}
	total, perIP := v.Int("max.connections"), v.Int("max.connections.per.ip")
	hosts, _ := config.HostLimits(v.String("max.connections.per.ip.overrides"))
	if total == 0 {
		total = math.MaxInt32
	}
	if perIP == 0 && len(hosts) == 0 {
		perIP = math.MaxInt32
	}
	limit := connectionLimit(total, files)
	_, source := v.Value(config.Lookup(config.Broker, "max.connections"))
	dynamic := source == config.DynamicBroker || source == config.DynamicDefault
	if dynamic && int64(limit) < total && total < math.MaxInt32 {
		logger.Warn("max.connections is capped by the limit of open files: raise that limit",
			"configured", total, "in_force", limit)
	}
	perListener := map[string]int{}
	for _, l := range listeners {
		if most := listenerLimit(v, l.Prefix()+"max.connections", logger); most > 0 {
			perListener[l.Name] = int(most)
		}
		l.socket.own.perSecond.Store(listenerLimit(v, l.Prefix()+"max.connection.creation.rate", logger))
		if l.socket.broker != nil {
			l.socket.broker.perSecond.Store(v.Int("max.connection.creation.rate"))
		}
	}
	s.SetLimits(server.Limits{
		Connections: limit, PerIP: int(perIP), PerHost: hosts, PerListener: perListener,
		Descriptors: limits.SplitDescriptors(files).Connections,
	})
	return nil
}

// listenerLimit reads a limit of one listener. It returns 0 if there is none.
func listenerLimit(v config.Values, name string, logger *slog.Logger) int64 {
	for _, layer := range []map[string]string{v.DynamicBroker, v.DynamicDefault, v.Static} {
		value, set := layer[name]
		if !set {
			continue
		}
		limit, err := strconv.ParseInt(strings.TrimSpace(value), 10, 32)
		if err == nil && limit > 0 {
			return limit
		}
		logger.Warn(name + " has no effect: it must be a number from 1 to 2147483647")
	}
	return 0
}

// connectionLimit is max.connections, capped so that files and peers keep their descriptors: a client
// that is refused tries again, but a node that cannot open a segment serves no client.
func connectionLimit(configured int64, descriptors uint64) int {
	return int(min(configured, int64(limits.SplitDescriptors(descriptors).Connections)))
}
