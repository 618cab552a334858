package main

import (
	"errors"

	"ottla/internal/admin"
)

// cannot describes a failed operation; see admin.Cannot.
func cannot(operation string, err error, message string) error {
	return admin.Cannot(operation, err, message)
}

// joinEach joins the errors of the responses to one request.
func joinEach[R any](responses []R, errorOf func(R) error) error {
	var failed []error
	for _, r := range responses {
		failed = append(failed, errorOf(r))
	}
	return errors.Join(failed...)
}
