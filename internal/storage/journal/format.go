package journal

import (
	"encoding/hex"
	"fmt"
	"hash/crc32"
	"strings"

	"ottla/internal/storage/frame"
	"ottla/internal/storage/prefix"
	"ottla/protocol"
)

var (
	// ErrCorrupt says that an object of the journal is not what was written.
	ErrCorrupt = frame.ErrCorrupt
	// ErrNewer says that the journal has a format that this build does not know.
	ErrNewer = frame.ErrNewer

	castagnoli = crc32.MakeTable(crc32.Castagnoli)
)

// The keys; see DESIGN.md.
const (
	sessionsPrefix = "journal/brokers/"
	imagesPrefix   = "journal/images/"
	heartbeatName  = "heartbeat"
)

// sessionID names one run of one broker.
type sessionID struct {
	generation  prefix.Generation
	broker      protocol.BrokerID
	incarnation protocol.ID
}

func (s sessionID) directory() string {
	return fmt.Sprintf("%s%d-%d-%x/", sessionsPrefix, s.generation, s.broker, s.incarnation[:])
}

func (s sessionID) key(sequence int64) string {
	return fmt.Sprintf("%s%012d.journal", s.directory(), sequence)
}

func (s sessionID) heartbeatKey() string { return s.directory() + heartbeatName }

// parseSessionKey returns sequence 0 for a heartbeat.
func parseSessionKey(key string) (s sessionID, sequence int64, ok bool) {
	directory, name, _ := strings.Cut(strings.TrimPrefix(key, sessionsPrefix), "/")
	var incarnation string
	if _, err := fmt.Sscanf(directory, "%d-%d-%s", &s.generation, &s.broker, &incarnation); err != nil {
		return s, 0, false
	}
	raw, err := hex.DecodeString(incarnation)
	if copy(s.incarnation[:], raw); err != nil {
		return s, 0, false
	}
	if key == s.heartbeatKey() {
		return s, 0, true
	}
	_, err = fmt.Sscanf(name, "%d.journal", &sequence)
	return s, sequence, err == nil && sequence > 0 && key == s.key(sequence)
}

// imageID names an upload of the metadata. The broker keeps two uploads of one offset apart.
type imageID struct {
	generation prefix.Generation
	offset     protocol.Offset
	broker     protocol.BrokerID
}

func (i imageID) key() string {
	return fmt.Sprintf("%s%d-%d-%d.image", imagesPrefix, i.generation, i.offset, i.broker)
}

func parseImageKey(key string) (i imageID, ok bool) {
	_, err := fmt.Sscanf(key, imagesPrefix+"%d-%d-%d.image", &i.generation, &i.offset, &i.broker)
	return i, err == nil && key == i.key()
}
