package httpserver

import (
	"context"
	"crypto/tls"
	"net/http"
	"net/netip"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"ottla/internal/config"
	"ottla/internal/testkit/memnet"
	"ottla/internal/testkit/securitytest"
)

// Signing takes so long that the handshakes of a full listener wait far longer than the grace period.
func TestBurstOfSlowHandshakes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		host := memnet.New().Host("node")
		l, err := host.Listen("tcp", "node:80")
		if err != nil {
			t.Fatal(err)
		}
		pem := []byte(securitytest.NewAuthority().KeyStore("node", 99, "node"))
		certificate, err := tls.X509KeyPair(pem, pem)
		if err != nil {
			t.Fatal(err)
		}
		processor := make(chan struct{}, 1)
		o := testOptions(t, nil)
		o.Config = config.HTTP{PossibleConnections: 64}
		o.LoginFailed = func(_ netip.Addr, _ string, err error) { t.Error(err) }
		o.TLS = &tls.Config{GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
			processor <- struct{}{}
			defer func() { <-processor }()
			time.Sleep(200 * time.Millisecond)
			return &certificate, nil
		}}
		r := rig{t, Serve(l, o), host}
		defer r.Close(context.Background())
		var all sync.WaitGroup
		for range 100 {
			c := tls.Client(r.dial(""), &tls.Config{InsecureSkipVerify: true, CurvePreferences: []tls.CurveID{tls.X25519}})
			all.Go(func() {
				defer c.Close()
				r.want(c, probe, time.Minute, http.StatusOK)
			})
		}
		all.Wait()
		if len(r.Warnings(1)) != 1 {
			t.Error("health does not report the wait")
		}
	})
}
