package config

// ClientMetrics is the scope of a client metrics subscription's configs (KIP-714).
const ClientMetrics Scope = 16
