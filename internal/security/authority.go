package security

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"net"
	"time"
)

// KeyPair is a private key with its certificate. It is a small certificate
// authority for trials and tests, or something that such an authority has issued.
type KeyPair struct {
	Key         crypto.Signer
	Certificate *x509.Certificate
	// PEM has the key, not encrypted, and the certificate. It is a key store.
	PEM []byte
}

// NewAuthority returns a self-signed authority with a P-256 key.
func NewAuthority(name string, from, until time.Time) (*KeyPair, error) {
	return issue(nil, &x509.Certificate{
		Subject: pkix.Name{CommonName: name}, NotBefore: from, NotAfter: until,
		IsCA: true, BasicConstraintsValid: true, MaxPathLenZero: true, KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
	})
}

// ParseKeyPair reads KeyPair.PEM.
func ParseKeyPair(text []byte) (*KeyPair, error) {
	var st store
	if err := st.parse(text); err != nil {
		return nil, err
	}
	if len(st.keys) != 1 || len(st.certificates) != 1 {
		return nil, errors.New("exactly one private key and one certificate are needed")
	}
	return &KeyPair{st.keys[0], st.certificates[0], text}, nil
}

// Issue returns a certificate of the principal User:CN=name. With hosts, which are
// names or IP addresses, a server can use it too.
func (p *KeyPair) Issue(name string, hosts []string, from, until time.Time) (*KeyPair, error) {
	c := &x509.Certificate{
		Subject: pkix.Name{CommonName: name}, NotBefore: from, NotAfter: until, BasicConstraintsValid: true,
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	}
	if len(hosts) > 0 {
		c.ExtKeyUsage = append(c.ExtKeyUsage, x509.ExtKeyUsageServerAuth)
	}
	for _, host := range hosts {
		if ip := net.ParseIP(host); ip != nil {
			c.IPAddresses = append(c.IPAddresses, ip)
		} else {
			c.DNSNames = append(c.DNSNames, host)
		}
	}
	return issue(p, c)
}

// CertificatePEM returns the certificate alone. It is a trust store.
func (p *KeyPair) CertificatePEM() []byte { return encodePEM("CERTIFICATE", p.Certificate.Raw) }

func issue(by *KeyPair, c *x509.Certificate) (*KeyPair, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), entropy)
	if err != nil {
		return nil, err
	}
	if by == nil {
		by = &KeyPair{Key: key, Certificate: c}
	}
	certificate, err := x509.CreateCertificate(entropy, c, by.Certificate, key.Public(), by.Key)
	if err != nil {
		return nil, err
	}
	private, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, err
	}
	return ParseKeyPair(append(encodePEM("PRIVATE KEY", private), encodePEM("CERTIFICATE", certificate)...))
}

func encodePEM(kind string, der []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der})
}
