package server

import (
	"testing"
	"testing/synctest"
	"time"

	"ottla/internal/acl"
	"ottla/internal/api"
	"ottla/internal/config"
	"ottla/internal/metadata"
	"ottla/internal/quota"
)

func TestLoginBeyondTheQuotaOfConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newSecureTest(t, "SASL_PLAINTEXT")
		x.options.Handler = &api.Handler{Authorizer: &acl.Authorizer{SuperUsers: []string{"User:b"}}}
		x.options.Quotas = quota.New(func() *config.Broker { return x.options.Config }, func() time.Duration { return 0 })
		limit := &metadata.ClientQuotaRecord{Entity: []metadata.QuotaEntity{{EntityType: "user"}}, Key: quota.ConnectionsKey, Value: 1}
		image, delta, err := metadata.Empty().Apply([]metadata.Message{limit}, 1, 1)
		if err != nil {
			t.Fatal(err)
		}
		x.options.Quotas.Follow(image, delta)
		logIn := func(c *client, user, want string) *client {
			t.Helper()
			c.say("hello:PLAIN")
			if got := c.say("auth:/" + user + "/p"); got != want {
				t.Fatalf("%s gets %s, want %s", user, got, want)
			}
			synctest.Wait()
			return c
		}
		first := logIn(x.connect(), "a", "60000ms")
		logIn(x.connect(), "a", "closed")
		x.expectOne("user a has 1 connections to this broker (ottla.quota.connections=1)")
		logIn(first, "a", "60000ms") // a renewal
		logIn(x.connect(), "b", "60000ms")
		logIn(x.connect(), "b", "60000ms")
		first.nc.Close()
		synctest.Wait()
		logIn(x.connect(), "a", "60000ms")
	})
}
