package deadletter

// largeBytes is the size from which a writer composes one letter at a time. A letter is a copy of its decompressed
// record, and maxBatches of the largest ones could exceed the broker's memory.
const largeBytes = 16 << 20

// claimLarge returns nil if the caller may compose a large letter, and must then call releaseLarge. Otherwise it
// returns a channel that closes when it is worth trying again. It does not wait, because its caller holds the node's
// turn to decompress, which the write of the other letter may need.
func (w *Writer) claimLarge() (busy <-chan struct{}) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.large != nil {
		return w.large
	}
	w.large = make(chan struct{})
	return nil
}

func (w *Writer) releaseLarge() {
	w.mu.Lock()
	defer w.mu.Unlock()
	close(w.large)
	w.large = nil
}
