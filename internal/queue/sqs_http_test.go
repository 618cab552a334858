package queue

import (
	"testing"

	"ottla/internal/feature"
)

func TestASecondClusterRefusesOnlyTheWritesOfSQS(t *testing.T) {
	if sqsGateError(feature.ErrSecondCluster, true) == nil || sqsGateError(feature.ErrSecondCluster, false) != nil {
		t.Error("a second cluster must refuse writes, and only those")
	}
}
