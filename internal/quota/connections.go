package quota

import "fmt"

// ConnectionsKey is the name of the quota for the number of a user's connections to one broker. Only a
// user can have it, because the client id is not known at the login.
const ConnectionsKey = "ottla.quota.connections"

// LogIn counts a connection of a user until LogOut, or returns why it is one too many. It also counts
// users without a quota, so that a new quota knows their connections. A default quota does not apply if spared is true.
func (m *Manager) LogIn(user string, spared bool) error {
	account, limit := m.rules.Load().find(Logins, Client{User: user})
	m.mu.Lock()
	defer m.mu.Unlock()
	if n := m.logins[user]; limit > 0 && float64(n) >= limit && (!spared || account.level.user == exactly) {
		return fmt.Errorf("user %s has %d connections to this broker (%s=%.0f); close some of its clients, or raise the quota", user, n, ConnectionsKey, limit)
	}
	m.logins[user]++
	return nil
}

// LogOut ends a connection that LogIn has counted.
func (m *Manager) LogOut(user string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.logins[user]--
	if m.logins[user] == 0 {
		delete(m.logins, user)
	}
}
