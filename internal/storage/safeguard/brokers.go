package safeguard

import (
	"fmt"
	"maps"
	"slices"
	"strconv"

	"ottla/controller/image"
	"ottla/protocol"
	"ottla/protocol/config"
)

// OfBrokers combines the static safeguards that brokers have journaled with their dynamic configs in img. The result
// is in the order of the brokers' ids.
func OfBrokers(img *image.Image, static map[protocol.BrokerID]Values) (all []config.Values) {
	for _, id := range slices.Sorted(maps.Keys(static)) {
		all = append(all, config.Values{
			Static: static[id], DynamicDefault: img.Config(config.Broker, ""),
			DynamicBroker: img.Config(config.Broker, strconv.Itoa(int(id))),
		})
	}
	return all
}

// Among returns the distinct values of the brokers whose version knows the safeguard.
func (s Safeguard) Among(brokers []config.Values) (values []string) {
	for _, v := range brokers {
		if _, known := v.Static[s.Name]; known && !slices.Contains(values, s.In(v)) {
			values = append(values, s.In(v))
		}
	}
	return values
}

// Missed returns the Inherited safeguards that a node leaves at their defaults, although one of the brokers keeps
// more, each with the strictest value. A value that is set for the node is what its operator has asked for.
func Missed(node config.Values, brokers []config.Values) Values {
	missed := Values{}
	for _, s := range All {
		if s.Kind != Inherited || s.IsSet(node) {
			continue
		}
		if values := s.Among(brokers); len(values) > 0 && s.Laxer(s.In(node), s.Strictest(values)) {
			missed[s.Name] = s.Strictest(values)
		}
	}
	return missed
}

// Lacking returns, as NAME=VALUE, the static settings that a node leaves unset, although every broker is stricter.
// own is the result of Of for that node.
func Lacking(node config.Values, own Values, brokers []config.Values) (lacking []string) {
	for _, s := range All {
		static := s.Kind == Required || (s.Kind == Entrance && s.Settable())
		if values := s.Among(brokers); static && !s.IsSet(node) && s.LaxerThanAll(own[s.Name], values) {
			lacking = append(lacking, s.Name+"="+s.Strictest(values))
		}
	}
	return lacking
}

// Opened describes how a node's authorizer, super users and listeners admit more than those of every broker. That
// they are set shows no intent, because every secured node sets them. own is the result of Of for that node.
func Opened(own Values, brokers []config.Values) (opened []string) {
	for _, s := range All {
		if values := s.Among(brokers); !s.Settable() && s.LaxerThanAll(own[s.Name], values) {
			opened = append(opened, fmt.Sprintf("%s is %q here, and %q there", s.Name, own[s.Name], values[0]))
		}
	}
	return opened
}
