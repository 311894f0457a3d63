package console

import (
	"bytes"
	"net/http"
	"strings"

	g "maragu.dev/gomponents"

	"ottla/internal/security"
)

// A proxy may offer the console below a path prefix. It removes the prefix from a request
// and names it in this header. The rest of the package knows only URLs that begin with Path.
//
// Any caller may send the header, because it changes only that caller's response, which no cache may store.
const prefixHeader = "X-Forwarded-Prefix"

// prefixOf needs a request that has passed protect.
func prefixOf(r *http.Request) string { return strings.TrimSuffix(r.Header.Get(prefixHeader), "/") }

// acceptPrefix answers a request whose prefix could lead to another site or end an attribute.
func acceptPrefix(w http.ResponseWriter, r *http.Request) bool {
	err := security.CheckPathPrefix(prefixOf(r))
	if err != nil {
		http.Error(w, prefixHeader+": "+err.Error(), http.StatusBadRequest)
	}
	return err == nil
}

// urlAttributes are all in which html.go puts a URL for the browser.
var urlAttributes = []string{"href", "src", "action", "hx-get", "data-url", "data-renew"}

// render returns HTML whose URLs have the prefix of a request. No text or value can look like
// an attribute, because its quotes are escaped.
func render(r *http.Request, content g.Node) ([]byte, error) {
	var out bytes.Buffer
	err := content.Render(&out)
	html := out.Bytes()
	if prefix := prefixOf(r); prefix != "" {
		for _, name := range urlAttributes {
			start := " " + name + `="`
			html = bytes.ReplaceAll(html, []byte(start+Path), []byte(start+prefix+Path))
		}
	}
	return html, err
}

// redirect takes a URL that begins with Path.
func redirect(w http.ResponseWriter, r *http.Request, url string) {
	http.Redirect(w, r, prefixOf(r)+url, http.StatusSeeOther)
}

// BarePath is Path without its last slash. The server must register the handler Home for it. Otherwise http.ServeMux
// would redirect to Path by itself, and leave out the prefix of a reverse proxy.
const BarePath = "/console"

// Home returns a handler that sends a browser to the first page.
func Home() http.Handler {
	return protect(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		http.Redirect(w, r, prefixOf(r)+Path, http.StatusFound)
	}))
}
