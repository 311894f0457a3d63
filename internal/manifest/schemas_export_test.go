package manifest

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strconv"
	"testing"

	"github.com/twmb/franz-go/pkg/sr"
)

func TestListThatIsCutShortIsNotUsed(t *testing.T) {
	stored := []sr.SubjectSchema{{Subject: "a", Version: 1}, {Subject: "a", Version: 2}, {Subject: "a", Version: 3}}
	for most, want := range map[int]int{2: 0, 3: 3} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			offset, _ := strconv.Atoi(r.FormValue("offset"))
			if err := json.NewEncoder(w).Encode(stored[offset:min(len(stored), offset+most)]); err != nil {
				t.Error(err)
			}
		}))
		registry, err := sr.NewClient(sr.URLs(server.URL))
		if err != nil {
			t.Fatal(err)
		}
		if got := listVersions(t.Context(), registry)["a"]; len(got) != want {
			t.Errorf("from a registry that lists %d at once, %d versions are used, want %d", most, len(got), want)
		}
		server.Close()
	}
}
