package security

import (
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// slowUserinfo is a provider whose userinfo endpoint takes a second.
type slowUserinfo struct{}

func (slowUserinfo) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	w.Header().Set("Content-Type", "application/json")
	if r.URL.Path != "/userinfo" {
		w.WriteString(`{"issuer": "http://idp", "userinfo_endpoint": "http://idp/userinfo"}`)
		return w.Result(), nil
	}
	select {
	case <-time.After(time.Second):
		w.WriteString(`{"sub": "ann"}`)
		return w.Result(), nil
	case <-r.Context().Done():
		return nil, r.Context().Err()
	}
}

func TestOverloadedUserinfoStillAnswers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const seconds, perSecond = 30, 3 * maxUserinfoCalls
		o := &SSO{Now: time.Now, HTTP: &http.Client{Transport: slowUserinfo{}}}
		o.Issuer, o.userinfo.calls = "http://idp", make(chan struct{}, maxUserinfoCalls)
		var answered atomic.Int64
		var logins sync.WaitGroup
		for range seconds * perSecond {
			time.Sleep(time.Second / perSecond)
			logins.Go(func() {
				if _, err := o.askUserinfo(t.Context(), "token"); err == nil {
					answered.Add(1)
				}
			})
		}
		logins.Wait()
		if n := answered.Load(); n < seconds*maxUserinfoCalls {
			t.Errorf("%d calls were answered", n)
		}
	})
}
