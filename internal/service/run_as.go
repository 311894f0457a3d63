package service

import (
	"fmt"
	"strings"
	"time"

	"ottla/internal/acl"
	"ottla/internal/config"
	"ottla/internal/quota"
)

// WriterFor returns the writer with the rights and quotas of a user. Without a principal it has the broker's.
func (c *WriteCheck) WriterFor(kind WriterKind, user acl.Caller) Writer {
	w := Writer{Kind: kind, User: user}
	w.User.Request = "Produce"
	// A user's storage is that of all topics which it may write. For a super user a default quota would stop everything.
	if name, isUser := strings.CutPrefix(user.Principal, "User:"); isUser && c.Authorizer != nil && !c.Authorizer.IsSuperUser(user.Principal) {
		w.Account.User = name
	}
	return w
}

// Require returns an error that names the right on a topic which a writer lacks. The broker that
// writes asks first, because the leader of the target may run Apache Kafka.
func (c *WriteCheck) Require(w *Writer, op acl.Operation, topic string) error {
	if w.User.Principal == "" || c.Authorizer.Probe(w.User, op, acl.Topic, topic) {
		return nil
	}
	if op == acl.Create && c.Authorizer.Probe(w.User, op, acl.Cluster, acl.ClusterName) {
		return nil
	}
	if c.Authorizer.Authorize(w.User, op, acl.Topic, topic) { // for the audit log
		return nil
	}
	return fmt.Errorf("%s lacks the right %v on the topic %s: allow it, or name another user in %s", w.User.Principal, op, topic, config.RunAs)
}

// Charge counts bytes for the producer_byte_rate of a writer, and returns how long it must pause.
func (c *WriteCheck) Charge(w *Writer, bytes int) time.Duration {
	if w.Account.User == "" || !c.Quotas.Any() {
		return 0
	}
	return c.Quotas.ChargeBytes(quota.Produce, c.Quotas.Payer(nil, w.Account), bytes)
}
