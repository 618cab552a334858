package protocol

// FetchCheckedTag is an empty tagged field of our own in a Fetch request. With it the broker checks the
// batches before it sends them, so that a gap in the response is never corruption. Kafka ignores it.
const FetchCheckedTag = 10_000
