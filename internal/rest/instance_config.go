package rest

import (
	"cmp"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"net"
	"net/url"
	"strconv"
	"strings"

	"ottla/internal/httpserver"
	"ottla/internal/rest/kafka"
	"ottla/protocol"
)

const maxNameBytes = 255

type instanceConfig struct {
	kafka.ConsumerConfig
	id, name  string
	format    format
	minBytes  int64
	timeoutMs int64
}

var (
	resets = map[string]int64{
		"earliest": kafka.Start, "smallest": kafka.Start, "latest": kafka.End, "largest": kafka.End, "none": kafka.NoReset,
	}
	isolations = map[string]kafka.Isolation{"read_committed": kafka.ReadCommitted, "read_uncommitted": kafka.ReadUncommitted}
)

// set takes a value as text, because clients send numbers and booleans both with and without quotes.
func (c *instanceConfig) set(name, value string) error {
	lower, valid := strings.ToLower(value), false
	number, numberErr := strconv.ParseInt(value, 10, 32)
	switch name {
	case "id":
		c.id, valid = value, len(value) <= maxNameBytes
	case "name":
		c.name, valid = value, len(value) <= maxNameBytes
	case "format":
		c.format, valid = format(lower), format(lower).isOfV2()
	case "auto.offset.reset":
		c.Reset, valid = resets[lower]
	case "isolation.level":
		c.Isolation, valid = isolations[lower]
	case "auto.commit.enable", "enable.auto.commit":
		c.AutoCommit, valid = lower == "true", lower == "true" || lower == "false"
	case "redeliver.uncommitted":
		c.Redeliver, valid = lower == "true", lower == "true" || lower == "false"
	case "fetch.min.bytes", "responseMinBytes":
		c.minBytes, valid = number, numberErr == nil && number >= -1
	case "consumer.request.timeout.ms", "requestWaitMs":
		c.timeoutMs, valid = number, numberErr == nil && number >= 0
	case "topic.metadata.refresh.interval.ms": // Karapace's; a broker's metadata is always newer
		valid = true
	default:
		return errorf(invalidConfig, "Invalid consumer configuration: %.100q is unknown.", name)
	}
	if !valid {
		return errorf(invalidConfig, "Invalid consumer configuration: %s cannot be %.50q.", name, value)
	}
	return nil
}

func parseInstanceConfig(body map[string]json.RawMessage, defaults kafka.ConsumerConfig) (instanceConfig, error) {
	config := instanceConfig{ConsumerConfig: defaults, format: binaryFormat, timeoutMs: 1000}
	for name, raw := range body {
		var value string
		if json.Unmarshal(raw, &value) != nil {
			value = string(raw)
		}
		if value == "" { // also null
			continue
		}
		if err := config.set(name, value); err != nil {
			return config, err
		}
	}
	return config, nil
}

func createInstance(r *request) error {
	group := r.PathValue("group")
	if err := r.require(protocol.OpRead, protocol.ResourceGroup, group); err != nil {
		return err
	}
	if len(group) > maxNameBytes {
		return errorf(invalidConfig, "The name of a group has at most %d bytes.", maxNameBytes)
	}
	var body map[string]json.RawMessage
	if err := r.decodeBody(&body); err != nil {
		return err
	}
	config, err := parseInstanceConfig(body, kafka.ConsumerConfig{Group: group, Reset: kafka.End, AutoCommit: true})
	if err == nil && config.Redeliver { // which has other defaults
		config, err = parseInstanceConfig(body, kafka.ConsumerConfig{Group: group, Reset: kafka.Start})
	}
	if err != nil {
		return err
	}
	if config.Redeliver && config.AutoCommit {
		return errorf(invalidConfig, "Invalid consumer configuration: redeliver.uncommitted needs auto.commit.enable=false.")
	}
	name := cmp.Or(config.id, config.name, "rest-consumer-"+strings.ToLower(rand.Text()))
	if err := r.addInstance(instanceKey{r.user.Principal, group, name}, config); err != nil {
		return err
	}
	uri := r.baseURL() + "/consumers/" + url.PathEscape(group) + "/instances/" + url.PathEscape(name)
	return r.ok(object{"instance_id": name, "base_uri": uri})
}

// baseURL is the API's URL as the operator has set it, or else as the client has called it.
func (r *request) baseURL() string {
	if advertised := r.s.Static().String(urlKey); advertised != "" {
		return strings.TrimRight(advertised, "/")
	}
	scheme := "http"
	if httpserver.WithTLSState(r.Request).TLS != nil || r.Header.Get("X-Forwarded-Proto") == "https" {
		scheme = "https"
	}
	host, _, _ := strings.Cut(r.Header.Get("X-Forwarded-Host"), ",")
	base := scheme + "://" + cmp.Or(host, r.Host)
	for stripped := range strings.SplitSeq(r.Header.Get("X-Forwarded-Prefix"), ",") { // one for each proxy
		if path := strings.Trim(stripped, "/ "); path != "" {
			base += "/" + path
		}
	}
	return base + prefix
}

// scope is where the name of an instance is unique. Nodes behind one URL share it. Clients that each call a node at its
// own address, or at localhost, have a scope each, and so may all use one name.
func (r *request) scope() string {
	base := strings.ToLower(r.baseURL())
	_, port, _ := net.SplitHostPort(r.s.HTTP.Addr.String()) // of a TCP listener
	for _, host := range []string{"localhost", "127.0.0.1", "::1"} {
		if r.user.Address.Addr().IsLoopback() && strings.HasSuffix(base, "//"+net.JoinHostPort(host, port)+prefix) {
			return fmt.Sprint("broker ", r.s.ID)
		}
	}
	return base
}
