package client

import (
	"context"
	"encoding/json"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/acl"
	"ottla/internal/protocol"
)

// Identity is the caller as a broker sees it. A page that lists its ACLs must also mention HiddenACLs and AllowIfNoACL.
type Identity = acl.Identity

// WhoAmI needs no right. It returns nil if the broker does not tell, as with Apache Kafka.
func WhoAmI(ctx context.Context, cl *kgo.Client) (who *Identity, _ error) {
	req := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}
	req.UnknownTags.Set(protocol.IdentityTag, nil)
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return nil, err
	}
	if text, found := protocol.Tag(&resp.UnknownTags, protocol.IdentityTag); found {
		err = json.Unmarshal(text, &who)
	}
	return who, err
}
