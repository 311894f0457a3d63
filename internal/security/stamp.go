package security

// Stamp returns a value that changes when a SCRAM or PLAIN credential of a user is
// set or deleted. A session that keeps the stamp of its login can end with its
// password. The stamp tells nothing about the password.
func (n *Node) Stamp(user string) string {
	var keys []byte
	if scram := n.users.Load(); scram != nil {
		for _, m := range []SCRAM{scram256, scram512} {
			if c := scram.SCRAMCredential(user, int8(m)); c != nil {
				keys = append(keys, c.StoredKey...)
			}
		}
	}
	for _, l := range n.listeners {
		if digest, ok := l.state.Load().plain[user]; ok {
			keys = append(keys, digest[:]...)
		}
	}
	return string(scram256.mac([]byte(n.logins.salt), string(keys)))
}
