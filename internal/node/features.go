package node

import (
	"context"
	"slices"

	"ottla/internal/feature"
)

// addFeature must run before the metadata does. openHandlers calls Serve, and the reporter calls Report.
func (n *Node) addFeature(f feature.Feature) {
	n.features = append(n.features, f)
	if f.Follow != nil {
		n.metadata.Subscribe(f.Follow)
	}
	if f.Stop != nil {
		n.addCoordinator(f.Stop)
	}
}

func (n *Node) startFeatures(ctx context.Context) error {
	for _, f := range slices.Backward(n.features) { // Close runs backwards
		if f.Drain != nil {
			n.onClose(f.Drain)
		}
	}
	for _, f := range n.features {
		if f.Start == nil {
			continue
		}
		if err := f.Start(ctx); err != nil {
			return err
		}
	}
	return nil
}
