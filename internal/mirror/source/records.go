package source

import "ottla/log/batch"

// Convert returns the records of a fetch response with each message of format 0 or 1 turned into a batch. The last
// batch may be incomplete. With an error it returns what precedes the faulty message.
func Convert(records []byte) ([]byte, error) { return batch.Upconvert(records, batch.MaxDecompressed) }

// Converted reports whether a batch of the source stands for a message of format 0 or 1. The cleaner of Kafka 4
// makes such batches too.
func Converted(h *batch.Header) bool { return h.LeaderEpoch < 0 && !h.HasProducer() }
