package replica

import (
	"ottla/log/batch"
	"ottla/protocol"
)

// Validate is log.Log.Validate.
func (m *MirroredLeader) Validate(records []byte, h *batch.Header, checker batch.Checker) error {
	return m.partition.log.Validate(records, h, checker)
}

// Expect is log.Log.Expect in this leadership.
func (m *MirroredLeader) Expect(h *batch.Header) (protocol.Offset, error) {
	for {
		epoch, err := m.currentEpoch()
		if err != nil {
			return protocol.NoOffset, err
		}
		offset, err := m.partition.log.Expect(h, epoch)
		if m.partition.currentEpoch() == epoch {
			return offset, err
		}
	}
}
