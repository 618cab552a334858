package checkpoint

import (
	"bytes"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"

	"ottla/log/vfs"
	"ottla/protocol"
)

// BootName is the file of a log directory that says in which run of the machine the directory was written to last.
const BootName = "ottla.boot"

// Boot is the run of the machine in which a log directory was changed last. The same one at the next start means that the machine did not stop in between: everything
// that was written is in the page cache.
type Boot struct {
	ID string // of the run, as the kernel gives it
	// Broker is the epoch of the node as a broker since which no power cut has taken anything; -1 if there is none.
	Broker protocol.BrokerEpoch
	// Suspects are the partitions that an earlier run of the machine left unclean and that nobody has recovered since: their bytes may be anything, in this run too.
	Suspects []protocol.TopicPartition
}

// ReadBoot reads the file in a log directory; fs.ErrNotExist if there is none, ErrMalformed if it is corrupt. The first
// line is the checksum of what follows (CRC-32C, hexadecimal), then come the id, with the broker epoch if there is one,
// and a line per suspect:
//
//	7a4abab0
//	8f8a5cd8-3c0f-4a51-8ca1-6e4c2b0b2a6e 17
//	orders-0
func ReadBoot(fsys vfs.FS, dir string) (Boot, error) {
	data, err := read(fsys, dir, BootName, maxTable)
	if err != nil {
		return Boot{}, err
	}
	b, err := parseBoot(data)
	if err != nil {
		return Boot{}, fmt.Errorf("read %s: %w", path.Join(dir, BootName), err)
	}
	return b, nil
}

func parseBoot(data []byte) (Boot, error) {
	sum, rest, ok := bytes.Cut(data, []byte{'\n'})
	if !ok || string(sum) != checksum(rest) {
		return Boot{}, malformed("the checksum does not match")
	}
	names := strings.Split(strings.TrimSuffix(string(rest), "\n"), "\n")
	b := Boot{Broker: noBrokerEpoch}
	id, epoch, any := strings.Cut(names[0], " ")
	if b.ID = id; any {
		n, err := strconv.ParseInt(epoch, 10, 64)
		if err != nil {
			return Boot{}, malformed("the broker epoch is not a number")
		}
		b.Broker = protocol.BrokerEpoch(n)
	}
	for _, name := range names[1:] {
		tp, err := parsePartitionDir(name)
		if err != nil {
			return Boot{}, err
		}
		b.Suspects = append(b.Suspects, tp)
	}
	return b, nil
}

// WriteBoot replaces the file, durably.
func WriteBoot(fsys vfs.FS, dir string, b Boot) error {
	return replace(fsys, dir, BootName, appendBoot(b))
}

func appendBoot(b Boot) []byte {
	names := make([]string, 0, len(b.Suspects))
	for _, tp := range b.Suspects {
		names = append(names, tp.String()+"\n")
	}
	slices.Sort(names)
	first := b.ID
	if b.Broker >= 0 {
		first += " " + strconv.FormatInt(int64(b.Broker), 10)
	}
	rest := first + "\n" + strings.Join(names, "")
	return append([]byte(checksum([]byte(rest))+"\n"), rest...)
}
