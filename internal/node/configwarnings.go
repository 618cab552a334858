package node

import (
	"log/slog"
	"maps"
	"slices"

	"ottla/controller/image"
	"ottla/protocol/config"
)

// configWarnings logs the dynamic configs that have no effect. It follows the metadata, so it covers
// every request that sets configs, and at start the configs that were stored earlier.
type configWarnings struct {
	logger   *slog.Logger
	previous *image.Image
	logged   []string // the caveats that hold at present
}

// namedResources is how many topics or brokers one warning names.
const namedResources = 5

// changed logs one warning for each config without effect that d sets, however many resources have it.
// It logs no values: a config with an unknown name may be a password.
func (w *configWarnings) changed(img *image.Image, d *image.Delta) {
	resources := map[string][]string{} // by warning
	for _, c := range d.Configs {
		if c.Scope != config.Broker && c.Scope != config.Topic {
			continue // NoEffect knows only their names
		}
		layer, resource := config.DynamicBroker, "broker/"+c.Name
		if c.Scope == config.Topic {
			layer, resource = config.TopicOverride, "topic/"+c.Name
		} else if c.Name == "" {
			layer, resource = config.DynamicDefault, "cluster"
		}
		before := w.previous.Config(c.Scope, c.Name)
		for name, value := range img.Config(c.Scope, c.Name) {
			was, had := before[name]
			if had && was == value {
				continue
			}
			why := config.NoEffect(layer, name)
			if config.IsInvalid(c.Scope, name, value) {
				why = "is ignored, because its stored value is invalid: set it again, or unset it"
			}
			if why != "" {
				resources[name+" "+why] = append(resources[name+" "+why], resource)
			}
		}
	}
	w.previous = img
	for _, warning := range slices.Sorted(maps.Keys(resources)) {
		all := resources[warning]
		w.logger.Warn(warning, "set_for", all[:min(len(all), namedResources)], "count", len(all))
	}
}

// caveats logs those of the current caveats that are new.
func (w *configWarnings) caveats(current []string) {
	for _, caveat := range current {
		if !slices.Contains(w.logged, caveat) {
			w.logger.Warn(caveat)
		}
	}
	w.logged = current
}
