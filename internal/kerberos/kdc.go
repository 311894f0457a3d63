package kerberos

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"time"

	"github.com/oiweiwei/gokrb5.fork/v9/iana/errorcode"
	"github.com/oiweiwei/gokrb5.fork/v9/messages"
)

const (
	kdcTimeout   = 3 * time.Second
	maxKDCs      = 8 // tried for one request
	maxKDCAnswer = 1 << 20
)

// refusal is a KDC's error message.
type refusal struct {
	messages.KRBError
	text string
}

func (r refusal) Error() string { return r.text }

// ask sends a request to the KDCs of a realm, until one answers.
func (k *kdcClient) ask(ctx context.Context, request interface{ Marshal() ([]byte, error) }, client, wanted Principal) ([]byte, error) {
	message, err := request.Marshal()
	if err != nil {
		return nil, err
	}
	addrs := k.find(ctx, wanted.Realm)
	if len(addrs) == 0 {
		return nil, noKDC(wanted.Realm)
	}
	for range min(len(addrs), maxKDCs) {
		addr := addrs[k.failures%len(addrs)]
		var answer []byte
		var e messages.KRBError
		switch answer, err = k.send(ctx, addr, message); {
		case err != nil:
		case e.Unmarshal(answer) != nil:
			return answer, nil //nolint:nilerr // the answer is no error message
		case e.ErrorCode != errorcode.KDC_ERR_SVC_UNAVAILABLE:
			return nil, refusal{e, k.explain(&e, client, wanted)}
		default:
			err = errors.New("it is out of service")
		}
		err = fmt.Errorf("%s: %w", addr, err)
		// Also if the caller gives up first: its next attempt then begins with another KDC.
		k.failures++
		if ctx.Err() != nil {
			break
		}
	}
	return nil, fmt.Errorf("no KDC of %s answers by TCP (%w); start one, or correct kdc in krb5.conf", wanted.Realm, err)
}

func noKDC(realm string) error {
	return fmt.Errorf("no KDC of %s is known; add it to [realms] in krb5.conf", realm)
}

func (k *kdcClient) find(ctx context.Context, realm string) []string {
	addrs := k.Config.kdcs(realm)
	if len(addrs) > 0 || k.env.DNS == nil || !k.Config.looksUpKDCs() {
		return addrs
	}
	_, records, _ := k.env.DNS.LookupSRV(ctx, "kerberos", "tcp", realm+".") // the remedy is that for no records
	for _, r := range records {
		addrs = append(addrs, net.JoinHostPort(r.Target, strconv.Itoa(int(r.Port))))
	}
	return addrs
}

// send uses TCP, which every KDC must have (RFC 4120, section 7.2.2).
func (k *kdcClient) send(ctx context.Context, addr string, message []byte) (answer []byte, err error) {
	ctx, cancel := context.WithTimeout(ctx, kdcTimeout)
	defer cancel()
	conn, err := k.env.Dial(ctx, "tcp", addr)
	if err != nil {
		return nil, err
	}
	defer func() {
		if _ = conn.Close(); err != nil && ctx.Err() != nil {
			err = ctx.Err()
		}
	}()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	if _, err := conn.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(message))), message...)); err != nil {
		return nil, err
	}
	var size uint32
	if err := binary.Read(conn, binary.BigEndian, &size); err != nil {
		return nil, err
	}
	if size > maxKDCAnswer {
		return nil, errors.New("the answer is not Kerberos")
	}
	answer = make([]byte, size)
	_, err = io.ReadFull(conn, answer)
	return answer, err
}

func (k *kdcClient) explain(e *messages.KRBError, client, wanted Principal) string {
	switch e.ErrorCode {
	case errorcode.KDC_ERR_C_PRINCIPAL_UNKNOWN:
		return fmt.Sprintf("the KDC does not know %s; correct the principal", client)
	case errorcode.KDC_ERR_S_PRINCIPAL_UNKNOWN:
		return fmt.Sprintf("the KDC does not know %s; connect by the host name in the server's principal, and check sasl.kerberos.service.name and [domain_realm] in krb5.conf", wanted)
	case errorcode.KDC_ERR_CLIENT_REVOKED, errorcode.KDC_ERR_NAME_EXP, errorcode.KDC_ERR_KEY_EXPIRED:
		return fmt.Sprintf("%s is locked or has expired; ask the KDC's administrator", client)
	case errorcode.KDC_ERR_ETYPE_NOSUPP:
		return fmt.Sprintf("the KDC has no fitting key of %s or %s, perhaps only RC4; %s", client, wanted, useAES)
	}
	if now, skew := k.env.Now(), k.Config.clockSkew(); e.ErrorCode == errorcode.KRB_AP_ERR_SKEW || now.Sub(e.STime).Abs() > skew {
		return clockError("the KDC", e.STime, now, skew).Error()
	}
	return fmt.Sprintf("the KDC refuses %s a ticket for %s: %s %.100q; see the KDC's log", client, wanted, errorcode.Lookup(e.ErrorCode), e.EText)
}
