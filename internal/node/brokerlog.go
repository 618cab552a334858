package node

import (
	"log/slog"

	"ottla/controller/image"
)

// logBrokerChanges returns a metadata subscriber that logs when a broker leaves or enters service,
// so that every node's log shows both a failure and its end.
func logBrokerChanges(logger *slog.Logger) func(*image.Image, *image.Delta) {
	inService := func(b *image.Broker) bool { return b != nil && !b.Fenced }
	return func(_ *image.Image, d *image.Delta) {
		for _, change := range d.Brokers {
			switch was, is := inService(change.Old), inService(change.New); {
			case is && !was:
				logger.Info("broker is in service", "broker", change.New.ID)
			case was && !is:
				logger.Info("broker is down; other replicas take over its partitions", "broker", change.Old.ID)
			}
			logFitnessChange(logger, change)
		}
	}
}

func logFitnessChange(logger *slog.Logger, change image.BrokerChange) {
	if change.Old == nil || change.New == nil || change.Old.Epoch != change.New.Epoch {
		return
	}
	switch was, is := change.Old.Unfit, change.New.Unfit; {
	case is != nil && (was == nil || was.Cause != is.Cause):
		logger.Warn("broker has stepped aside; other replicas take over its partitions",
			"broker", change.New.ID, "cause", is.Cause.String(), "reason", is.Reason())
	case is != nil || was == nil:
	case was.Recovering:
		logger.Info("broker has returned after stepping aside", "broker", change.New.ID)
	default:
		logger.Warn("broker is still sick, but returns to work: no better broker is left to take its place, or "+
			"ottla.step.aside.enable is false",
			"broker", change.New.ID, "cause", was.Cause.String(), "reason", was.Reason())
	}
}
