package image

import (
	"strconv"

	"ottla/controller/record"
	"ottla/protocol/config"
)

// activationsName is an internal config of a topic.
const activationsName = "tiering.activations"

// TieringActivations counts the times that tiered storage was switched on for an existing topic. It
// reveals a switch off and on to those who see only the state afterwards. It is at least 1 after a switch off.
func (i *Image) TieringActivations(topic string) int32 {
	n, err := strconv.ParseInt(i.Config(internalScope, topic)[activationsName], 10, 32)
	if err != nil {
		return 0 // it is not set
	}
	return int32(n)
}

// TieringWasSwitchedOff reports whether a topic has ever gone from tiered to untiered.
func (i *Image) TieringWasSwitchedOff(topic string) bool {
	n := i.TieringActivations(topic)
	return n > 1 || (n == 1 && !config.Tiered(i.Config(config.Topic, topic)))
}

// TieringActivationRecords returns the records that set TieringActivations, if that changes it.
func (i *Image) TieringActivationRecords(topic string, n int32) []*record.Record {
	if n == 0 {
		return i.ownerRecords(topic, activationsName, "")
	}
	return i.ownerRecords(topic, activationsName, strconv.Itoa(int(n)))
}
