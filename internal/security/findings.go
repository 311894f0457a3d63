package security

import (
	"bytes"
	"cmp"
	"crypto/x509"
	"fmt"
	"slices"
	"strings"
	"time"

	"ottla/internal/health"
)

// ExpiresSoon tells whether a certificate has less than 30 days and less than an eighth of its
// lifetime left. Tools renew earlier, most when a third is left.
func ExpiresSoon(c *x509.Certificate, now time.Time) bool {
	return c.NotAfter.Sub(now) < min(30*24*time.Hour, c.NotAfter.Sub(c.NotBefore)/8)
}

// maxExpiring limits the certificates that one listener reports.
const maxExpiring = 5

// expiring returns the certificates in use that expire soon or have expired, the listener's own first.
// A trust store may be a bundle of unrelated roots, so all of it counts only if it verifies clients.
func (c *certificates) expiring() []*x509.Certificate {
	used, verifiesClients := slices.Concat(c.chains...), c.tls != nil && c.tls.ClientCAs != nil
	for i := 0; i < len(used); i++ {
		for _, authority := range c.trust.certificates {
			if (verifiesClients && i == 0 || issuedBy(used[i], authority)) && !slices.ContainsFunc(used, authority.Equal) {
				used = append(used, authority)
			}
		}
	}
	used = slices.DeleteFunc(used, func(cert *x509.Certificate) bool {
		return !ExpiresSoon(cert, c.now) || !c.isOwn(cert) && c.trust.hasRenewed(cert)
	})
	return used[:min(len(used), maxExpiring)]
}

func (c *certificates) isOwn(cert *x509.Certificate) bool {
	return slices.ContainsFunc(c.chains, func(ch chain) bool { return ch[0] == cert })
}

// hasRenewed tells whether the store has the same authority with a later end.
func (st *store) hasRenewed(old *x509.Certificate) bool {
	return slices.ContainsFunc(st.certificates, func(c *x509.Certificate) bool {
		return c.NotAfter.After(old.NotAfter) && bytes.Equal(c.RawSubject, old.RawSubject) && bytes.Equal(c.RawSubjectPublicKeyInfo, old.RawSubjectPublicKeyInfo)
	})
}

// unusable returns why others will refuse a certificate that has not expired. A node that starts
// has no older certificate to keep, so it runs with such a one until the file changes.
func (c *certificates) unusable() error {
	if c.now.After(c.ofNode()[0].NotAfter) {
		return nil
	}
	if c.tls == nil { // a broker need not trust the authority by which controllers verify it
		return c.checkClientAuth()
	}
	return cmp.Or(c.checkPeriod(), c.checkServerAuth(), c.checkClientAuth(), c.checkPeersTrust())
}

// fault is a finding without its node and listeners. Only detail names files and subjects, because
// the rest is shown without a login.
type fault struct {
	code                    health.Code
	message, detail, remedy string
}

const withoutRestart = ". The node reads the new file without a restart"

// certificateFaults returns what is wrong with the certificates in force.
func (l *Listener) certificateFaults() (faults []fault) {
	c := l.certificates(l.state.Load())
	if c == nil {
		return nil
	}
	for _, cert := range c.expiring() {
		faults = append(faults, c.expiryFault(cert))
	}
	if err := c.unusable(); err != nil {
		faults = append(faults, fault{health.CertificateUnusable, "a certificate is unusable", c.keyStore + ": " + err.Error(), "replace it" + withoutRestart})
	}
	return faults
}

func (c *certificates) expiryFault(cert *x509.Certificate) fault {
	what, where, remedy := "a certificate", c.keyStore, "renew it"
	if !c.isOwn(cert) {
		what, remedy = "the certificate of an authority", "renew it, or remove it if it is no longer used"
		if slices.ContainsFunc(c.trust.certificates, cert.Equal) {
			where = c.trust.source
		}
	}
	detail := fmt.Sprintf("%.200q in %s is valid until %s", cert.Subject, where, cert.NotAfter.Format(time.RFC3339))
	if c.now.After(cert.NotAfter) {
		return fault{health.CertificateExpired, what + " has expired", detail, remedy + withoutRestart}
	}
	return fault{health.CertificateExpiring, what + " expires soon", detail, remedy + withoutRestart}
}

func (l *Listener) faults() []fault {
	faults := l.certificateFaults()
	if reason := l.refused.Load(); reason != nil {
		faults = append(faults, fault{
			health.SecuritySettingsRefused, "new security settings are refused", *reason,
			"correct or undo the change. The old settings last only until the node restarts",
		})
	}
	return faults
}

// Findings names refused files, and certificates that expire or are unusable. Listeners with
// the same fault share one finding.
func (n *Node) Findings() (findings []health.Finding) {
	var faults []fault
	listeners := map[fault][]string{}
	for _, l := range n.listeners {
		for _, f := range l.faults() {
			if listeners[f] == nil {
				faults = append(faults, f)
			}
			listeners[f] = append(listeners[f], l.Name())
		}
	}
	for _, f := range faults {
		message := fmt.Sprintf("%s on node %d (%s)", f.message, n.static.NodeID, strings.Join(slices.Compact(listeners[f]), ", "))
		findings = append(findings, health.Finding{Code: f.code, Node: new(n.static.NodeID), Message: message, Detail: f.detail, Remedy: f.remedy})
	}
	return findings
}
