package topicrestore

import (
	"ottla/internal/meta/partitioner"
	"ottla/protocol"
)

// MaxRepartitioned bounds the partitions of a topic before and after a repartition. The driver keeps about a thousand
// offsets for each.
const MaxRepartitioned = 2000

// RepartitionRequest begins, finishes or cancels the repartition of a topic. It may be repeated.
type RepartitionRequest struct {
	// Partitions and Partitioner begin a repartition, unless the same one is running.
	Partitions  int              `json:"partitions,omitempty"`
	Partitioner partitioner.Kind `json:"partitioner,omitempty"`
	Finish      *Finish          `json:"finish,omitempty"`
	Cancel      bool             `json:"cancel,omitempty"`
}

// Finish is the operator's word that the producers are stopped.
type Finish struct {
	// AllowRepeats accepts groups that have not caught up. They get some records again.
	AllowRepeats bool `json:"allow_repeats,omitempty"`
}

// Repartition is the part of a Swap whose topic is a copy of its only source, with another number of partitions.
type Repartition struct {
	Partitioner partitioner.Kind `json:"partitioner"`
	Finish      *Finish          `json:"finish,omitempty"`  // nil until the operator asks, and after a refusal
	Refusal     *Refusal         `json:"refusal,omitempty"` // of the last Finish
	CopyState
}

// CopyState is what the driver of a repartition reports.
type CopyState struct {
	// Driver makes the copy. Its progress is in memory, and Run identifies that. Run is empty before Copying.
	Driver  protocol.BrokerID `json:"driver"`
	Run     string            `json:"run,omitempty"`
	Percent int               `json:"percent"`         // of the source's offsets
	Ready   bool              `json:"ready,omitempty"` // the copy keeps up with the producers
}

// Refusal says why the copy has not taken the name. It goes on following its source.
type Refusal struct {
	Reason string   `json:"reason"`
	Behind []string `json:"behind,omitempty"` // the first of the groups that have not caught up
}

// RepartitionStep is the part of a Step that concerns a repartition.
type RepartitionStep struct {
	CopyState
	Refusal *Refusal `json:"refusal,omitempty"`
	Cancel  string   `json:"cancel,omitempty"` // the reason to give up
}
