package protocol

// FetchCheckedTag is an empty tagged field of our own in a Fetch request. With it the broker checks the
// batches before it sends them, so that a gap in the response is never corruption. Kafka ignores it.
// Records that are still being loaded from tiered storage are OFFSET_NOT_AVAILABLE, for the same reason.
// The response also has the batches that consumers do not get: empty ones, and those for one queue.
const FetchCheckedTag = 10_000
