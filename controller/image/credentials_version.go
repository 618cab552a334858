package image

// ScramVersion returns a comparable value. Images that return equal values have the same credentials.
func (i *Image) ScramVersion() any { return i.scram.shards }
