package security

import (
	"bytes"
	"crypto/hmac"
	"encoding/base64"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"time"

	"ottla/internal/acl"
	"ottla/internal/config"
	"ottla/internal/metadata"
)

// users are the SCRAM users and delegation tokens of one Image. They do not change
// after Publish. The zero value has none.
type users struct {
	metadata.Access
	tokens map[storedLogin]token
	// models are the first credential of each mechanism. Decoys look like them.
	models [scram512 + 1]*Credential
}

// storedLogin is the key of a SCRAM credential or of a delegation token. id is the name of the user or the id of the token.
type storedLogin struct {
	mechanism SCRAM
	id        string
}

type token struct {
	who        *Identity
	credential func() *Credential
}

// newUsers gives tokenGroups to the delegation tokens of users without a password.
// Those may be in groups, and could otherwise escape a denial by a token.
func newUsers(img *metadata.Image, tokenKey config.Secret, tokenGroups acl.Groups) *users {
	u := &users{Access: img.Access, tokens: map[storedLogin]token{}}
	for c := range img.SCRAMCredentials() {
		if m := SCRAM(c.Mechanism); m.Valid() && u.models[m] == nil {
			u.models[m] = c
		}
	}
	if tokenKey == "" {
		return u
	}
	for t := range img.DelegationTokens() {
		who := &Identity{Principal: t.Owner, ByToken: true, Expires: time.UnixMilli(min(t.ExpirationTimestamp, t.MaxTimestamp))}
		who.stored = storedLogin{scram256, t.TokenID} // a token serves both mechanisms or none
		if Passwords(img, strings.TrimPrefix(t.Owner, userType)) == 0 {
			who.Groups = tokenGroups
		}
		for _, m := range []SCRAM{scram256, scram512} {
			u.tokens[storedLogin{m, t.TokenID}] = token{who, sync.OnceValue(func() *Credential {
				return m.derive(t.TokenID, base64.StdEncoding.EncodeToString(TokenHMAC(tokenKey, t.TokenID)), []byte(randomText()), MinIterations)
			})}
		}
	}
	return u
}

// onlyUser returns a set of users that consists of c alone. A listener uses it before the node has the metadata.
func onlyUser(c *Credential) (*users, error) {
	img, _, err := metadata.Empty().Apply([]metadata.Message{c}, 0, 0)
	if err != nil {
		return nil, err
	}
	return newUsers(img, "", ""), nil
}

// Passwords counts the SCRAM credentials of a user.
func Passwords(img *metadata.Image, user string) (n int) {
	for _, m := range []SCRAM{scram256, scram512} {
		if img.SCRAMCredential(user, int8(m)) != nil {
			n++
		}
	}
	return n
}

// TokenHMAC returns the secret of a delegation token. It is never stored. Its
// base64 form is the SCRAM password.
func TokenHMAC(key config.Secret, id string) []byte { return scram512.mac([]byte(key), id) }

// find returns a credential and its owner, or a decoy and nil. Both cases do the
// same work.
func (u *users) find(m SCRAM, name string, byToken bool) (*Credential, *Identity) {
	decoy, who := u.decoy(m, name), &Identity{Principal: userType + name, stored: storedLogin{m, strings.Clone(name)}}
	if t, ok := u.tokens[storedLogin{m, name}]; ok && byToken {
		return t.credential(), t.who
	}
	if c := u.SCRAMCredential(name, int8(m)); c != nil && !byToken {
		return c, who
	}
	return decoy, nil
}

// decoy invents a credential. Its salt is the same on every node and after a
// restart, because it is derived from the secret of a real user. It has the length
// and the alphabet of that user's salt.
func (u *users) decoy(m SCRAM, name string) *Credential {
	model := u.models[m]
	if model == nil {
		model = &Credential{Salt: make([]byte, 24), Iterations: MinIterations}
	}
	salt := scram512.mac(model.ServerKey, "decoy "+name)
	salt = salt[:min(len(salt), len(model.Salt))]
	if len(bytes.Trim(model.Salt, javaSalt)) == 0 {
		for i, b := range salt {
			salt[i] = javaSalt[int(b)%len(javaSalt)]
		}
	}
	return &Credential{Name: name, Salt: salt, Iterations: model.Iterations, StoredKey: m.digest(salt)}
}

// javaSalt is the alphabet of the salts that Kafka's tools make.
const javaSalt = "0123456789abcdefghijklmnopqrstuvwxyz"

// check compares a password with the user's credentials of both mechanisms.
func (u *users) check(name, password string) (ok bool) {
	for _, m := range []SCRAM{scram256, scram512} {
		if u.models[m] != nil {
			ok = u.matches(m, name, password) || ok
		}
	}
	return ok
}

func (u *users) matches(m SCRAM, name, password string) bool {
	c, who := u.find(m, name, false)
	return hmac.Equal(m.derive(name, password, c.Salt, c.Iterations).StoredKey, c.StoredKey) && who != nil
}

// HasPassword compares a password of the node's own files with a credential. Unlike Login, it
// does not limit guesses.
func (n *Node) HasPassword(user, mechanism, password string) bool {
	all, m := n.users.Load(), SCRAMByName(mechanism)
	return all != nil && m.Valid() && all.matches(m, user, password)
}

// ParseUsers reads users in the form of kafka-storage format --add-scram, separated
// by commas, semicolons or white space:
//
//	SCRAM-SHA-256=[name=alice,password="secret"]
//	SCRAM-SHA-512=[name=bob,salt=BASE64,saltedpassword=BASE64,iterations=8192]
//
// Errors never quote the text.
func ParseUsers(text string) (records []metadata.Message, err error) {
	for text = strings.TrimSpace(text); text != ""; {
		m := regexp.MustCompile(`^(SCRAM-SHA-(?:256|512))=\[((?:"[^"]*"|[^\]"])*)\][\s,;]*`).FindStringSubmatch(text)
		if m == nil {
			return nil, errors.New("a user has the form SCRAM-SHA-256=[name=NAME,password=PASSWORD]")
		}
		c, err := parseUser(SCRAMByName(m[1]), m[2])
		if err != nil {
			return nil, fmt.Errorf("user %d: %w", len(records)+1, err)
		}
		records, text = append(records, c), text[len(m[0]):]
	}
	return records, nil
}

func parseUser(m SCRAM, text string) (*Credential, error) {
	field := regexp.MustCompile(`^\s*(name|password|salt|saltedpassword|iterations)=(?:"([^"]*)"|([^,]*))(?:,|$)`)
	values := map[string]string{"iterations": strconv.Itoa(MinIterations)}
	for text != "" {
		f := field.FindStringSubmatch(text)
		if f == nil {
			return nil, errors.New("the fields are name, password, salt, saltedpassword and iterations; put a value with a comma in quotes")
		}
		values[f[1]], text = f[2]+f[3], text[len(f[0]):]
	}
	iterations, _ := strconv.ParseInt(values["iterations"], 10, 32) // an error is out of range
	salt, badSalt := base64.StdEncoding.DecodeString(values["salt"])
	salted, badSalted := base64.StdEncoding.DecodeString(values["saltedpassword"])
	switch {
	case values["name"] == "":
		return nil, errors.New("the name is missing")
	case iterations < MinIterations || iterations > MaxIterations:
		return nil, fmt.Errorf("iterations must be between %d and %d", MinIterations, MaxIterations)
	case badSalt != nil || badSalted != nil:
		return nil, errors.New("salt and saltedpassword must be base64")
	case len(salt) > 0 && len(salted) > 0:
		return m.Credential(values["name"], salted, salt, int32(iterations)), nil
	case values["password"] == "":
		return nil, errors.New("give a password, or salt and saltedpassword")
	case len(salt) == 0:
		salt = []byte(strings.ToLower(randomText()))
	}
	return m.derive(values["name"], values["password"], salt, int32(iterations)), nil
}
