package typed

import "fmt"

// RangeError says that a column cannot hold a well-formed number.
type RangeError string

func (e RangeError) Error() string { return string(e) }

// OutOfRange formats a RangeError.
func OutOfRange(format string, args ...any) error { return RangeError(fmt.Sprintf(format, args...)) }
