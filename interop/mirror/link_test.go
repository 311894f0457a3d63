package mirror

import (
	"context"
	"fmt"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"ottla/internal/testkit/securitytest"
)

// The login of a mirror at a secured source.
const (
	user     = "mirror"
	password = "hush-mirror"
)

// proxy is the link to a source. Its brokers advertise it on a listener that only the mirror
// uses, so a cut does not disturb other clients.
type proxy struct {
	addrs []string
	// delay is that of each direction.
	delay time.Duration
	// passed counts the bytes of both directions.
	passed atomic.Int64

	mu sync.Mutex
	// whole ends with a cut.
	whole context.Context
	end   context.CancelFunc
}

func newProxy(t *testing.T, delay time.Duration) *proxy {
	p := &proxy{delay: delay}
	p.mend(t.Context())
	return p
}

// listen opens a new address that leads to back.
func (p *proxy) listen(t *testing.T, back string) net.Listener {
	listener := must(net.Listen("tcp", freeAddr()))
	t.Cleanup(func() { listener.Close() })
	go func() {
		for client, err := listener.Accept(); err == nil; client, err = listener.Accept() {
			go p.pass(client, back)
		}
	}()
	p.addrs = append(p.addrs, listener.Addr().String())
	return listener
}

// addProxy must be called before the cluster starts.
func (c *cluster) addProxy(protocol string, delay time.Duration) *proxy {
	p := newProxy(c.t, delay)
	for _, n := range c.Brokers {
		back := freeAddr()
		listeners := "listeners=PLAINTEXT://" + n.Addr + ",LINK://" + back
		if n.Controller != "" {
			listeners += ",CONTROLLER://" + n.Controller
		}
		n.Set(listeners, "advertised.listeners=PLAINTEXT://"+n.Addr+",LINK://"+p.listen(c.t, back).Addr().String(),
			"listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,LINK:"+protocol)
	}
	return p
}

// startSecured starts a source whose link needs SCRAM over TLS. The other side gets the files
// ca.pem and source.properties.
func (c *cluster) startSecured(other *cluster) *proxy {
	p, authority := c.addProxy("SASL_SSL", 0), securitytest.NewAuthority()
	const module = "org.apache.kafka.common.security.scram.ScramLoginModule required"
	for _, n := range c.Brokers {
		n.Set("ssl.keystore.type=PEM", "ssl.keystore.location="+c.write("node.pem", authority.KeyStore("node", 99, "127.0.0.1")),
			"sasl.enabled.mechanisms=SCRAM-SHA-512", "listener.name.link.scram-sha-512.sasl.jaas.config="+module+";")
	}
	c.up()
	created, err := c.admin.AlterUserSCRAMs(c.t.Context(), nil, []kadm.UpsertSCRAM{{User: user, Mechanism: kadm.ScramSha512, Iterations: 4096, Password: password}})
	c.check(err)
	c.check(created.Error())
	other.write("ca.pem", authority.TrustStore())
	other.write("source.properties", fmt.Sprintf("security.protocol=SASL_SSL\nssl.truststore.type=PEM\nssl.truststore.location=ca.pem\n"+
		"sasl.mechanism=SCRAM-SHA-512\nsasl.jaas.config=%s username=%q password=%q;\n", module, user, password))
	other.await("ottla topic list -F source.properties -b " + p.bootstrap())
	return p
}

func (p *proxy) bootstrap() string { return strings.Join(p.addrs, ",") }

// cut ends all connections, and each new one until mend.
func (p *proxy) cut() { p.end() }

func (p *proxy) mend(ctx context.Context) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.whole, p.end = context.WithCancel(ctx)
}

func (p *proxy) pass(client net.Conn, addr string) {
	defer client.Close()
	p.mu.Lock()
	whole := p.whole
	p.mu.Unlock()
	broker, err := new(net.Dialer).DialContext(whole, "tcp", addr)
	if err != nil {
		return
	}
	defer context.AfterFunc(whole, func() { broker.Close() })()
	go p.forward(broker, client)
	p.forward(client, broker)
}

// forward delays the bytes. It limits their rate only beyond 256 reads on the way.
func (p *proxy) forward(to, from net.Conn) {
	type chunk struct {
		bytes []byte
		due   <-chan time.Time
	}
	chunks := make(chan chunk, 256)
	go func() {
		defer close(chunks)
		for buffer := make([]byte, 256<<10); ; {
			n, err := from.Read(buffer)
			p.passed.Add(int64(n))
			chunks <- (chunk{append([]byte(nil), buffer[:n]...), time.After(p.delay)})
			if err != nil {
				return
			}
		}
	}()
	defer to.Close()
	for c := range chunks {
		<-c.due
		if _, err := to.Write(c.bytes); err != nil {
			from.Close()
		}
	}
}
