package mirror

import (
	"github.com/twmb/franz-go/pkg/sasl/aws"

	"ottla/internal/objstore"
	"ottla/internal/security"
)

// iamKeys is security.Env.IAM. A login without a key gets the broker's identity only if Options.AWS allows that.
func (s *Service) iamKeys(l security.IAMLogin) (security.IAMKeys, error) {
	id := objstore.Identity{Key: objstore.Key{ID: l.KeyID, Secret: l.Secret, Token: l.Token}, RoleARN: l.RoleARN, ExternalID: l.ExternalID, Region: l.Region}
	current, err := id.Keys(s.closed, s.options.AWS, objstore.Options{FS: s.options.FS, Dial: s.options.Network.Dial})
	if err != nil {
		return nil, err
	}
	return func() (aws.Auth, error) {
		key, err := current()
		return aws.Auth{AccessKey: key.ID, SecretKey: key.Secret, SessionToken: key.Token, UserAgent: "ottla-mirror"}, err
	}, nil
}
