package console

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"ottla/internal/console/sso"
	"ottla/internal/httpserver"
)

const (
	ssoPath      = loginPath + "/sso"
	callbackPath = loginPath + "/callback"
	// attemptLifetime is how long a person may take on the provider's pages.
	attemptLifetime = 15 * time.Minute
	// maxNextBytes fits a cookie of 4 KiB although escaping can triple the size.
	maxNextBytes = 1200
)

// withSSO makes a handler from a step of single sign-on. If the step fails, the login page says so.
func withSSO(step handler) handler {
	return func(r *request) error {
		if r.console.SSO == nil || !r.mayCarryCredentials() {
			return showLogin(r)
		}
		err := step(r)
		if err == nil {
			return nil
		}
		r.auditSSO("", err)
		shown, isForVisitor := errors.AsType[*problem](err)
		switch {
		case isForVisitor:
			r.problem = shown
		case errors.Is(err, sso.ErrUnavailable):
			r.problem = newProblem(http.StatusBadGateway, "Single sign-on is unavailable", asSentence(err.Error()), "")
		default:
			r.problem = ssoFailed("The identity provider's answer was not accepted. The node's audit log has the cause.")
		}
		return showLogin(r)
	}
}

func ssoFailed(text string) *problem {
	return newProblem(http.StatusUnauthorized, "Login failed", text, "")
}

func (r *request) auditSSO(user string, err error) {
	r.console.Audit.LoginFailed(httpserver.Client(r.http.RemoteAddr), "OIDC", user, err.Error())
}

// beginSSO sends the browser to the provider. A link leads here, because the content security policy lets no form
// redirect to another site.
func beginSSO(r *request) error {
	// A link has no Origin header. A caller that forges these affects only its own login.
	r.proxyEndsTLS = strings.HasPrefix(r.http.Referer(), "https://"+r.http.Host+"/") ||
		r.http.Header.Get("X-Forwarded-Proto") == "https"
	attempt := r.ssoAttempt(rand.Text())
	target, err := r.console.SSO.Begin(attempt)
	if err != nil {
		return err
	}
	kept := url.Values{"secret": {attempt.Secret}}
	if next := r.arg("next"); len(next) <= maxNextBytes {
		kept.Set("next", next)
	}
	if r.proxyEndsTLS {
		kept.Set("proxy", "https")
	}
	r.setCookie("sso", kept.Encode(), attemptLifetime) // SameSite=Lax lets it come back with the provider's redirect
	http.Redirect(r.w, r.http, target, http.StatusSeeOther)
	return nil
}

func (r *request) ssoAttempt(secret string) sso.Attempt {
	callback := url.URL{Scheme: "http", Host: r.http.Host, Path: callbackPath}
	if r.http.TLS != nil || r.proxyEndsTLS {
		callback.Scheme = "https"
	}
	return sso.Attempt{Secret: secret, RedirectURL: callback.String()}
}

// finishSSO takes the provider's response. Nothing of it is used or shown unless it has the state of the cookie.
func finishSSO(r *request) error {
	kept, err := url.ParseQuery(r.cookie("sso"))
	r.proxyEndsTLS = kept.Has("proxy")
	attempt := r.ssoAttempt(kept.Get("secret"))
	if err != nil || !attempt.HasState(r.arg("state")) {
		return ssoFailed("This login has expired, or it was not the latest one that this browser began. Try again.")
	}
	r.setCookie("sso", "", -time.Second)
	r.query.Set("next", kept.Get("next"))
	if code := r.arg("error"); code != "" {
		return ssoFailed(fmt.Sprintf("The identity provider answered %.60s. %.300s", code, r.arg("error_description")))
	}
	ctx, cancel := context.WithTimeout(r.ctx, requestTimeout)
	defer cancel()
	session, err := r.console.SSO.Finish(ctx, attempt, r.arg("code"), r.caller.Address)
	if err != nil {
		return err
	}
	user, err := session.User()
	if err != nil {
		return err
	}
	r.startSession(Login{Principal: user, sso: session})
	return nil
}

// resumeSSO gives the request the user's current groups, or ends the session and reports false.
func (r *request) resumeSSO(session *sso.Session) bool {
	user, err := session.User()
	if err != nil {
		r.console.sessions.remove(r.cookie("session"))
		if !errors.Is(err, sso.ErrExpired) {
			r.auditSSO(user.Name, err)
		}
		return false
	}
	r.caller.Principal, r.session = user, true
	r.revoked = func() bool { // a download or a job keeps the groups with which it has begun
		current, err := session.User()
		return err != nil || current != user
	}
	return true
}
