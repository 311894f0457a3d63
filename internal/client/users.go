package client

import (
	"cmp"
	"context"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// Credential is a SCRAM user with one mechanism.
type Credential struct {
	Name       string `json:"name"`
	Mechanism  string `json:"mechanism"`
	Iterations int32  `json:"iterations"`
}

// ListUsers lists the SCRAM credentials by user.
func ListUsers(ctx context.Context, cl *kgo.Client) ([]Credential, error) {
	users, err := kadm.NewClient(cl).DescribeUserSCRAMs(ctx)
	if err != nil {
		return nil, err
	}
	all := []Credential{}
	for _, u := range users.Sorted() {
		for _, c := range u.CredInfos {
			all = append(all, Credential{u.User, c.Mechanism.String(), c.Iterations})
		}
	}
	return all, nil
}

// SetPassword creates or changes the credentials of a user for both SCRAM mechanisms.
func SetPassword(ctx context.Context, cl *kgo.Client, name, password string, iterations int32) error {
	for _, m := range []kadm.ScramMechanism{kadm.ScramSha256, kadm.ScramSha512} { // a request may name a user once
		altered, err := kadm.NewClient(cl).AlterUserSCRAMs(ctx, nil, []kadm.UpsertSCRAM{{User: name, Mechanism: m, Iterations: iterations, Password: password}})
		if err = cmp.Or(err, altered.Error()); err != nil {
			return err
		}
	}
	return nil
}

// DeleteUser deletes all credentials of a user.
func DeleteUser(ctx context.Context, cl *kgo.Client, name string) error {
	admin := kadm.NewClient(cl)
	users, err := admin.DescribeUserSCRAMs(ctx, name)
	if err = cmp.Or(err, users.Error()); IsCode(err, kerr.ResourceNotFound) {
		notes := append(mistypedUsers(ctx, cl, []string{name}), "no user "+name+" has a password in this cluster")
		return ErrorForCode(kerr.ResourceNotFound.Code, &notes[0])
	} else if err != nil {
		return err
	}
	for _, c := range users[name].CredInfos {
		altered, err := admin.AlterUserSCRAMs(ctx, []kadm.DeleteSCRAM{{User: name, Mechanism: c.Mechanism}}, nil)
		if err = cmp.Or(err, altered.Error()); err != nil {
			return err
		}
	}
	return nil
}
