package controller

import (
	"context"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/metadata"
	"ottla/internal/protocol"
	"ottla/internal/security"
)

// The levels of metadata.version that added SCRAM (3.5-IV2) and delegation tokens
// (3.6-IV2).
const (
	scramLevel = 11
	tokenLevel = 14
)

// maxNameBytes bounds the names of users and the salts of their passwords.
const maxNameBytes = 1024

// AlterUserSCRAMCredentials sets and deletes passwords (KIP-554). A request may
// name each user once. An error refuses the whole request.
func (c *Controller) AlterUserSCRAMCredentials(ctx context.Context, req *kmsg.AlterUserSCRAMCredentialsRequest) (kmsg.Response, error) {
	return submit(ctx, c, func(v *view) (outcome[kmsg.Response], error) { return alterUsers(v, req) })
}

func alterUsers(v *view, req *kmsg.AlterUserSCRAMCredentialsRequest) (out outcome[kmsg.Response], err error) {
	if v.img.MetadataVersion() < scramLevel {
		return out, protocol.Errorf(protocol.UnsupportedVersion, "The current metadata.version does not support SCRAM")
	}
	if len(req.Deletions)+len(req.Upsertions) > maxRecordsPerBatch {
		return out, errTooLarge
	}
	var users []string
	records, errs := map[string]metadata.Message{}, map[string]error{}
	note := func(user string, record metadata.Message, err error) {
		if records[user] == nil {
			users, records[user], errs[user] = append(users, user), record, err
		} else if errs[user] == nil {
			errs[user] = protocol.Errorf(protocol.DuplicateResource, "A user credential cannot be altered twice in the same request")
		}
	}
	for _, d := range req.Deletions {
		err := checkCredential(d.Name, d.Mechanism, nil, security.MinIterations)
		if err == nil && v.img.SCRAMCredential(d.Name, d.Mechanism) == nil {
			err = protocol.Errorf(protocol.ResourceNotFound, "Attempt to delete a user credential that does not exist")
		}
		note(d.Name, &metadata.RemoveUserScramCredentialRecord{Name: strings.Clone(d.Name), Mechanism: d.Mechanism}, err)
	}
	for _, u := range req.Upsertions {
		record := security.SCRAM(u.Mechanism).Credential(u.Name, u.SaltedPassword, u.Salt, u.Iterations)
		err := checkCredential(u.Name, u.Mechanism, u.Salt, u.Iterations)
		if err == nil && len(u.SaltedPassword) != len(record.StoredKey) { // nobody could log in with it, or it is easy to guess
			err = protocol.Errorf(protocol.UnacceptableCredential, "The salted password has %d bytes, but this mechanism needs %d", len(u.SaltedPassword), len(record.StoredKey))
		}
		note(u.Name, record, err)
	}
	resp := kmsg.NewPtrAlterUserSCRAMCredentialsResponse()
	for _, user := range users {
		resp.Results = append(resp.Results, kmsg.AlterUserSCRAMCredentialsResponseResult{User: user, ErrorCode: code(errs[user]), ErrorMessage: text(errs[user])})
		if errs[user] == nil {
			out.records = append(out.records, records[user])
		}
	}
	out.records, out.reply = append(out.records, tokensOfDeleted(v, out.records)...), resp
	return out, nil
}

// tokensOfDeleted removes the delegation tokens of the users who lose their last password by some
// records. That includes those which they have requested for others: they know the secrets.
func tokensOfDeleted(v *view, records []metadata.Message) (removals []metadata.Message) {
	deleted := map[string]bool{}
	for _, m := range records {
		if d, ok := m.(*metadata.RemoveUserScramCredentialRecord); ok && security.Passwords(v.img, d.Name) == 1 {
			deleted["User:"+d.Name] = true
		}
	}
	for t := range v.img.DelegationTokens() {
		if deleted[t.Owner] || deleted[t.Requester] {
			removals = append(removals, &metadata.RemoveDelegationTokenRecord{TokenID: t.TokenID})
		}
	}
	return removals
}

func checkCredential(user string, mechanism int8, salt []byte, iterations int32) error {
	switch {
	case user == "":
		return protocol.Errorf(protocol.UnacceptableCredential, "Username must not be empty")
	case !security.SCRAM(mechanism).Valid():
		return protocol.Errorf(protocol.UnsupportedSaslMechanism, "Unknown SCRAM mechanism")
	case iterations < security.MinIterations:
		return protocol.Errorf(protocol.UnacceptableCredential, "Too few iterations")
	case iterations > security.MaxIterations:
		return protocol.Errorf(protocol.UnacceptableCredential, "Too many iterations")
	case max(len(user), len(salt)) > maxNameBytes:
		return protocol.Errorf(protocol.UnacceptableCredential, "Username and salt may have %d bytes each", maxNameBytes)
	}
	return nil
}
