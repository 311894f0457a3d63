package objstore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"strings"

	"github.com/minio/minio-go/v7/pkg/credentials"

	"ottla/internal/config"
)

// Key is a key of AWS. Token is empty unless it expires.
type Key struct{ ID, Secret, Token string }

// Identity says how the login of a mirror gets its keys. All of it comes from whoever has created the mirror.
type Identity struct {
	// Key is zero for the node's own identity.
	Key Key
	// RoleARN is assumed with that, unless it is empty. Region is that of the token service.
	RoleARN, ExternalID, Region string
}

var validRegion = regexp.MustCompile(`^[a-z]+(-[a-z]+)+-[0-9]+$`)

// Keys returns a function that renews the keys of an identity before they expire, until open ends. It makes no request itself.
func (id Identity) Keys(open context.Context, cfg config.MirrorAWS, o Options) (func() (Key, error), error) {
	if id.Region = cmp.Or(id.Region, "us-east-1"); !validRegion.MatchString(id.Region) { // it becomes part of a host's name
		return nil, fmt.Errorf("%.40q is no region of AWS", id.Region)
	}
	transport, err := newTransport("", o)
	if err != nil {
		return nil, err
	}
	transport.DisableKeepAlives = true // so nothing must be closed
	client := &http.Client{Transport: transport}
	creds := credentials.NewStaticV4(id.Key.ID, id.Key.Secret, id.Key.Token)
	if id.Key == (Key{}) {
		if creds, err = ownIdentity(open, cfg, id.Region, client, o); err != nil {
			return nil, err
		}
	}
	if id.RoleARN != "" {
		creds = credentials.New(&role{
			open: open, setting: fmt.Sprintf("awsRoleArn=%.200s", id.RoleARN), remedy: "check that the role trusts the key, and that the key may call sts:AssumeRole",
			Provider: &assumedRole{source: creds, STSAssumeRole: credentials.STSAssumeRole{
				STSEndpoint: cmp.Or(cfg.RoleEndpoint, amazon("sts", id.Region)),
				Options:     credentials.STSAssumeRoleOptions{RoleARN: id.RoleARN, ExternalID: id.ExternalID, RoleSessionName: "ottla-mirror", Location: id.Region},
			}},
		})
	}
	return func() (Key, error) {
		value, err := creds.GetWithContext(&credentials.CredContext{Client: client, Context: open})
		return Key{value.AccessKeyID, value.SecretAccessKey, value.SessionToken}, err
	}, nil
}

// ownIdentity returns the one source that the node's operator has allowed.
func ownIdentity(open context.Context, cfg config.MirrorAWS, region string, client *http.Client, o Options) (*credentials.Credentials, error) {
	variable := func(name string) string { return strings.TrimSpace(string(cfg.Variables[name])) }
	setting, endpoint := config.MirrorCredentials+"="+cfg.Credentials, strings.TrimSuffix(cfg.CredentialsEndpoint, "/")
	tokenFile, roleARN := variable("AWS_WEB_IDENTITY_TOKEN_FILE"), variable("AWS_ROLE_ARN")
	r := &role{open: open, setting: setting, remedy: "check that this machine may assume the role, and " + config.MirrorCredentials + ".endpoint"}
	switch cfg.Credentials {
	case "web-identity":
		if tokenFile == "" || roleARN == "" {
			return nil, errors.New(setting + " needs the variables AWS_WEB_IDENTITY_TOKEN_FILE and AWS_ROLE_ARN")
		}
		r.Provider = webIdentity(cmp.Or(endpoint, amazon("sts", region)), roleARN, tokenFile, o.FS)
	case "instance-role":
		if tokenFile != "" { // the library would use it
			return nil, errors.New(setting + " conflicts with the variable AWS_WEB_IDENTITY_TOKEN_FILE: remove it, or choose web-identity")
		}
		r.Provider = &credentials.IAM{Endpoint: endpoint, Client: client}
	default:
		return nil, errors.New("it has no key of AWS, and the brokers do not lend their own identity. " +
			"Give the key as sasl.username and sasl.password, or start all brokers with " + config.MirrorCredentials)
	}
	return credentials.New(r), nil
}
