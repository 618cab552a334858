package handlers

import (
	"encoding/binary"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/base/tagged"
	"ottla/log"
)

// uncompactedTag is a field of our own of a partition in DescribeLogDirs, from version 2 on, as Kafka's protocol has no words for it: since when its log cannot be compacted and when that is tried again, in milliseconds since
// 1970, each of eight bytes, then why.
const uncompactedTag = 10_000

func tellUncompacted(to *kmsg.DescribeLogDirsResponseDirTopicPartition, u *log.Uncompacted) {
	if u == nil {
		return
	}
	b := binary.BigEndian.AppendUint64(nil, uint64(u.Since.UnixMilli()))
	b = binary.BigEndian.AppendUint64(b, uint64(u.Next.UnixMilli()))
	to.UnknownTags.Set(uncompactedTag, append(b, u.Err.Error()...))
}

// Uncompacted is why a partition of an answer to DescribeLogDirs is not compacted; nil if nothing is wrong with it.
func Uncompacted(p *kmsg.DescribeLogDirsResponseDirTopicPartition) (u *log.Uncompacted) {
	if b := tagged.Value(&p.UnknownTags, uncompactedTag); len(b) >= 16 {
		u = &log.Uncompacted{
			Since: time.UnixMilli(int64(binary.BigEndian.Uint64(b))),
			Next:  time.UnixMilli(int64(binary.BigEndian.Uint64(b[8:]))),
			Err:   errors.New(string(b[16:])),
		}
	}
	return u
}
