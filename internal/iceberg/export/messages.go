package export

// This file has version 0 of peer.KeyTables, in JSON.

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"io"

	"ottla/internal/iceberg/columns"
	"ottla/internal/iceberg/datafile"
	"ottla/internal/meta/iceberg/state"
	"ottla/internal/registry/typed"
	"ottla/protocol"
)

// Request asks a leader for the files of one commit.
type Request struct {
	TopicID protocol.TopicID `json:"topic_id"`
	Topic   string           `json:"topic"`
	columns.Rules
	Schema     typed.Type      `json:"schema"` // of the main table
	Main       datafile.Target `json:"main"`
	Side       datafile.Target `json:"side"`
	Partitions []Partition     `json:"partitions"` // in the order in which they are read

	// Below level 8 both are nil, and each day gets its file.
	MainPartitioning *Partitioning `json:"main_partitioning,omitempty"`
	SidePartitioning *Partitioning `json:"side_partitioning,omitempty"`
	MaxRows          int64         `json:"max_rows,omitempty"` // for the main table; 0 for any number
	// ExpiredBeforeMs leaves out the records with an earlier timestamp.
	ExpiredBeforeMs int64 `json:"expired_before_ms,omitempty"`

	// SampleKeys, with TopicID and Partitions alone, asks whether the latest records have keys.
	SampleKeys bool `json:"sample_keys,omitempty"`
	// Save, with TopicID alone, asks the table's committer to catch up.
	Save bool `json:"save,omitempty"`
}

// Partitioning says which rows share a file. A job begins files for Small partitions, and for a further one with each
// rowsPerPartition rows. The rows of other partitions go into one file that is datafile.Unpartitioned.
type Partitioning struct {
	datafile.Spec
	Small int64 `json:"small"`
}

// A request above maxPlainRequest is sent with gzip. The JSON of the largest schema alone can fill the relay's 4 MiB.
const maxPlainRequest, maxInflatedRequest = 1 << 20, 64 << 20

// Encode returns what DecodeRequest reads.
func (r Request) Encode() ([]byte, error) {
	plain, err := json.Marshal(r)
	if err != nil || len(plain) <= maxPlainRequest {
		return plain, err
	}
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	_, err = w.Write(plain)
	err = errors.Join(err, w.Close())
	return packed.Bytes(), err
}

// DecodeRequest reads the request of another broker.
func DecodeRequest(body []byte) (r Request, err error) {
	var from io.Reader = bytes.NewReader(body)
	if !bytes.HasPrefix(body, []byte("{")) {
		if from, err = gzip.NewReader(from); err != nil {
			return r, err
		}
	}
	err = json.NewDecoder(io.LimitReader(from, maxInflatedRequest)).Decode(&r)
	return r, err
}

// Partition says where to begin.
type Partition struct {
	Partition int32            `json:"partition"`
	From      state.Position   `json:"from"`
	Epochs    []state.Position `json:"epochs,omitempty"` // where the latest ones below From begin
}

// Response lists files that hold exactly the committed records from each partition's From up to its Next. So a
// commit takes all of a response, or nothing.
type Response struct {
	Main       []datafile.File `json:"main"`
	Side       []datafile.File `json:"side"`
	Partitions []Progress      `json:"partitions"`
	// Proposal is a schema with the columns for which a partition waits.
	Proposal *typed.Type `json:"proposal,omitempty"`

	Keys    columns.SeenKeys `json:"keys,omitzero"`     // of an upsert table
	Misfits int64            `json:"misfits,omitempty"` // see columns.Converter.Misfits

	// These answer Request.SampleKeys.
	SawRecord bool `json:"saw_record,omitempty"`
	SawKey    bool `json:"saw_key,omitempty"`
	// Saved answers Request.Save for release 1.0, which waits for it.
	// Held says that an open transaction has kept records from the table.
	Saved bool `json:"saved,omitempty"`
	Held  bool `json:"held,omitempty"`
}

// Progress says how far a partition was read. Next is valid even beside an error.
type Progress struct {
	Partition int32            `json:"partition"`
	Next      state.Position   `json:"next"`
	Epochs    []state.Position `json:"epochs,omitempty"`  // where the latest ones below Next begin
	End       protocol.Offset  `json:"end"`               // the last stable offset when the request came
	Skipped   int64            `json:"skipped,omitempty"` // offsets that were deleted before the table had them
	Lost      int64            `json:"lost,omitempty"`    // offsets that the table has, and the log has truncated
	Held      bool             `json:"held,omitempty"`    // an open transaction begins at End
	Final     bool             `json:"final,omitempty"`   // End was the log end too, or a mirror's source has the rest
	Error     string           `json:"error,omitempty"`
}

// Unfinished reports whether another request would get further at once.
func (p Progress) Unfinished() bool { return p.Error == "" && p.Next.Offset < p.End }
