package api

import (
	"errors"
	"fmt"
)

// Code is an error_code. Its first three digits are the HTTP status.
type Code int

// The codes on which clients branch.
const (
	BadRequest            Code = 400
	Forbidden             Code = 40301
	NoRoute               Code = 404
	SubjectNotFound       Code = 40401
	VersionNotFound       Code = 40402
	SchemaNotFound        Code = 40403
	SubjectSoftDeleted    Code = 40404
	SubjectNotSoftDeleted Code = 40405
	VersionSoftDeleted    Code = 40406
	VersionNotSoftDeleted Code = 40407
	LevelNotConfigured    Code = 40408
	ModeNotConfigured     Code = 40409
	MethodNotAllowed      Code = 405
	Incompatible          Code = 40901
	Unprocessable         Code = 422
	InvalidSchema         Code = 42201
	InvalidVersion        Code = 42202
	InvalidLevel          Code = 42203
	InvalidMode           Code = 42204
	NotPermitted          Code = 42205
	ReferenceExists       Code = 42206
	InvalidSubject        Code = 42208
	SchemaTooLarge        Code = 42209
	InvalidRuleSet        Code = 42210
	ContextNotEmpty       Code = 42211
	Overloaded            Code = 42901
	StoreError            Code = 50001
	// Timeout and ForwardingFailed leave open whether a change takes effect.
	Timeout          Code = 50002
	ForwardingFailed Code = 50003
	// NoCoordinator says that nothing was changed.
	NoCoordinator Code = 50004
)

// Status returns the HTTP status of a code.
func (c Code) Status() int {
	if c >= 10_000 {
		return int(c) / 100
	}
	return int(c)
}

// Error is the body of a response that reports a failure.
type Error struct {
	Code    Code   `json:"error_code"`
	Message string `json:"message"`
}

func (e *Error) Error() string { return e.Message }

// Errorf returns an *Error.
func Errorf(code Code, format string, args ...any) error {
	return &Error{code, fmt.Sprintf(format, args...)}
}

// CodeOf returns the code of the *Error that err wraps, or 0.
func CodeOf(err error) Code {
	if e, ok := errors.AsType[*Error](err); ok {
		return e.Code
	}
	return 0
}
