package handlers

import (
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/image"
	"ottla/internal/base/tagged"
	"ottla/protocol"
)

// tellContact answers protocol.ContactTag. Every client may learn that its metadata is out of date.
func (r *request) tellContact(img *image.Image, req *kmsg.DescribeClusterRequest, resp *kmsg.DescribeClusterResponse) {
	asked := tagged.Has(&req.UnknownTags, protocol.ContactTag)
	if !asked || r.OutOfContact == nil {
		return
	}
	outFor := r.OutOfContact().Milliseconds()
	value := binary.BigEndian.AppendUint32(nil, uint32(r.Broker))
	value = binary.BigEndian.AppendUint64(value, uint64(outFor))
	if outFor > 0 && r.mayCluster(protocol.OpDescribe) {
		for _, c := range img.Controllers() {
			value = binary.BigEndian.AppendUint32(value, uint32(c.ID))
		}
	}
	resp.UnknownTags.Set(protocol.ContactTag, value)
}
