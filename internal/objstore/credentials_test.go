package objstore

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"

	"ottla/internal/config"
)

// tokenService is STS as a transport, for virtual time. Without a session it hangs.
type tokenService struct {
	session  string
	requests int
}

func (s *tokenService) RoundTrip(r *http.Request) (*http.Response, error) {
	s.requests++
	if s.session == "" {
		<-r.Context().Done()
		return nil, r.Context().Err()
	}
	w := httptest.NewRecorder()
	issueSession(w, "AssumeRole", s.session, time.Hour)
	return w.Result(), nil
}

func TestKeyOutlivesAFailedRenewal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg, sts := config.Bucket{RoleARN: "writer", RoleEndpoint: "http://127.0.0.1:1"}, new(tokenService)
		creds, err := assumeRole(cfg, &network{open: t.Context()}, credentials.NewStaticV4("id", "secret", ""))
		must(t, err)
		start := time.Now()
		for _, step := range []struct {
			minute, requests int
			issues, want     string
		}{
			{0, 1, "a", "a"}, {47, 1, "", "a"}, {49, 2, "", "a"}, {50, 2, "", "a"}, {59, 3, "", "a"}, {61, 4, "", ""},
			{62, 5, "b", "b"}, {111, 6, "", "b"}, {121, 7, "c", "c"},
		} {
			time.Sleep(time.Duration(step.minute)*time.Minute - time.Since(start))
			sts.session = step.issues
			key, err := creds.GetWithContext(&credentials.CredContext{Client: &http.Client{Transport: sts}})
			if key.SessionToken != step.want || errors.Is(err, errNoCredentials) != (step.want == "") || sts.requests != step.requests {
				t.Errorf("%+v: session %q after %d requests, %v", step, key.SessionToken, sts.requests, err)
			}
		}
	})
}
