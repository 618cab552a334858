package datafile

import (
	"crypto/sha256"
	"encoding/binary"
)

// KeyHash identifies a key of an upsert table. Among a billion keys, two collide with a chance below 1e-11.
type KeyHash [12]byte

// HashKey returns the hash of a key's identity.
func HashKey(identity []byte) KeyHash {
	sum := sha256.Sum256(identity)
	return KeyHash(sum[:])
}

// Effect says what a row of an upsert table does to its key.
type Effect uint8

// The effects. Data files store these numbers.
const (
	Put    Effect = iota
	Delete        // the commit that adds the row also deletes it, and the row remembers when its key was deleted
	Patch         // like Put, but the record had placeholders for values of the key's previous row
)

// KeyBytes is the size of an encoded Key.
const KeyBytes = 16

// Key describes a row in the index of an upsert table's data file. It is encoded as the hash, and then
// Partition × 4 + Effect in 32 bits, little-endian.
type Key struct {
	Hash      KeyHash
	Partition int32 // of the topic
	Effect    Effect
}

// Index has the encoded Key of each row of a file.
type Index []byte

// Append returns the index with a further row.
func (x Index) Append(k Key) Index {
	return binary.LittleEndian.AppendUint32(append(x, k.Hash[:]...), uint32(k.Partition)<<2|uint32(k.Effect))
}

// Len returns the number of rows.
func (x Index) Len() int { return len(x) / KeyBytes }

// At returns the Key of a row.
func (x Index) At(row int) Key {
	b := x[row*KeyBytes:][:KeyBytes]
	rest := binary.LittleEndian.Uint32(b[len(KeyHash{}):])
	return Key{KeyHash(b), int32(rest >> 2), Effect(rest & 3)}
}
