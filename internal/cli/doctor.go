package cli

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/client"
	"ottla/internal/dial"
	"ottla/internal/security"
)

// finding is the result of one doctor check.
type finding struct {
	OK      bool   `json:"ok"`
	Subject string `json:"subject"`
	What    string `json:"what"`
	// Advice is the suggested fix. It is empty if the check passed.
	Advice string `json:"advice,omitempty"`
}

func (a *App) doctor() *cobra.Command {
	var l *link
	cmd := &cobra.Command{
		Use:   "doctor",
		Short: "Find out why this machine cannot connect to a cluster",
		Long: "Check the connection as a client on this machine makes it: whether each name resolves, whether the port\n" +
			"answers and speaks Kafka's protocol, whether TLS and the login work, which addresses the brokers advertise, and\n" +
			"whether they can be reached from here. Each problem is printed with its solution. The exit code is 1\n" +
			"if there is a problem.",
		Args: usageArgs(cobra.NoArgs),
		Example: example(`
ottla doctor
ottla doctor -b kafka.example.com:9092 --format json`),
		RunE: func(cmd *cobra.Command, _ []string) error { return a.runDoctor(cmd.Context(), l) },
	}
	l = a.linkFlags(cmd.Flags())
	return cmd
}

func (a *App) runDoctor(ctx context.Context, l *link) error {
	p, err := l.settings()
	if err != nil {
		return err
	}
	servers, err := l.bootstrap(p)
	if err != nil {
		return err
	}
	d := &examination{timeout: min(l.timeout, 5*time.Second), seen: map[string]bool{}, isPerson: usesSSO(p)}
	if d.security, err = l.security(); err != nil {
		return err
	}
	reached := false
	for _, server := range servers {
		reached = d.address(ctx, "bootstrap server "+server, server, "name a broker by -b") || reached
	}
	if reached {
		d.cluster(ctx, l)
	}
	bad := 0
	for _, f := range d.findings {
		if !f.OK {
			bad++
		}
	}
	result := struct {
		Findings []finding `json:"findings"`
		Problems int       `json:"problems"`
	}{d.findings, bad}
	err = a.Print(result, func(w io.Writer) {
		for _, f := range d.findings {
			mark := "ok  "
			if !f.OK {
				mark = "BAD "
			}
			fmt.Fprintf(w, "%s%s: %s\n", mark, f.Subject, f.What)
			if f.Advice != "" {
				fmt.Fprintf(w, "      %s\n", f.Advice)
			}
		}
	})
	if err == nil && bad > 0 {
		return errItems
	}
	return err
}

// examination collects findings.
type examination struct {
	timeout  time.Duration
	security *security.Client
	isPerson bool
	findings []finding
	// seen has the addresses that were checked: true if Kafka answered and the login worked.
	seen map[string]bool
}

func (d *examination) ok(subject, format string, args ...any) {
	d.findings = append(d.findings, finding{OK: true, Subject: subject, What: fmt.Sprintf(format, args...)})
}

func (d *examination) bad(subject, advice, format string, args ...any) {
	d.findings = append(d.findings, finding{Subject: subject, What: fmt.Sprintf(format, args...), Advice: advice})
}

// address checks the name, port and protocol of an address, and reports whether Kafka
// responds there. whose is the advice for a wrong address.
func (d *examination) address(parent context.Context, subject, address, whose string) bool {
	d.seen[address] = false
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		d.bad(subject, whose, "%q is not host:port", address)
		return false
	}
	ctx, cancel := context.WithTimeout(parent, d.timeout)
	defer cancel()
	began := time.Now()
	conn, err := dial.System(ctx, "tcp", address)
	if errors.Is(err, dial.ErrNoAnswerYet) {
		d.bad(subject, "check the name servers of this machine, or raise --timeout", "the look-up of %s gets no answer in time", host)
		return false
	}
	if dial.StepOf(err) == dial.LookUp {
		d.bad(subject, "make "+host+" known to this machine (DNS, or its hosts file), or "+whose, "the name %s has no address here", host)
		return false
	}
	if err != nil {
		d.bad(subject, "check that the node runs, that it listens there, and that no firewall blocks it. Otherwise, "+whose, "%s", dialReason(err))
		return false
	}
	took := time.Since(began)
	defer conn.Close() //nolint:errcheck // only a probe
	if conn = d.handshake(ctx, subject, address, conn); conn == nil {
		return false
	}
	versions, err := d.versions(conn)
	if err != nil {
		d.protocol(parent, subject, address, err)
		return false
	}
	d.ok(subject, "Kafka answers (%d APIs, connected in %v)", versions, took.Round(100*time.Microsecond))
	d.seen[address] = d.login(ctx, subject, address, conn)
	return d.seen[address]
}

func dialReason(err error) string {
	var op *net.OpError
	if errors.As(err, &op) {
		return "no connection: " + op.Err.Error()
	}
	return "no connection: " + err.Error()
}

// versions sends ApiVersions 0, which every Kafka supports, and returns the number of
// APIs. A notKafka error holds the bytes received instead.
func (d *examination) versions(conn net.Conn) (int, error) {
	if err := conn.SetDeadline(time.Now().Add(d.timeout)); err != nil {
		return 0, err
	}
	const correlation = 4711
	if _, err := conn.Write(kmsg.NewRequestFormatter(kmsg.FormatterClientID("ottla-doctor")).AppendRequest(nil, kmsg.NewPtrApiVersionsRequest(), correlation)); err != nil {
		return 0, err
	}
	head := make([]byte, 8)
	if n, err := io.ReadFull(conn, head); err != nil {
		return 0, &notKafka{head[:n], err}
	}
	size := binary.BigEndian.Uint32(head)
	if binary.BigEndian.Uint32(head[4:]) != correlation || size < 10 || size > 1<<20 {
		return 0, &notKafka{head, nil}
	}
	body := make([]byte, size-4)
	if _, err := io.ReadFull(conn, body); err != nil {
		return 0, &notKafka{head, err}
	}
	b := kbin.Reader{Src: body}
	if code := b.Int16(); code != 0 {
		return 0, fmt.Errorf("ApiVersions is answered with error %d", code)
	}
	count, forClients := int(b.ArrayLen()), false
	for range count {
		key, _, _ := b.Int16(), b.Int16(), b.Int16()
		forClients = forClients || key == kmsg.Metadata.Int16()
	}
	if b.Ok() && !forClients {
		return 0, errControllerPort
	}
	return count, b.Complete()
}

var errControllerPort = errors.New("this is a controller's port, which does not serve clients")

// notKafka is the error for a missing or non-Kafka response.
type notKafka struct {
	got []byte
	err error
}

func (e *notKafka) Error() string {
	if e.err != nil {
		return "the connection was closed, or no answer came: " + e.err.Error()
	}
	return fmt.Sprintf("the answer begins with %q, which is not Kafka's", e.got)
}

// protocol identifies the protocol at an address that does not speak Kafka.
func (d *examination) protocol(ctx context.Context, subject, address string, err error) {
	if errors.Is(err, errControllerPort) {
		d.bad(subject, "name a broker's port, 9092 by default", "%s", err)
		return
	}
	var other *notKafka
	if !errors.As(err, &other) {
		d.bad(subject, "look at the node's log", "%s", err)
		return
	}
	if d.security.TLS != nil {
		advice := "name the port of a Kafka listener. If this is one, the node's log says why it closed the connection"
		if isAlert(other.err) {
			advice = tlsAdvice(other.err)
		}
		d.bad(subject, advice, "%s", other)
		return
	}
	if conn, err := connectTLS(ctx, address, &tls.Config{InsecureSkipVerify: true}); err == nil { //nolint:gosec // only probes for TLS
		_ = conn.Close() // only a probe
		d.bad(subject, "set security.protocol to SSL or SASL_SSL", "the port speaks TLS")
		return
	}
	if d.speaksHTTP(ctx, address) {
		d.bad(subject, "name Kafka's port, 9092 by default", "an HTTP server listens there")
		return
	}
	d.bad(subject, "name the port of a Kafka listener for clients. A controller's listener does not answer clients", "%s", other)
}

// speaksHTTP reports whether an HTTP server listens at an address.
func (d *examination) speaksHTTP(ctx context.Context, address string) bool {
	conn, err := dial.System(ctx, "tcp", address)
	if err != nil {
		return false
	}
	defer conn.Close() //nolint:errcheck // only asked
	head := make([]byte, 5)
	if err := conn.SetDeadline(time.Now().Add(d.timeout)); err != nil {
		return false
	}
	_, err = io.WriteString(conn, "HEAD / HTTP/1.0\r\n\r\n")
	if err == nil {
		_, err = io.ReadFull(conn, head)
	}
	return err == nil && bytes.Equal(head, []byte("HTTP/"))
}

// cluster lists the brokers and checks each advertised address.
func (d *examination) cluster(ctx context.Context, l *link) {
	cl, err := l.connect(ctx)
	if err != nil {
		d.bad("cluster", "", "%s", err)
		return
	}
	defer cl.Close()
	ctx, cancel := context.WithTimeout(ctx, l.timeout)
	defer cancel()
	resp, err := metadataOf(ctx, cl)
	if err != nil {
		d.bad("cluster", "look at the node's log", "its metadata could not be fetched: %s", err)
		return
	}
	id := ""
	if resp.ClusterID != nil {
		id = *resp.ClusterID
	}
	if len(resp.Brokers) == 0 {
		d.bad("cluster "+id, "start the brokers. If they are running, their logs say why they are fenced", "it lists no broker")
		return
	}
	d.ok("cluster "+id, "%s", client.CountOf(len(resp.Brokers), "broker"))
	d.identity(ctx, cl)
	for _, b := range resp.Brokers {
		d.broker(ctx, b)
	}
}

func metadataOf(ctx context.Context, cl *kgo.Client) (*kmsg.MetadataResponse, error) {
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = []kmsg.MetadataRequestTopic{}
	return req.RequestWith(ctx, cl)
}

func (d *examination) broker(ctx context.Context, b kmsg.MetadataResponseBroker) {
	address := net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port)))
	subject := fmt.Sprintf("broker %d at its advertised address %s", b.NodeID, address)
	whose := "set advertised.listeners of broker " + strconv.Itoa(int(b.NodeID)) + " to an address that clients here can reach"
	switch works, seen := d.seen[address]; {
	case works:
		d.ok(subject, "checked above, as a bootstrap server")
		return
	case seen:
		d.bad(subject, "see the finding for that address above", "it cannot be used from here")
		return
	}
	ip := net.ParseIP(b.Host)
	loopback := b.Host == "localhost" || ip != nil && ip.IsLoopback()
	if !d.address(ctx, subject, address, whose) || !loopback {
		return
	}
	for seen := range d.seen {
		host, _, err := net.SplitHostPort(seen)
		if ip := net.ParseIP(host); err == nil && !strings.EqualFold(host, "localhost") && (ip == nil || !ip.IsLoopback()) {
			d.bad(subject, whose, "it advertises this machine's own loopback address, but was reached at %s, so clients may connect to the wrong node", seen)
			return
		}
	}
}
