package client

import (
	"context"
	"errors"
	"syscall"
	"time"

	"ottla/internal/base/retry"
)

// How a process is found to be gone.
const (
	redialPause = 25 * time.Millisecond
	redialTime  = 100 * time.Millisecond // of one dial
	// endingTime is how long a process may take to end, from the first of its connections to its listener.
	endingTime = time.Second
)

// Refused tells whether nobody listens at address any more: so many dials in a row are refused. Who does not answer a dial within 100 ms, or fails it otherwise, may be there.
//
// A process that was killed closes what it has open in some order, its listener last as a rule: the kernel accepts connections for it meanwhile. So one that is accepted is held until it is
// reset as well, and the next one is tried; whoever keeps it for a second lives.
func Refused(ctx context.Context, dial DialFunc, address string, times int) bool {
	ctx, cancel := context.WithTimeout(ctx, endingTime)
	defer cancel()
	for refused := 0; ; {
		switch err := redial(ctx, dial, address); {
		case errors.Is(err, syscall.ECONNREFUSED):
			refused++
		case Reset(err):
			refused = 0
		default:
			return false
		}
		if refused == times {
			return true
		}
		if !retry.Sleep(ctx, redialPause) {
			return false
		}
	}
}

// redial connects, and gives the error of that, or what ends the connection: the end of ctx at the latest.
func redial(ctx context.Context, dial DialFunc, address string) error {
	within, cancel := context.WithTimeout(ctx, redialTime)
	defer cancel()
	nc, err := dial(within, "tcp", address)
	if err != nil {
		return err
	}
	defer nc.Close()
	defer context.AfterFunc(ctx, func() { _ = nc.SetReadDeadline(time.Unix(1, 0)) })() // it can only fail on a connection that is closed
	_, err = nc.Read(make([]byte, 1))
	return err
}
