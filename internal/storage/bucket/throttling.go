package bucket

import (
	"math/rand/v2"
	"net/http"
	"slices"
	"strconv"
	"time"
)

// throttlePatience is how long a call repeats a request that is throttled. The services throttle for seconds at a
// time while they split a busy range of keys.
const throttlePatience = 30 * time.Second

// throttleCodes ask the client to slow down, whatever the HTTP status. The last two are Azure's.
var throttleCodes = []string{
	"SlowDown", "SlowDownRead", "SlowDownWrite", "Throttling", "ThrottlingException", "ThrottledException",
	"RequestThrottled", "RequestThrottledException", "RequestLimitExceeded", "BandwidthLimitExceeded",
	"LimitExceededException", "TooManyRequests", "TooManyRequestsException", "PriorRequestNotComplete",
	"KMS.ThrottlingException", "ServerBusy", "OperationTimedOut",
}

func isThrottleCode(code string) bool { return slices.Contains(throttleCodes, code) }

// noteFailure records what a failed response says about the next attempt. retryAfter is its Retry-After header.
func (a *attempt) noteFailure(status int, code, retryAfter string) {
	a.status = status
	a.throttled = status == http.StatusTooManyRequests || status == http.StatusServiceUnavailable || isThrottleCode(code)
	if seconds, err := strconv.ParseUint(retryAfter, 10, 31); err == nil {
		a.retryAfter = time.Duration(seconds) * time.Second
	} else if at, err := http.ParseTime(retryAfter); err == nil {
		a.retryAfter = time.Until(at)
	}
	if status == http.StatusTooManyRequests {
		a.retryAfter = max(a.retryAfter, googleWriteInterval+rand.N(googleWriteInterval))
	}
	a.retryAfter = min(a.retryAfter, throttlePatience)
}
