package objstore

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/minio/minio-go/v7"

	"ottla/internal/config"
)

// errDenied means that the server knows the key, but does not allow it this kind of call.
var errDenied = errors.New("access is denied")

var errOverloaded = errors.New("the server is overloaded or failing: if that lasts, look at its state")

// explain turns an error of the client into one with cause and remedy.
func (s *s3) explain(op Op, key string, err error) error {
	if err == nil {
		return nil
	}
	if r, ok := errors.AsType[minio.ErrorResponse](err); ok {
		err = fmt.Errorf("%w (the server says: %s)", cmp.Or(s.encryptionRefusal(op, r), s.refusal(op, r)), s.quote(r))
	} else {
		err = unanswered(s.cfg.Endpoint, op, err)
	}
	return fmt.Errorf("%s s3://%s/%s: %w", op, s.cfg.Name, key, err)
}

// encryptionRefusal interprets an answer about encryption, and returns nil for any other. Amazon
// passes on the exceptions of KMS as "KMS.Name", but a missing right as its own AccessDenied.
func (s *s3) encryptionRefusal(op Op, r minio.ErrorResponse) error {
	key, action := "the KMS key of the object", "kms:Decrypt"
	if op == OpPut {
		key, action = "the KMS key "+cmp.Or(s.cfg.KMSKeyID, "of the bucket"), "kms:GenerateDataKey"
	}
	switch code := strings.ToLower(r.Code); {
	case code == "kms.accessdeniedexception", code == "kms:notauthorized", code == "accessdenied" && strings.Contains(r.Message, "kms:"):
		return fmt.Errorf("%w: allow %s on %s, also in the policy of that key", errDenied, action, key)
	case code == "kms.disabledexception", code == "kms.kmsinvalidstateexception":
		return fmt.Errorf("%s is disabled or about to be deleted: cancel its deletion and enable it, or its objects cannot be read", key)
	case code == "kms.notfoundexception", code == "kms:keynotfound":
		return fmt.Errorf("%s does not exist in the region of the bucket: check that key, and ottla.bucket.encryption.kms.key.id", key)
	case strings.HasPrefix(code, "kms"):
		return fmt.Errorf("the server cannot use %s: if that lasts, look at the state and the quota of KMS", key)
	case code == "notimplemented" && op == OpPut && s.encryption != nil:
		return fmt.Errorf("the server does not offer ottla.bucket.encryption=%s: give it a KMS, or remove the setting", s.cfg.Encryption)
	}
	return nil
}

// refusal interprets an answer. Garage tells its causes apart only by the message.
func (s *s3) refusal(op Op, r minio.ErrorResponse) error {
	says := func(text string) bool { return strings.Contains(r.Message, text) }
	// The client makes up a code for an answer without XML, such as the 404 of a proxy.
	fromS3 := r.XMLName.Local != ""
	switch {
	case r.StatusCode >= http.StatusInternalServerError, r.StatusCode == http.StatusTooManyRequests:
		return errOverloaded
	case r.Code == "NoSuchKey" && fromS3:
		return ErrNotFound
	case r.Code == "NoSuchBucket" && fromS3:
		return fmt.Errorf("%s has no bucket %s: create it, or correct ottla.bucket.url", s.cfg.Endpoint, s.cfg.Name)
	case r.Code == "InvalidAccessKeyId", says("No such key"):
		return fmt.Errorf("the access key is unknown: correct %s", s.source("ottla.bucket.access.key", "AWS_ACCESS_KEY_ID"))
	case r.Code == "SignatureDoesNotMatch", says("Invalid signature"):
		return fmt.Errorf("the secret does not belong to the access key: correct %s", s.source("ottla.bucket.secret.key", "AWS_SECRET_ACCESS_KEY"))
	case r.Code == "ExpiredToken", r.Code == "InvalidToken", r.Code == "InvalidTokenId":
		return fmt.Errorf("the session token is wrong or has expired: correct %s", s.source("ottla.bucket.credentials", "AWS_SESSION_TOKEN"))
	case r.Code == "RequestTimeTooSkewed", says("Date is too old"):
		return errors.New("the clocks of this machine and the server differ too much: synchronize both, for example by NTP")
	case r.Code == "AuthorizationHeaderMalformed", r.Code == "InvalidRegion", r.Code == "IllegalLocationConstraintException",
		r.Code == "PermanentRedirect", r.Code == "TemporaryRedirect":
		return fmt.Errorf("the bucket is not in region %s: set ottla.bucket.region to %s", s.cfg.Region, cmp.Or(r.Region, "its region"))
	case !fromS3, says("API port"):
		return fmt.Errorf("%s does not answer as an S3 server: check scheme, host and port of ottla.bucket.endpoint", s.cfg.Endpoint)
	case r.Code == "AccessDenied" && op == OpPut:
		return fmt.Errorf("%w: allow %s. If a policy demands encryption, ottla.bucket.encryption and its key must match it", errDenied, s.right(op))
	case r.Code == "AccessDenied":
		return fmt.Errorf("%w: allow %s", errDenied, s.right(op))
	case r.Code == "InvalidObjectState":
		return errors.New("the object was moved to an archive: restore it, and remove the lifecycle rule of the bucket")
	}
	return errors.New("the request was refused")
}

// source names where a part of the credentials was set.
func (s *s3) source(key, variable string) string {
	switch {
	case s.cfg.RoleARN != "":
		return "ottla.bucket.role.endpoint, which must be the token service of this server"
	case s.cfg.Credentials == "static":
		return key
	case s.cfg.Credentials == "environment":
		return variable
	}
	return "the role of ottla.bucket.credentials=" + s.cfg.Credentials
}

// right returns the action and resource that a policy must allow for op.
func (s *s3) right(op Op) string {
	resource := "arn:aws:s3:::" + s.cfg.Name
	if op == OpList {
		return "s3:ListBucket on " + resource
	}
	action := map[Op]string{OpPut: "s3:PutObject", OpGet: "s3:GetObject", OpDelete: "s3:DeleteObject"}[op]
	return action + " on " + strings.TrimSuffix(resource+"/"+s.cfg.Prefix, "/") + "/*"
}

// quote returns the words of the server in one short line. Some servers repeat the access key,
// which is the secret if a user has swapped the two.
func (s *s3) quote(r minio.ErrorResponse) string {
	if r.XMLName.Local == "" {
		return fmt.Sprintf("%d %s", r.StatusCode, http.StatusText(r.StatusCode))
	}
	for _, key := range []config.Secret{s.cfg.AccessKey, s.cfg.Variables["AWS_ACCESS_KEY_ID"]} {
		if key != "" {
			r.Message = strings.ReplaceAll(r.Message, string(key), key.String())
		}
	}
	return fmt.Sprintf("%.300q", r.Code+": "+r.Message)
}
