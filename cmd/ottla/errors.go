package main

import (
	"errors"
)

// joinEach joins the errors of the responses to one request.
func joinEach[R any](responses []R, errorOf func(R) error) error {
	var failed []error
	for _, r := range responses {
		failed = append(failed, errorOf(r))
	}
	return errors.Join(failed...)
}
