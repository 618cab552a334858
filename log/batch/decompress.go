package batch

// Decompress returns data that a client has compressed outside a record batch, such as the payload
// of PushTelemetry. Errors: MESSAGE_TOO_LARGE beyond limit bytes, INVALID_RECORD for data that the
// codec cannot read, and UNSUPPORTED_COMPRESSION_TYPE.
func Decompress(data []byte, c Codec, limit int) ([]byte, error) {
	if c == None {
		return data, nil
	}
	return inflate(nil, data, c, limit)
}
