package image

import (
	"strconv"

	"ottla/controller/record"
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

// TieringActivationRecords returns the records that set TieringActivations, if that changes it.
func (i *Image) TieringActivationRecords(topic string, n int32) []*record.Record {
	if n == 0 {
		return i.ownerRecords(topic, activationsName, "")
	}
	return i.ownerRecords(topic, activationsName, strconv.Itoa(int(n)))
}
