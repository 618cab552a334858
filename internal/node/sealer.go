package node

import (
	"errors"
	"io/fs"
	"slices"
	"strings"
	"sync"

	"ottla/controller/image"
	"ottla/log/checkpoint"
)

// maxOldKeyBytes keeps the newest 512 keys, so that their file stays small enough to be read.
const maxOldKeyBytes = 512 * len(image.SealingKey{})

// openSealer prepares the encryption of the metadata's secrets. It must run before a new cluster secret replaces the
// stored one, because it keeps the key of that one: the metadata on this and other nodes may still need it.
func (n *Node) openSealer() error {
	data, err := checkpoint.ReadOldKeys(n.FS, n.dirs[0])
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	n.sealer = &image.Sealer{Seals: n.Secret != "" && !n.secretOptional, Unreadable: sync.OnceFunc(func() {
		n.Logger.Error("the metadata has logins, access keys or passwords that were encrypted with another cluster " +
			"secret: start this node once with that secret, or set them again")
	})}
	if n.Secret != "" {
		n.sealer.Key = sync.OnceValue(func() image.SealingKey { return image.DeriveSealingKey(n.Secret) })
	}
	for key := range slices.Chunk(data, len(image.SealingKey{})) {
		if len(key) == len(image.SealingKey{}) {
			n.sealer.Previous = append(n.sealer.Previous, image.SealingKey(key))
		}
	}
	stored, err := checkpoint.ReadSecret(n.FS, n.dirs[0])
	if err != nil || stored == "" || stored == strings.TrimSpace(n.Secret) { // chooseSecret has judged the error
		return nil
	}
	old := image.DeriveSealingKey(stored)
	if slices.Contains(n.sealer.Previous, old) {
		return nil
	}
	n.sealer.Previous = append(n.sealer.Previous, old)
	data = append(data, old[:]...)
	return checkpoint.WriteOldKeys(n.FS, n.dirs[0], data[max(0, len(data)-maxOldKeyBytes):])
}
