package config

import "ottla/internal/meta/endpoint"

// The group configs of push delivery whose values are hidden.
const (
	PushURL    = "ottla.push.url"
	PushSecret = "ottla.push.secret"
)

// PushTopic is the group config that names the one topic that a queue pushes.
const PushTopic = "ottla.push.topic"

// PushAllow is the broker config that lists the allowed destinations.
const PushAllow = "ottla.push.allow"

// MirrorAllow is the broker config that lists the allowed sources of mirrors.
const MirrorAllow = "ottla.mirror.allow"

var destinationRows = []row{
	{MirrorAllow, List, "", ReadOnly, applied, parsedBy(endpoint.ParseAllowList),
		"The brokers and token endpoints of mirrors' sources: host names, IP addresses and CIDR ranges, each with " +
			"an optional port. If it is set, mirrors connect to no other broker. A node that is open to the network " +
			"needs it for a mirror that a client without a login creates."},
	{PushAllow, List, "", ClusterWide, applied, parsedBy(endpoint.ParseAllowList),
		"Destinations that queues may push to: IP addresses, CIDR ranges and host names, each with an optional " +
			"port. A loopback, private or link-local address must be listed itself, or by its range. On a node " +
			"that is open to the network, a client without a login cannot add to it."},
}

var pushGroupRows = []groupRow{
	extension(PushURL, Password, null, parsedBy(endpoint.ParseURL),
		"URL to which the brokers post each record, with the rights of the user who sets it."),
	extension(PushSecret, Password, null, parsedBy(endpoint.ParseSecrets),
		"Secret that signs pushed records: whsec_ and 24 to 64 bytes in base64. Up to 4, separated by spaces."),
	extension(PushTopic, String, "", nil,
		"Topic whose records are pushed; empty means the one with the group's name. Set it together with the URL."),
	extension("ottla.push.concurrency", Int, "16", between(1, 256),
		"Push requests of the queue at a time. Its partitions' leaders divide them, and each has at least one."),
	extension("ottla.push.timeout.ms", Int, "30000", between(100, hoursMs),
		"Time for one push request, after which it has failed. Milliseconds."),
}

func parsedBy[T any](parse func(string) (T, error)) check {
	return func(value string) error {
		_, err := parse(value)
		return err
	}
}

// pushDefault returns the defaults that differ in a push queue, where no consumer paces the retries. With them
// a record outlasts an outage of four minutes.
func (v Values) pushDefault(name string) (value string, ok bool) {
	switch name {
	case "share.release.backoff.mode":
		value = "exponential"
	case deliveryLimitName:
		value = "10"
	}
	return value, value != "" && v.Override[PushURL] != ""
}

func (v Values) checkPush() error {
	if v.Override[PushURL] != "" && v.Override[PushSecret] == "" {
		return wholeError(PushURL + " needs " + PushSecret + "; `ottla queue create --push` sets both")
	}
	return nil
}
