package handlers

// GetTelemetrySubscriptions (key 71), version 0: which metrics a client should push (KIP-714).
//
// Differs from Apache Kafka: the key is always advertised. Kafka needs a metrics reporter plug-in.

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/protocol/telemetry"
)

func hasTelemetry(o *Options) bool { return o.Telemetry != nil && hasBroker(o) }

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
	c := telemetry.Client{Principal: r.principal(), ID: r.call.ClientID}
	c.Software, c.Version = r.call.Conn.Software()
	c.Address = remoteAddrPort(r.call.Conn)
	return c
}
