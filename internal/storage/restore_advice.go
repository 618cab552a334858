package storage

import (
	"errors"
	"fmt"
	"path/filepath"

	"ottla/internal/base/phrase"
	"ottla/internal/storage/prefix"
)

// adviseRestore adds the way back to the error of a cluster that has never had a store, and finds another cluster's.
// Most often that is its own from before its disks were lost.
func (s *Store) adviseRestore(err error) error {
	used := errors.Is(err, prefix.ErrForeign) || errors.Is(err, prefix.ErrLost)
	if !used || s.o.Image().StorageID() != "" {
		return err
	}
	data := filepath.Clean(s.o.LogDir) + "-restored"
	return restoreAdvice{fmt.Errorf("%w. If this node replaces that cluster, whose disks are lost, stop it and get the "+
		"topics back with `ottla cluster restore --from %s --data %s`; add the node's --config, and the old "+
		"cluster's --secret-file", err, phrase.ShellQuote(s.url), phrase.ShellQuote(data))}
}

// restoreAdvice marks the errors of adviseRestore.
type restoreAdvice struct{ error }

func (e restoreAdvice) Unwrap() error { return e.error }

// restoreSummary is restoreAdvice without the store's address.
var restoreSummary = prefix.ErrForeign.Error() + "; if that one has lost its disks, stop this one and run " +
	"`ottla cluster restore`, for which `ottla cluster health` has the arguments"
