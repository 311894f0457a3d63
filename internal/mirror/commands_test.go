package mirror

import (
	"strings"
	"testing"

	"ottla/internal/config"
	"ottla/internal/metadata"
	"ottla/internal/mirror/link"
	"ottla/internal/service"
)

// The commands of the releases 0.5.0 to 0.7.0 know such a refusal only by these words.
func TestRefusalsOfAnEarlierReleaseKeepTheirWords(t *testing.T) {
	v := topicView(t, config.Held, note{}).with(t, &metadata.RegisterBrokerRecord{BrokerID: 1}, &metadata.RegisterBrokerRecord{BrokerID: 2})
	s := &Service{host: service.Host{Router: &service.Router{Image: func() *metadata.Image { return v.img }}}}
	for _, c := range []struct {
		err   error
		words string
	}{
		{s.do(t.Context(), &link.Command{Name: "m", Action: "unknown"}, nil), "does not know the command"},
		{s.do(t.Context(), &link.Command{Name: "m", Action: link.Truncate, DryRun: true}, nil), "upgrade it first"},
		{new(mirror).truncate(t.Context(), v, new(link.Command), nil), "upgrade it first"},
		{errEarlierController, "upgrade it first"},
	} {
		if r := link.Failure(c.err); !r.EarlierRelease || !strings.Contains(r.Error, c.words) {
			t.Errorf("%+v lacks the field, or the words %q", r, c.words)
		}
	}
}
