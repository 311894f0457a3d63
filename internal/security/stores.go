package security

import (
	"bytes"
	"cmp"
	"crypto"
	"crypto/tls"
	"crypto/x509"
	"encoding/asn1"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strings"

	"ottla/internal/textfile"
)

type readFile = func(name string) ([]byte, error)

// store is the content of a key store or a trust store, whatever its format.
type store struct {
	// forTrust means that keys are skipped. Of a key entry only the first
	// certificate is trusted, as in Java.
	forTrust              bool
	password, keyPassword string

	source       string // the key and the file of a trust store, for messages
	keys         []crypto.Signer
	certificates []*x509.Certificate
	revoked      map[serial]bool
	// skipped has an error for each certificate that Go cannot use. One unrelated root
	// must not keep a node from starting.
	skipped []error
}

// serial identifies a certificate.
type serial struct{ issuer, number string }

// loadKeyStore returns the keys with their chains; none if no store is set.
func loadKeyStore(s Settings, read readFile) ([]tls.Certificate, error) {
	st := &store{password: s("ssl.keystore.password"), keyPassword: cmp.Or(s("ssl.key.password"), s("ssl.keystore.password"))}
	source, err := st.load(s, read, "ssl.keystore.location", "ssl.keystore.key", "ssl.keystore.certificate.chain")
	if err != nil || source == "" {
		return nil, err
	}
	if len(st.keys) == 0 {
		return nil, fmt.Errorf("%s has no private key", source)
	}
	if err := st.addBesideKey(s("ssl.keystore.location"), read); err != nil {
		return nil, fmt.Errorf("%s has no certificate, and %w", source, err)
	}
	chains := make([]tls.Certificate, len(st.keys))
	for i, key := range st.keys {
		if chains[i] = st.chain(key); chains[i].Leaf == nil {
			return nil, st.lacks(source + ": no certificate belongs to the private key; replace key and certificate together")
		}
	}
	return chains, nil
}

// certificateFile returns the file that tools write beside a file with only a key, or "".
func certificateFile(keyFile string) string {
	if name, ok := strings.CutSuffix(keyFile, ".key"); ok { // Kubernetes, cert-manager
		return name + ".crt"
	}
	if folder, ok := strings.CutSuffix(keyFile, "privkey.pem"); ok { // certbot
		return folder + "fullchain.pem"
	}
	return ""
}

// addBesideKey reads the certificateFile of a store without a certificate. A config provider
// could join the two files too, but would not follow their renewal.
func (st *store) addBesideKey(location string, read readFile) error {
	if len(st.certificates) > 0 {
		return nil
	}
	name := certificateFile(location)
	if name == "" {
		return st.lacks("a second file is read only for NAME.key (NAME.crt) and privkey.pem (fullchain.pem)")
	}
	content, err := read(name)
	if err == nil {
		err = st.parse(content)
	}
	if err != nil {
		return fmt.Errorf("%s cannot be used in its place: %w", name, err)
	}
	return nil
}

// loadTrustStore returns an empty store if none is set.
func loadTrustStore(s Settings, read readFile) (*store, error) {
	st := &store{forTrust: true, password: s("ssl.truststore.password")}
	source, err := st.load(s, read, "ssl.truststore.location", "ssl.truststore.certificates")
	if err == nil && source != "" && len(st.certificates) == 0 {
		err = st.lacks(source + " has no certificate")
	}
	st.source = source
	return st, err
}

// lacks returns the error for a missing certificate, which may have been skipped.
func (st *store) lacks(message string) error {
	if len(st.skipped) > 0 {
		return fmt.Errorf("%s; %w", message, st.skipped[0])
	}
	return errors.New(message)
}

// load reads the file of the key location, or the PEM text of the keys inline. It
// returns the key that was set, for messages.
func (st *store) load(s Settings, read readFile, location string, inline ...string) (source string, err error) {
	var content []byte
	for _, key := range inline {
		content = append(content, s(key)...)
	}
	switch file := s(location); {
	case file != "" && len(content) > 0:
		return "", fmt.Errorf("set either %s or %s", location, inline[0])
	case file != "":
		source = location + " " + file
		content, err = read(file)
	case len(content) > 0:
		source = inline[0]
	default:
		return "", nil
	}
	if err == nil {
		err = st.parse(content)
	}
	if err != nil {
		return "", fmt.Errorf("%s: %w", source, err)
	}
	return source, nil
}

// parse finds the format by the content. Java also reads PKCS #12 if the type is
// JKS, so the keys ssl.*.type are often wrong.
func (st *store) parse(content []byte) error {
	switch content, err := DecodePEM(content); {
	case err != nil:
		return err
	case bytes.HasPrefix(content, []byte(jksMagic)):
		return st.parseJKS(content)
	case bytes.Contains(content, []byte(pemBegin)):
		return st.parsePEM(string(content))
	case bytes.HasPrefix(content, []byte{0x30}):
		return st.parsePKCS12(content)
	}
	return errors.New("the content is not PEM, PKCS12 or JKS")
}

const (
	pemBegin      = "-----BEGIN "
	pemBeginUTF16 = "-\x00B\x00E\x00G\x00I\x00N\x00 " // in both byte orders
)

// DecodePEM returns the text of a PEM file. A binary store stays as it is. So does PEM that
// needs no decoding, because any bytes may stand between its blocks.
func DecodePEM(content []byte) ([]byte, error) {
	switch plain := bytes.Contains(content, []byte(pemBegin)); {
	case plain && bytes.Contains(content, []byte(pemBeginUTF16)):
		return nil, fmt.Errorf("only some of the PEM blocks are UTF-16; %w", textfile.ErrEncoding)
	case plain, bytes.HasPrefix(content, []byte(jksMagic)), bytes.HasPrefix(content, []byte{0x30}):
		return content, nil
	}
	text, err := textfile.Decode(content)
	if err != nil {
		return nil, fmt.Errorf("the content is not PEM, PKCS12 or JKS: %w", err)
	}
	return text, nil
}

// parsePEM also reads text without line breaks, which encoding/pem does not. A
// value of a properties file has none.
func (st *store) parsePEM(text string) error {
	for _, block := range strings.Split(text, pemBegin)[1:] {
		kind, rest, _ := strings.Cut(block, "-----")
		body, _, complete := strings.Cut(rest, "-----END "+kind)
		der, err := base64.StdEncoding.DecodeString(strings.Join(strings.Fields(body), ""))
		if err != nil || !complete {
			return errors.New("a PEM block is damaged, or has OpenSSL's old encryption; convert such a key with openssl pkcs8 -topk8")
		}
		if err := st.add(kind, der); err != nil {
			return err
		}
	}
	return nil
}

// add adds an object by the name of its PEM block.
func (st *store) add(kind string, der []byte) error {
	switch {
	case kind == "CERTIFICATE":
		return st.addCertificate(der)
	case kind == "X509 CRL":
		return st.addRevoked(der)
	case st.forTrust || !strings.HasSuffix(kind, "PRIVATE KEY"):
		return nil
	case kind == "ENCRYPTED PRIVATE KEY":
		plain, err := decryptKey(der, st.keyPassword)
		if err == nil && st.add("PRIVATE KEY", plain) != nil {
			return errKeyPassword
		}
		return err
	}
	key, err := x509.ParsePKCS8PrivateKey(der)
	if err != nil {
		key, err = x509.ParsePKCS1PrivateKey(der)
	}
	if err != nil {
		key, err = x509.ParseECPrivateKey(der)
	}
	if err != nil {
		return errKeyType
	}
	return st.addKey(key)
}

func (st *store) addCertificate(der []byte) error {
	c, err := x509.ParseCertificate(der)
	if err == nil {
		st.certificates = append(st.certificates, c)
		return nil
	}
	var outline struct {
		Signed struct {
			Version                                      int `asn1:"optional,explicit,tag:0"`
			Serial, Algorithm, Issuer, Validity, Subject asn1.RawValue
		}
	}
	if !unmarshals(der, &outline) {
		return err
	}
	name, _ := distinguishedName(outline.Signed.Subject.FullBytes) // it may have none
	st.skipped = append(st.skipped, fmt.Errorf("the certificate of %q cannot be used: %w", name, err))
	return nil
}

var errKeyType = errors.New("the private key is not an RSA, ECDSA or Ed25519 key")

func (st *store) addKey(key any) error {
	signer, ok := key.(crypto.Signer)
	if !ok {
		return errKeyType
	}
	st.keys = append(st.keys, signer)
	return nil
}

// addRevoked adds a revocation list. Its signature is not checked: it comes from
// the trust store.
func (st *store) addRevoked(der []byte) error {
	list, err := x509.ParseRevocationList(der)
	if err != nil {
		return err
	}
	if st.revoked == nil {
		st.revoked = map[serial]bool{}
	}
	for _, entry := range list.RevokedCertificateEntries {
		st.revoked[serial{list.Issuer.String(), entry.SerialNumber.String()}] = true
	}
	return nil
}

// chain returns the certificate of a key, followed by its issuers. Leaf is nil if
// the store has no such certificate.
func (st *store) chain(key crypto.Signer) tls.Certificate {
	chain, left := tls.Certificate{PrivateKey: key}, slices.Clone(st.certificates)
	public := key.Public().(interface{ Equal(crypto.PublicKey) bool })
	i := slices.IndexFunc(left, func(c *x509.Certificate) bool { return public.Equal(c.PublicKey) })
	for i >= 0 {
		c := left[i]
		chain.Leaf, chain.Certificate = cmp.Or(chain.Leaf, c), append(chain.Certificate, c.Raw)
		left = slices.DeleteFunc(left, c.Equal)
		i = slices.IndexFunc(left, func(issuer *x509.Certificate) bool { return issuedBy(c, issuer) })
	}
	return chain
}

// pool returns nil for an empty store.
func (st *store) pool() *x509.CertPool {
	if len(st.certificates) == 0 {
		return nil
	}
	pool := x509.NewCertPool()
	for _, c := range st.certificates {
		pool.AddCert(c)
	}
	return pool
}

func (st *store) checkRevoked(chains [][]*x509.Certificate) error {
	for _, c := range slices.Concat(chains...) {
		if st.revoked != nil && st.revoked[serial{c.Issuer.String(), c.SerialNumber.String()}] {
			return fmt.Errorf("the certificate of %s is revoked", c.Subject)
		}
	}
	return nil
}
