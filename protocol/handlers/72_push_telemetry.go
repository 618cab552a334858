package handlers

// PushTelemetry (key 72), version 0: a client's metrics (KIP-714).
//
// Differs from Apache Kafka: the node exports the metrics on /metrics, and only those that a
// subscription asks for.

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/protocol/telemetry"
)

func pushTelemetry(r *request, req *kmsg.PushTelemetryRequest) kmsg.Response {
	resp := kmsg.NewPtrPushTelemetryResponse()
	resp.ErrorCode = r.code(r.Telemetry.Push(r.Controller.Image(), r.telemetryClient(), telemetry.Push{
		Instance: req.ClientInstanceID, Subscription: req.SubscriptionID, Terminating: req.Terminating,
		Codec: req.CompressionType, Payload: req.Metrics,
	}))
	return resp
}
