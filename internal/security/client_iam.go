package security

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/aws"
)

// MSKIAM is the mechanism of Amazon's MSK. Only clients have it.
const MSKIAM = "AWS_MSK_IAM"

// IAMLogin has the options of Amazon's IAMLoginModule. Each may be empty.
type IAMLogin struct {
	KeyID, Secret, Token        string
	RoleARN, ExternalID, Region string
}

// IAMKeys returns the current key of a login.
type IAMKeys func() (aws.Auth, error)

// iamOptions are those that are read, or have no bearing on who logs in.
var iamOptions = []string{
	"username", "password", "awsRoleAccessKeyId", "awsRoleSecretAccessKey", "awsRoleSessionToken", "awsRoleArn", "awsRoleExternalId", "awsStsRegion",
	"awsRoleSessionName", "awsDebugCreds", "awsMaxRetries", "awsMaxBackOffTimeMs",
}

func iamMechanism(options map[string]string, env Env) (sasl.Mechanism, error) {
	for _, name := range slices.Sorted(maps.Keys(options)) {
		if !slices.Contains(iamOptions, name) {
			return nil, fmt.Errorf("%s has no option %.40s here: give a key as sasl.username and sasl.password, and a role as awsRoleArn", MSKIAM, name)
		}
	}
	login := IAMLogin{
		KeyID: cmp.Or(options["username"], options["awsRoleAccessKeyId"]), Secret: cmp.Or(options["password"], options["awsRoleSecretAccessKey"]),
		Token: options["awsRoleSessionToken"], RoleARN: options["awsRoleArn"], ExternalID: options["awsRoleExternalId"], Region: options["awsStsRegion"],
	}
	if (login.KeyID == "") != (login.Secret == "") || login.KeyID == "" && login.Token != "" {
		return nil, errors.New(MSKIAM + " needs both the id of a key and its secret, as sasl.username and sasl.password")
	}
	keys, err := IAMKeys(login.fixedKey), error(nil)
	if env.IAM != nil {
		keys, err = env.IAM(login)
	}
	return aws.ManagedStreamingIAM(func(context.Context) (aws.Auth, error) { return keys() }), err
}

// fixedKey fails only when it is used, because a command also checks the logins that it passes to a mirror.
func (l IAMLogin) fixedKey() (aws.Auth, error) {
	if l.KeyID == "" || l.RoleARN != "" {
		return aws.Auth{}, errors.New("a command logs in by " + MSKIAM + " only with a key in sasl.username and sasl.password, and assumes no role")
	}
	return aws.Auth{AccessKey: l.KeyID, SecretKey: l.Secret, SessionToken: l.Token}, nil
}
