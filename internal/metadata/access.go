package metadata

import (
	"iter"
	"strconv"
)

// Access is the part of an Image that says who may log in, and what they may do. A copy
// does not keep the rest of its Image alive. The zero value is empty.
type Access struct {
	scram  Map[string, *UserScramCredentialRecord] // by scramKey
	tokens Map[string, *DelegationTokenRecord]
	acls   aclsByID
	// principals has the same ACLs, so that the work for one principal does not visit the others.
	principals Map[string, aclsByID]
}

// aclsByID is keyed by idKey.
type aclsByID = Map[string, *AccessControlEntryRecord]

// ACLs iterates over the ACLs, by ascending id.
func (a *Access) ACLs() iter.Seq[*AccessControlEntryRecord] { return values(a.acls) }

// ACLsOf iterates over the ACLs that name a principal, by ascending id.
func (a *Access) ACLsOf(principal string) iter.Seq[*AccessControlEntryRecord] {
	own, _ := a.principals.Get(principal)
	return values(own)
}

// ACL returns the ACL with an id, nil if there is none.
func (a *Access) ACL(id UUID) *AccessControlEntryRecord {
	record, _ := a.acls.Get(idKey(id))
	return record
}

// ChangedPrincipals returns the principals whose ACLs may differ from those in old, ascending.
// After a snapshot these are all.
func (a *Access) ChangedPrincipals(old *Access) []string {
	return a.principals.differingKeys(old.principals, func(a, b aclsByID) bool { return a.tree == b.tree })
}

// DelegationTokens iterates over the delegation tokens, by ascending id.
func (a *Access) DelegationTokens() iter.Seq[*DelegationTokenRecord] { return values(a.tokens) }

// DelegationToken returns the token with an id, nil if there is none.
func (a *Access) DelegationToken(id string) *DelegationTokenRecord {
	t, _ := a.tokens.Get(id)
	return t
}

// SCRAMCredential returns a credential of a user, nil if there is none.
func (a *Access) SCRAMCredential(user string, mechanism int8) *UserScramCredentialRecord {
	c, _ := a.scram.Get(scramKey(user, mechanism))
	return c
}

// SCRAMCredentials iterates over the SCRAM credentials, by user, then
// mechanism.
func (a *Access) SCRAMCredentials() iter.Seq[*UserScramCredentialRecord] { return values(a.scram) }

// scramKey returns the key of a credential. The credentials of a user are
// adjacent.
func scramKey(user string, mechanism int8) string {
	return user + "\x00" + strconv.Itoa(int(mechanism))
}

func (e *editor) foldSecurity(m Message) error {
	e.touched.security = true
	switch m := m.(type) {
	case *AccessControlEntryRecord:
		e.removeACL(m.ID) // the old one may name another principal
		e.acls.set(idKey(m.ID), m)
		e.editPrincipal(m.Principal, func(own *mapEdit[string, *AccessControlEntryRecord]) { own.set(idKey(m.ID), m) })
	case *RemoveAccessControlEntryRecord:
		if !e.removeACL(m.ID) {
			return inconsistent("no ACL of that id")
		}
	case *UserScramCredentialRecord:
		e.scram.set(scramKey(m.Name, m.Mechanism), m)
	case *RemoveUserScramCredentialRecord:
		e.scram.remove(scramKey(m.Name, m.Mechanism))
	case *DelegationTokenRecord:
		e.tokens.set(m.TokenID, m)
	case *RemoveDelegationTokenRecord:
		e.tokens.remove(m.TokenID)
	}
	return nil
}

func (e *editor) removeACL(id UUID) (found bool) {
	old, found := e.acls.get(idKey(id))
	if found {
		e.acls.remove(idKey(id))
		e.editPrincipal(old.Principal, func(own *mapEdit[string, *AccessControlEntryRecord]) { own.remove(idKey(id)) })
	}
	return found
}

func (e *editor) editPrincipal(principal string, change func(*mapEdit[string, *AccessControlEntryRecord])) {
	old, _ := e.principals.get(principal)
	edit := old.edit()
	change(&edit)
	if own := edit.freeze(); own.Len() > 0 {
		e.principals.set(principal, own)
	} else {
		e.principals.remove(principal)
	}
}
