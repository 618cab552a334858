package console

import (
	"context"
	"net/http"
	"net/netip"
	"strings"
	"time"

	"ottla/internal/console/sso"
	"ottla/protocol"
)

// Users authenticates people. Its checks throttle and audit their failures.
type Users interface {
	Methods() LoginMethods
	// OfRequest returns the user of a request's Authorization header or client certificate.
	OfRequest(r *http.Request) (protocol.Principal, bool)
	LogIn(ctx context.Context, c Credentials, from netip.AddrPort) (Login, error)
	// Revoked returns a function that reports whether the user's password has been changed or deleted since.
	Revoked(user protocol.Principal) func() bool
}

// LoginMethods says what a node accepts.
type LoginMethods struct{ Password, Token, Certificate, HTTPS bool }

// Credentials holds a token, or else a user and a password.
type Credentials struct{ User, Password, Token string }

// Login is the result of a successful check of Credentials.
type Login struct {
	Principal protocol.Principal
	Expires   time.Time   // zero if the credentials do not expire
	Revoked   func() bool // reports whether the password has been changed or deleted since; may be nil

	sso *sso.Session // of a single sign-on; it has the current groups, and can end before Expires
}

const (
	loginPath         = Prefix + "login"
	maxLoginFormBytes = 64 << 10
)

// authenticate finds the request's user, and reports whether there is one.
func (r *request) authenticate() bool {
	users := r.console.Users
	if users == nil {
		return true
	}
	if r.mayCarryCredentials() {
		if login, ok := r.console.sessions.find(r.cookie("session"), time.Now()); ok {
			if login.sso != nil {
				return r.resumeSSO(login.sso)
			}
			r.caller.Principal, r.session, r.revoked = login.Principal, true, login.Revoked
			return true
		}
		if principal, ok := users.OfRequest(r.http); ok {
			r.caller.Principal, r.revoked = principal, users.Revoked(principal)
			return true
		}
	}
	return false
}

func (r *request) askToLogIn() error {
	if r.fromScript() || r.http.Header.Get("Authorization") != "" {
		return errLoggedOut
	}
	next := ""
	if r.http.Method == http.MethodGet && r.http.URL.Path != "/" {
		next = r.http.URL.RequestURI()
	}
	http.Redirect(r.w, r.http, link(loginPath, "next", next), http.StatusSeeOther)
	return nil
}

// mayCarryCredentials reports whether the network cannot read the request, or the operator accepts that.
func (r *request) mayCarryCredentials() bool {
	return r.http.TLS != nil || r.caller.Address.Addr().IsLoopback() || r.console.PlaintextLogin
}

func showLogin(r *request) error {
	if r.console.Users == nil {
		http.Redirect(r.w, r.http, "/", http.StatusSeeOther)
		return nil
	}
	form, ssoURL := link(loginPath, "next", r.arg("next")), ""
	if r.console.SSO != nil {
		ssoURL = link(ssoPath, "next", r.arg("next"))
	}
	return r.render(page{Template: "login", Title: "Log in", Data: struct {
		LoginMethods
		Exposed                    bool
		FormURL, SecureURL, SSOURL string
	}{r.console.Users.Methods(), !r.mayCarryCredentials(), form, "https://" + r.http.Host + form, ssoURL}})
}

func logIn(r *request) error {
	if r.console.Users == nil {
		return showLogin(r)
	}
	login, err := r.checkCredentials()
	if err != nil {
		r.problem = describeError(err)
		return showLogin(r)
	}
	r.startSession(login)
	return nil
}

// startSession replaces the browser's session, and sends it to the page that it had asked for.
func (r *request) startSession(login Login) {
	now := time.Now()
	if latest := now.Add(r.console.SessionLifetime); login.Expires.IsZero() || login.Expires.After(latest) {
		login.Expires = latest
	}
	r.console.sessions.remove(r.cookie("session"))
	r.setCookie("session", r.console.sessions.add(login, now), login.Expires.Sub(now))
	http.Redirect(r.w, r.http, ownPage(r.arg("next")), http.StatusSeeOther)
}

func (r *request) checkCredentials() (Login, error) {
	if !r.mayCarryCredentials() {
		return Login{}, &problem{Status: http.StatusForbidden, Title: "Login refused", Text: "A login needs HTTPS."}
	}
	if err := r.readForm(maxLoginFormBytes); err != nil {
		return Login{}, err
	}
	// The session keeps the name, which must not hold on to the memory of the whole form.
	credentials := Credentials{strings.Clone(r.field("user")), r.field("password"), strings.TrimSpace(r.field("token"))}
	login, err := r.console.Users.LogIn(r.ctx, credentials, r.caller.Address)
	if err != nil { // the cause is in the audit log, and not for someone who has not logged in
		return Login{}, &problem{Status: http.StatusUnauthorized, Title: "Login failed",
			Text: "The credentials are wrong, or there were too many failed attempts."}
	}
	return login, nil
}

// ownPage returns target if it is a page of the console, and otherwise the overview.
func ownPage(target string) string {
	path, _, _ := strings.Cut(target, "?")
	if strings.HasPrefix(path, Prefix) && strings.Trim(path, "abcdefghijklmnopqrstuvwxyz/-") == "" {
		return target
	}
	return "/"
}

func logOut(r *request) error {
	r.console.sessions.remove(r.cookie("session"))
	r.setCookie("session", "", -time.Second)
	http.Redirect(r.w, r.http, loginPath, http.StatusSeeOther)
	return nil
}
