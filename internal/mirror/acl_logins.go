package mirror

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/acl"
	"ottla/internal/config"
	"ottla/internal/protocol"
)

// Logins is how the brokers here find a user's principal and groups.
type Logins struct {
	// TakesTokens is set if a listener has OAUTHBEARER, and ReadsGroups if a claim gives groups.
	TakesTokens, ReadsGroups bool
	// People is nil without single sign-on.
	People *acl.People
}

// misses says why a copied ACL would not reach the users that it reaches in the source, or returns "".
// unsafe means that those users can log in here, and would pass a denial.
func (l Logins) misses(b acl.Binding, source *acl.People) (why string, unsafe bool) {
	const remedy = ". Give these brokers the source's keys ottla.sso.*"
	_, forGroup := b.Group()
	denies := b.Permission == acl.Deny && (l.TakesTokens || l.People != nil)
	switch {
	case forGroup && denies && !l.ReadsGroups:
		return "tokens have no groups here, so it would deny nothing. Give these brokers " + config.GroupsClaim, true
	case forGroup && denies && l.People == nil && source != nil: // with most providers it holds
		return "here it would miss a person whose token does not list the groups, because these brokers have no single sign-on" + remedy, false
	case b.ForPerson():
		if why := l.People.WhyNotAs(source, l.TakesTokens); why != "" {
			return "it would miss that person, because " + why + remedy, denies
		}
	}
	return "", false
}

// people returns nil if the source has no single sign-on, or does not tell.
func (s *source) people(ctx context.Context) (*acl.People, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	req := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}
	req.UnknownTags.Set(protocol.IdentityTag, nil)
	resp, err := req.RequestWith(ctx, s)
	if err != nil {
		return nil, fmt.Errorf("ACLs are not copied: %w", s.unreachable(err))
	}
	var who acl.Identity
	if text, found := protocol.Tag(&resp.UnknownTags, protocol.IdentityTag); found {
		err = json.Unmarshal(text, &who)
	}
	return who.People, err
}
