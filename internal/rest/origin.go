package rest

import (
	"net/http"
	"net/url"
	"strings"
)

var (
	errOrigin   = forbidden.errorf("a web page of another origin may not send this request")
	crossOrigin = http.NewCrossOriginProtection()
)

func checkOrigin(r *http.Request) error {
	if crossOrigin.Check(r) != nil {
		return errOrigin
	}
	return nil
}

// changesState guards a GET like a POST. Over plain HTTP to another machine, a browser
// sends a GET with neither Sec-Fetch-Site nor Origin. Then its Referer must prove the origin.
func changesState(serve func(*call) (any, error)) func(*call) (any, error) {
	return func(c *call) (any, error) {
		r := *c.r
		r.Method = http.MethodPost
		if err := checkOrigin(&r); err != nil {
			return nil, err
		}
		browser := strings.HasPrefix(r.UserAgent(), "Mozilla/") && r.Header["Accept-Language"] != nil
		if browser && r.Header.Get("Sec-Fetch-Site") == "" {
			if page, err := url.Parse(r.Referer()); err != nil || page.Host != r.Host {
				return nil, errOrigin
			}
		}
		return serve(c)
	}
}
