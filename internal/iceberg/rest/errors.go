package rest

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
)

// apiError is the ErrorModel of Iceberg's REST API.
type apiError struct {
	Message string `json:"message"`
	Type    string `json:"type"`
	Code    int    `json:"code"`
}

func (e *apiError) Error() string { return e.Message }

func errorf(status int, format string, args ...any) error {
	return &apiError{fmt.Sprintf(format, args...), exceptionOf(status), status}
}

func notFound(exception, format string, args ...any) error {
	return &apiError{fmt.Sprintf(format, args...), exception, http.StatusNotFound}
}

func exceptionOf(status int) string {
	switch status {
	case http.StatusUnauthorized:
		return "NotAuthorizedException"
	case http.StatusForbidden:
		return "ForbiddenException"
	case http.StatusNotFound:
		return "NotFoundException"
	case http.StatusServiceUnavailable, http.StatusTooManyRequests:
		return "ServiceUnavailableException"
	}
	return "BadRequestException"
}

// asAPIError takes any other error for a failure of the server.
func asAPIError(err error) *apiError {
	if e, ok := errors.AsType[*apiError](err); ok {
		return e
	}
	return &apiError{err.Error(), "ServiceFailureException", http.StatusInternalServerError}
}

// Refuse answers with an error in Iceberg's form.
func Refuse(w http.ResponseWriter, status int, message string) {
	writeError(w, errorf(status, "%s", message))
}

func writeError(w http.ResponseWriter, err error) {
	e := asAPIError(err)
	writeJSON(w, e.Code, object{"error": e})
}

type object = map[string]any

func writeJSON(w http.ResponseWriter, status int, body object) {
	w.Header().Set("Content-Type", "application/json")
	if status != http.StatusOK {
		w.Header().Set("Connection", "close") // the server must not wait for the body of a refused request
	}
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(body) // fails only if the client has gone
}
