package handlers

// GetTelemetrySubscriptions (key 71), version 0: which metrics a client should push (KIP-714).
//
// Differs from Apache Kafka: keys 71 and 72 are advertised while a subscription exists, where Kafka
// advertises them if it has a metrics reporter plug-in. They are always answered, because a connection
// keeps the versions that it has learned when the last subscription is deleted.

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/image"
	"ottla/protocol"
	"ottla/protocol/config"
	"ottla/protocol/telemetry"
)

func hasTelemetry(o *Options) bool { return o.Telemetry != nil && hasBroker(o) }

// subscriptionCheck says whether the metadata at an offset has a client metrics subscription.
type subscriptionCheck struct {
	offset protocol.Offset
	found  bool
}

// hidesKey reports whether ApiVersions leaves out a key that is served. Clients that see the telemetry
// keys ask for a subscription at every start, and librdkafka logs that.
func (h *Handlers) hidesKey(img *image.Image, key int16) bool {
	if key != kmsg.GetTelemetrySubscriptions.Int16() && key != kmsg.PushTelemetry.Int16() {
		return false
	}
	check := h.subscriptions.Load()
	if check == nil || check.offset != img.Offset() { // the search visits every resource with configs
		check = &subscriptionCheck{img.Offset(), len(img.ConfigResources(config.ClientMetrics)) > 0}
		h.subscriptions.Store(check)
	}
	return !check.found
}

func getTelemetrySubscriptions(r *request, req *kmsg.GetTelemetrySubscriptionsRequest) kmsg.Response {
	resp := kmsg.NewPtrGetTelemetrySubscriptionsResponse()
	id, wanted, err := r.Telemetry.Get(r.Controller.Image(), r.telemetryClient(), req.ClientInstanceID)
	if err != nil {
		resp.ErrorCode = r.code(err)
		return resp
	}
	resp.ClientInstanceID, resp.SubscriptionID, resp.RequestedMetrics = id, wanted.ID, wanted.Metrics
	resp.PushIntervalMillis, resp.TelemetryMaxBytes = int32(wanted.Interval.Milliseconds()), int32(r.Telemetry.MaxBytes)
	resp.AcceptedCompressionTypes, resp.DeltaTemporality = telemetry.Codecs, true
	return resp
}

func (r *request) telemetryClient() telemetry.Client {
	c := telemetry.Client{Principal: r.principal().WithoutGroups(), ID: r.call.ClientID}
	c.Software, c.Version = r.call.Conn.Software()
	c.Address = remoteAddrPort(r.call.Conn)
	return c
}
