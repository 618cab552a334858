package feature

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/image"
	"ottla/controller/membership"
	"ottla/internal/base/async"
	"ottla/protocol"
	"ottla/protocol/config"
	"ottla/protocol/handlers"
)

// Images returns the newest published metadata, which is empty until the node has caught up.
type Images interface{ Image() *image.Image }

// Metadata is a controller.Controller or, on a broker-only node, an observer.Observer.
type Metadata interface {
	membership.Metadata
	// Subscribe adds a function that sees every change in order and must not block. Call it before Run.
	Subscribe(func(*image.Image, *image.Delta))
	Run(context.Context) error
}

// Image implements Images.
func (h *Host) Image() *image.Image { return h.Metadata.Image() }

// LiveImage is Image without the topics in the trash.
func (h *Host) LiveImage() *image.Image { return h.Image().Live() }

// GroupConfig returns the configs in force for a group.
func (h *Host) GroupConfig(group string) config.Values {
	return h.ConfigIn(h.Image(), config.Group, group)
}

// ConfigIn returns the configs that an image puts in force for a topic or a group.
func (h *Host) ConfigIn(img *image.Image, scope config.Scope, name string) config.Values {
	v := h.SettingsIn(img)
	v.Override = img.Config(scope, name)
	return v
}

// Decide submits a request of the node itself, and returns once this node has applied the result.
func (h *Host) Decide(ctx context.Context, req kmsg.Request) error {
	return async.AwaitError(ctx, func(done func(error)) {
		h.Metadata.Submit(protocol.Itself, req, func(_ kmsg.Response, err error) { done(err) })
	})
}

// CatchUp returns when Image has every change that was committed before the call. It has the active controller decide
// a request that changes nothing.
func (h *Host) CatchUp(ctx context.Context) error { return h.AlterConfigs(ctx, protocol.Itself) }

// AlterConfigs returns the controller's answer for the last resource.
func (h *Host) AlterConfigs(
	ctx context.Context, by protocol.Caller, list ...kmsg.IncrementalAlterConfigsRequestResource,
) error {
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	req.Version, req.Resources = req.MaxVersion(), list
	return async.AwaitError(ctx, func(done func(error)) {
		h.Metadata.Submit(by, req, func(resp kmsg.Response, err error) {
			if err == nil {
				for _, r := range resp.(*kmsg.IncrementalAlterConfigsResponse).Resources {
					err = ResponseError(r.ErrorCode, r.ErrorMessage)
				}
			}
			done(err)
		})
	})
}

// AlterGroupConfigs sets a group's configs, and deletes those whose value is nil.
func (h *Host) AlterGroupConfigs(ctx context.Context, by protocol.Principal, name string, to map[string]*string) error {
	r := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: name}
	for key, value := range to {
		c := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: key, Value: value}
		if value == nil {
			c.Op = kmsg.IncrementalAlterConfigOpDelete
		}
		r.Configs = append(r.Configs, c)
	}
	return h.AlterConfigs(ctx, protocol.Caller{Principal: by}, r)
}

// TopicCreator returns a function that calls CreateTopic for an internal topic.
func (h *Host) TopicCreator(name string) func(done func(error)) {
	return func(done func(error)) { h.CreateTopic(handlers.AutomaticTopic(name, h.Settings()), done) }
}

// CreateTopic has the controller create a topic for the node itself. It is no error if the topic
// exists.
func (h *Host) CreateTopic(t kmsg.CreateTopicsRequestTopic, done func(error)) {
	req := kmsg.NewPtrCreateTopicsRequest()
	req.Version, req.Topics = req.MaxVersion(), []kmsg.CreateTopicsRequestTopic{t}
	h.Metadata.Submit(protocol.Itself, req, func(resp kmsg.Response, err error) {
		if err == nil {
			for _, created := range resp.(*kmsg.CreateTopicsResponse).Topics {
				err = ResponseError(created.ErrorCode, created.ErrorMessage)
			}
		}
		if errors.Is(err, kerr.TopicAlreadyExists) {
			err = nil
		}
		done(err)
	})
}

// ResponseError returns the error that a response reports, or nil.
func ResponseError(code int16, message *string) error {
	if code == 0 || message == nil || *message == "" {
		return kerr.ErrorForCode(code)
	}
	return protocol.Errorf(kerr.TypedErrorForCode(code), "%s", *message)
}
