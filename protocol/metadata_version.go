package protocol

// MetadataVersion is the name of Kafka's feature for the format of its metadata log (KIP-778).
// Tools and Kubernetes operators read it to learn which release a cluster runs. ottla's own format
// is versioned by ottla.metadata, so this feature is a constant: it is reported to clients, but
// neither registered by nodes nor stored, and it enables nothing.
const MetadataVersion = "metadata.version"

// Levels of MetadataVersion, as a newly formatted Apache Kafka 4.4.0 reports them. Kafka refuses
// every downgrade from that level too.
const (
	MinMetadataVersion     int16 = 7  // 3.3-IV3
	CurrentMetadataVersion int16 = 33 // 4.4-IV2
)
