package mirror

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/acl"
	"ottla/internal/config"
	"ottla/internal/protocol"
)

// Logins is how the brokers here find a user's principal and groups.
type Logins struct {
	// TakesTokens is set if a listener has OAUTHBEARER.
	TakesTokens bool
	GroupsClaim string
	// People is nil without single sign-on.
	People *acl.People
}

// misses says why a copied ACL would not reach the users that it reaches in the source, or returns "".
// unsafe means that those users can log in here, and would pass a denial.
func (l Logins) misses(b acl.Binding, source *acl.Identity) (why string, unsafe bool) {
	const remedy = ". Give these brokers the source's keys ottla.sso.*"
	_, forGroup := b.Group()
	denies := b.Permission == acl.Deny && (l.TakesTokens || l.People != nil)
	// Another provider may need other settings.
	sameProvider := source.People != nil && (l.People == nil || l.People.Issuer == source.People.Issuer)
	switch {
	case forGroup && denies && l.GroupsClaim == "":
		return "tokens have no groups here, so it would deny nothing. Give these brokers " + config.GroupsClaim, true
	case forGroup && denies && source.GroupsClaim != "" && source.GroupsClaim != l.GroupsClaim:
		return fmt.Sprintf("it may deny nothing, because %s is %s here and %.100s in the source. Give these brokers the source's claim",
			config.GroupsClaim, l.GroupsClaim, source.GroupsClaim), sameProvider
	case forGroup && denies && l.People == nil && source.People != nil: // with most providers it holds
		return "here it would miss a person whose token does not list the groups, because these brokers have no single sign-on" + remedy, false
	case forGroup && denies && sameProvider && len(l.People.GroupsSources) > 0 && !slices.Equal(l.People.GroupsSources, source.People.GroupsSources):
		return "it would miss a person whose groups are unknown in the source, because " + config.SSOGroupsSources + " differs" + remedy, true
	case b.ForPerson():
		if why := l.People.WhyNotAs(source.People, l.TakesTokens); why != "" {
			return "it would miss that person, because " + why + remedy, denies
		}
	}
	return "", false
}

// identity has the source's settings for logins. It is empty if the source does not tell.
func (s *source) identity(ctx context.Context) (who acl.Identity, _ error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	req := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}
	req.UnknownTags.Set(protocol.IdentityTag, nil)
	resp, err := req.RequestWith(ctx, s)
	if err != nil {
		return who, fmt.Errorf("ACLs are not copied: %w", s.unreachable(err))
	}
	if text, found := protocol.Tag(&resp.UnknownTags, protocol.IdentityTag); found {
		err = json.Unmarshal(text, &who)
	}
	return who, err
}
