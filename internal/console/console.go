// Package console shows a Kafka cluster in a browser.
//
// Pages and actions call package client as the user, so the cluster checks the
// user's rights as it does for any client. The command line below a panel is a hint
// for the reader; nothing runs it.
//
// Rejected: reading the node's memory. It would be faster, but it would need a
// second implementation of every right, and would not work with Apache Kafka.
//
// Start reading at pages (pages.go) and actions (actions.go). snapshot.go has the
// metrics of all topics and groups, message_pages.go the browser of records. rights.go
// and prune.go leave out what a user has no right to use.
package console

import (
	"context"
	"net/http"
	"net/netip"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/acl"
	"ottla/internal/budgets"
	"ottla/internal/client"
	"ottla/internal/security"
	"ottla/internal/sso"
)

// Path is the prefix of all URLs of the console.
const Path = "/console/"

// Options are the dependencies and settings of a console.
type Options struct {
	// Connect returns the cluster as a user may see it.
	Connect func(User) client.Cluster
	// Login checks a password, or a bearer token if name is empty.
	// Without Login and SSO there is no login.
	Login func(ctx context.Context, from netip.Addr, name, secret string) (security.Identity, error)
	// SSO, if set, offers single sign-on.
	SSO *sso.Options
	// Stamp returns a value that changes with a user's password, which ends the user's
	// sessions. Login needs it.
	Stamp func(name string) string
	// Internal decodes a record of an internal topic to values for encoding/json. It
	// returns nil for a key or value that it does not know.
	Internal func(*kgo.Record) (key, value any)
	// Node is the node that serves the console; nil if it runs alone.
	Node Node
	// Incomplete returns why all pages lack a part of the cluster, if they do. It may be nil.
	Incomplete func() error
	// ReadOnly refuses all actions.
	ReadOnly bool
	// Masked are the names of fields and headers whose values are hidden. Case does
	// not matter.
	Masked []string
}

// User is who looks at the console. All that decides rights is in it, so it is the key of what is cached.
type User struct {
	// Principal is such as User:alice; empty without a login.
	Principal string
	Groups    acl.Groups
	Addr      netip.Addr
	// Token stands for Principal and Groups in a console that runs alone with single sign-on.
	Token string
}

// Node has what Kafka's protocol cannot ask for. A method returns an error if
// the user may not see the result.
type Node interface {
	// May tells whether the user has a right, without an entry in the audit log.
	May(User, acl.Operation, Resource) bool
	// History returns the node's load in the last hour, oldest first.
	History(User) ([]Sample, error)
	// Clients returns the open connections.
	Clients(User) ([]Connections, error)
	// Disks returns the work of the node's disks.
	Disks(User) ([]Disk, error)
	// Budgets returns the use of the node's limits.
	Budgets(User) ([]budgets.Status, error)
	// Log returns the last lines of the node's log.
	Log(User) (string, error)
}

// Connections counts the open connections that are alike.
type Connections struct {
	Software, Version, ClientID, Principal, Address, Listener string
	Count                                                     int
}

// Sample is the load of a node since the sample before.
type Sample struct {
	At                           time.Time
	BytesIn, BytesOut, RecordsIn float64 // per second
	ProduceP50, ProduceP99       time.Duration
	FlushP50, FlushP99           time.Duration
}

// console holds no client and runs no goroutine between requests.
type console struct {
	Options
	sessions  sessions
	people    *sso.Sessions // nil without SSO
	snapshots snapshots
	writers   client.Throttles
	// readers has a slot for each search, download and live tail.
	readers chan struct{}
	// redriving has one slot. The second request of a double click would abort the transaction of
	// the first, and readers without read_committed would get the copies of both.
	redriving chan struct{}
}

const (
	maxReaders   = 8
	maxFormBytes = 2 << 20
	// pageTimeout bounds all requests to the cluster for one page or action.
	pageTimeout = 30 * time.Second
	// requestTimeout bounds those for one panel.
	requestTimeout = 10 * time.Second
	// The range of the time between two reloads of a page.
	minPause, maxPause = 5 * time.Second, 30 * time.Second
	// policy allows only the console's own scripts and styles, and no frames.
	policy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
		"form-action 'self'; base-uri 'none'; frame-ancestors 'none'"
)

// New returns the handler of all paths below Path. The caller checks the Host
// header.
func New(o Options) http.Handler {
	c := &console{Options: o, readers: make(chan struct{}, maxReaders), redriving: make(chan struct{}, 1)}
	mux := http.NewServeMux()
	mux.HandleFunc("GET "+Path+"static/{name...}", serveStatic)
	for _, p := range pages {
		mux.Handle("GET "+Path+p.path, c.visit(func(v *visit) { v.show(p.section, p.fill) }))
	}
	for name, a := range actions {
		mux.Handle("POST "+Path+"do/"+name, c.visit(func(v *visit) { v.show("", func(v *visit) { v.act(name, a) }) }))
	}
	mux.Handle("GET "+Path+"tail", c.visit(whileLoggedIn((*visit).tail)))
	mux.Handle("GET "+Path+"download", c.visit(whileLoggedIn((*visit).download)))
	if o.Login != nil {
		mux.HandleFunc("POST "+Path+"login", c.login)
	}
	origins := http.NewCrossOriginProtection()
	if o.SSO != nil {
		c.routeSSO(mux, origins)
	}
	if o.Login != nil || o.SSO != nil {
		mux.HandleFunc("POST "+Path+"logout", c.logout)
	}
	return origins.Handler(http.MaxBytesHandler(protect(mux), maxFormBytes))
}

// protect sets the headers that tell a browser what a page may do, and checks the path prefix.
func protect(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		h := w.Header()
		h.Set("Content-Security-Policy", policy)
		h.Set("X-Content-Type-Options", "nosniff")
		h.Set("Referrer-Policy", "same-origin")
		h.Set("Cache-Control", "no-store")
		if acceptPrefix(w, r) {
			next.ServeHTTP(w, r)
		}
	})
}

// visit is one request of a known user.
type visit struct {
	*console
	visitor
	ctx     context.Context
	w       http.ResponseWriter
	r       *http.Request
	cluster client.Cluster
	// name is the topic, group, broker or subject that the request is about.
	name string
	page page
	// operations has the answers of operationsOn.
	operations map[Resource]acl.Operations
	// eventMu guards w after startEvents.
	eventMu sync.Mutex
}

// visit calls serve for a user who is logged in, and shows the login otherwise.
func (c *console) visit(serve func(*visit)) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		who, err := c.identify(w, r)
		if err != nil {
			c.askForLogin(w, r, err)
			return
		}
		if err := r.ParseForm(); err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		serve(&visit{console: c, ctx: r.Context(), w: w, r: r, visitor: who, cluster: c.Connect(who.user), name: r.Form.Get("name")})
	})
}

// show lets fill add the panels of a page, and sends it.
func (v *visit) show(section string, fill func(*visit)) {
	ctx, cancel := context.WithTimeout(v.ctx, pageTimeout)
	defer cancel()
	v.ctx, v.operations = ctx, map[Resource]acl.Operations{}
	v.page = page{Title: section, Sections: sections(section), Principal: v.shownAs, RenewIn: v.renewIn, ReadOnly: v.ReadOnly, status: http.StatusOK}
	began := time.Now()
	if v.Incomplete != nil {
		if err := v.Incomplete(); err != nil {
			v.add("", err)
		}
	}
	if n := needOf(v.r.URL.Path); n.named() || v.may(n) { // the cluster refuses a topic or a group itself, and audits that
		fill(v)
	} else {
		v.sayMissing("This page", n)
	}
	v.prune()
	v.page.Pause = pauseAfter(time.Since(began)-v.page.waited, minPause)
	v.page.send(v.w, v.r)
}

// incomplete reports whether this console cannot ask some brokers, although they may run.
func (c *console) incomplete() bool { return c.Incomplete != nil && c.Incomplete() != nil }

// pauseAfter returns how long to wait before work is repeated: a hundred times what it
// took. So a viewer takes about 1 % of a processor, also in a large cluster.
func pauseAfter(took, least time.Duration) time.Duration {
	return min(max(least, 100*took), maxPause)
}
