package protocol

// StreamsFeature is Kafka's feature whose level 1 enables streams groups (KIP-1071).
const StreamsFeature = "streams.version"
