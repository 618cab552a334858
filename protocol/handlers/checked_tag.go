package handlers

import "ottla/log"

// keepIntact shortens the range of a checked read, so that it ends before the first corrupt batch. If
// that is the first batch, it releases the range and fails. A fetch with protocol.FetchCheckedTag uses it.
func keepIntact(out *log.ReadResult) error {
	var batches log.Batches
	batches.Start(out)
	defer batches.Close()
	for size := 0; ; size += len(batches.Bytes) {
		more, err := batches.Next()
		switch {
		case more:
			continue
		case err == nil:
			return nil
		case size == 0:
			out.Range.Source.Release()
			out.Range = log.Range{}
			return err
		}
		out.Range.Size, out.Range.Next, out.Partial = size, batches.Header.NextOffset(), true
		return nil
	}
}
