package client

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"
)

// NoTLS is the cause and remedy of a TLS handshake with a plain listener.
const NoTLS = "the port probably has no TLS: set security.protocol to PLAINTEXT or SASL_PLAINTEXT, or name another port"

// Explain returns the text of an error for a user. The words of the client libraries in
// it are replaced by the cause and the remedy.
func Explain(err error) string {
	if text := cmp.Or(explainKafka(err), explainRegistry(err)); text != "" {
		return text
	}
	text, causes := err.Error(), []error{errors.Unwrap(err)}
	if joined, ok := err.(interface{ Unwrap() []error }); ok {
		causes = joined.Unwrap()
	}
	for _, cause := range causes {
		if cause != nil {
			text = strings.Replace(text, cause.Error(), Explain(cause), 1)
		}
	}
	return text
}

// explainKafka goes by the texts of franz-go, which has no types for most of these errors.
func explainKafka(err error) string {
	text := err.Error()
	var partition, partitions int
	if n, _ := fmt.Sscanf(text, "invalid record partitioning choice of %d from %d", &partition, &partitions); n == 2 {
		return fmt.Sprintf("the topic has no partition %d; it has 0 to %d", partition, partitions-1)
	}
	if large, ok := errors.AsType[*kgo.ErrDecompressTooLarge](err); ok {
		return fmt.Sprintf("%s [%d]: the batch at offset %d is too large after decompression. Read it with another client, or continue at offset %d", large.Topic, large.Partition, large.Offset, large.NextOffset)
	}
	if reason, ok := strings.CutPrefix(text, kerr.SaslAuthenticationFailed.Error()+": "); ok {
		return kerr.SaslAuthenticationFailed.Message + ": " + reason
	}
	badSize := strings.HasPrefix(text, "invalid large response size") || strings.HasPrefix(text, "invalid negative response size")
	switch {
	case badSize && strings.Contains(text, "tls alert"):
		return "the port speaks TLS: set security.protocol to SSL or SASL_SSL"
	case badSize && strings.Contains(text, "HTTP"):
		return "the port speaks HTTP: name the port of a Kafka listener"
	case badSize:
		return "the answer is not in Kafka's protocol, or is too large: check host and port"
	case strings.HasPrefix(text, "broker closed the connection immediately after a dial"):
		return NoTLS
	case strings.HasPrefix(text, "broker closed the connection immediately"):
		return "the connection was closed at once, so the listener may need TLS or a login (ottla doctor says what to change)"
	case strings.HasPrefix(text, "unable to dial: ") && errors.As(err, new(tls.RecordHeaderError)):
		return NoTLS
	case strings.HasPrefix(text, "unable to dial: dial "):
		return "no connection to a broker: " + networkCause(err) + " (ottla doctor checks the advertised addresses)"
	case text == kerr.TopicAuthorizationFailed.Error(), text == kerr.GroupAuthorizationFailed.Error():
		return text + " (ask an administrator for the right: ottla acl explain shows which ACL decides)"
	case strings.HasPrefix(text, "producer ID has a fatal") && errors.Is(err, kerr.TransactionalIDAuthorizationFailed):
		return kerr.TransactionalIDAuthorizationFailed.Message + ": you may not use this transactional id. Ask an administrator for the right to write to it"
	case text == "unknown broker":
		return "the broker is not running, or the cluster has none with that id (ottla cluster info lists the brokers)"
	case text == kgo.ErrRecordTimeout.Error(), text == kgo.ErrRecordRetries.Error():
		return "no broker took the record in time (ottla cluster health says what the cluster lacks, and ottla doctor checks the way to each broker)"
	}
	return ""
}

func networkCause(err error) string {
	op, ok := errors.AsType[*net.OpError](err)
	switch {
	case !ok:
		return err.Error()
	case op.Addr == nil:
		return op.Err.Error()
	}
	return fmt.Sprintf("%s: %v", op.Addr, op.Err)
}

func explainRegistry(err error) string {
	if refusal, ok := errors.AsType[*sr.ResponseError](err); ok && refusal.Error() == err.Error() {
		return explainStatus(refusal)
	}
	if strings.HasPrefix(err.Error(), "unable to decode ok response body") {
		return "the answer does not come from a schema registry: check its URL"
	}
	failed, ok := errors.AsType[*url.Error](err)
	if !ok || failed.Op == "parse" || !strings.HasPrefix(err.Error(), "unable to "+strings.ToUpper(failed.Op)) {
		return ""
	}
	at := registryAt(failed.URL)
	switch untrusted, _ := errors.AsType[*tls.CertificateVerificationError](err); {
	case untrusted != nil:
		return fmt.Sprintf("%s has a certificate that is not accepted (%v). Use a host name that the certificate lists. "+
			"To trust its authority, set $SSL_CERT_FILE, or set ssl.ca.location and a security.protocol with TLS", at, untrusted.Err)
	case errors.Is(err, http.ErrSchemeMismatch):
		return at + " has no TLS: start the node with ottla.http.tls=true, or give --registry a URL with http://"
	case failed.Timeout():
		return at + " does not answer in time"
	}
	return at + " cannot be reached: " + networkCause(failed.Err)
}

func explainStatus(e *sr.ResponseError) string {
	switch at := registryAt(e.URL); {
	case e.StatusCode == http.StatusUnauthorized:
		return at + " needs a valid login: set " + RegistryUser + "=USER:PASSWORD or " + RegistryToken
	case e.ErrorCode != 0:
		return "" // the registry's own message
	case strings.Contains(string(e.Raw), "HTTPS"):
		return at + " speaks TLS: give --registry a URL with https://"
	default:
		return fmt.Sprintf("%s answers %d %s: %.100q", at, e.StatusCode, http.StatusText(e.StatusCode), e.Raw)
	}
}

// registryAt leaves out the path, and a password.
func registryAt(address string) string {
	u, err := url.Parse(address)
	if err != nil {
		return "the schema registry"
	}
	return "the schema registry at " + u.Scheme + "://" + u.Host
}
